/*
 * A key is often typed or pasted anew on the day that it is needed, so a text counts without what
 * an editor adds unseen. These rules decide whether old backups open, and so must never change.
 */
#include "program/verbs/files/key_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/codec.h"
#include "base/config/options.h"
#include "program/verbs/files/descriptor.h"
#include "program/verbs/net/ask.h"
#include "program/verbs/usage.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define MARK_BYTES (sizeof BYTE_ORDER_MARK - 1)
#define POLL_MS 10
#define PIPE_PATIENCE_MS 3000
/* After so long, an output that has the time in seconds is another. */
#define PROOF_PAUSE_MS 1000
#define ADVICE "; `openssl rand -hex 32` prints a good one"

enum attendance {
    ATTENDED, /* The operator may type a password, or feed a pipe late. */
    UNATTENDED,
};

static void encode_utf8(struct encoder *e, uint32_t point)
{
    static const uint8_t leads[] = {0x00, 0xc0, 0xe0, 0xf0};
    int more = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
    encode_u8(e, (uint8_t)(leads[more] | point >> 6 * more));
    while (more-- > 0) {
        encode_u8(e, (uint8_t)(0x80 | (point >> 6 * more & 0x3f)));
    }
}

static uint32_t decode_unit(struct decoder *d, bool is_swapped)
{
    uint16_t unit = decode_u16(d);
    return is_swapped ? __builtin_bswap16(unit) : unit;
}

/* Returns the file as it is, unless it is valid UTF-16 with a byte order mark. */
static struct bytes from_utf16(struct key_file *k, struct bytes file)
{
    struct decoder d = decoder_of(file);
    struct encoder e = encoder_of(k->memory, sizeof k->memory);
    uint16_t mark = decode_u16(&d);
    bool is_swapped = mark == 0xfffe;
    decoder_require(&d, mark == 0xfeff || is_swapped);
    while (d.rest.size > 0) {
        uint32_t point = decode_unit(&d, is_swapped);
        if ((point & 0xf800) == 0xd800) {
            uint32_t low = decode_unit(&d, is_swapped);
            decoder_require(&d, point < 0xdc00 && (low & 0xfc00) == 0xdc00);
            point = 0x10000 + ((point & 0x3ff) << 10 | (low & 0x3ff));
        }
        encode_utf8(&e, point);
    }
    return d.has_failed ? file : bytes_of(k->memory, sizeof k->memory - e.room);
}

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static bool is_text(struct bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] < ' ' && !is_space(bytes.data[i])) {
            return false;
        }
    }
    return true;
}

/* Joins the words by single spaces. The text may lie at `out`. */
static struct bytes join_words(uint8_t *out, struct bytes text)
{
    bool has_mark = text.size >= MARK_BYTES && memcmp(text.data, BYTE_ORDER_MARK, MARK_BYTES) == 0;
    size_t size = 0;
    bool is_apart = false;
    for (size_t i = has_mark ? MARK_BYTES : 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (!is_space(c)) {
            if (is_apart && size > 0) {
                out[size++] = ' ';
            }
            out[size++] = c;
        }
        is_apart = is_space(c);
    }
    return bytes_of(out, size);
}

const char *key_file_parse(struct key_file *k, struct bytes file)
{
    if (file.size > KEY_FILE_BYTES_MAX) {
        return "it is larger than 16 KiB, and so hardly a key" ADVICE;
    }
    struct bytes text = from_utf16(k, file);
    k->secret = is_text(text) ? join_words(k->memory, text) : bytes_copy(k->memory, file);
    if (k->secret.size < KEY_FILE_SECRET_BYTES_MIN) {
        return k->secret.size == 0 ? "it has no key" ADVICE
                                   : "its key is shorter than 8 bytes" ADVICE;
    }
    return NULL;
}

static const char *parse_and_wipe(struct key_file *k, uint8_t *bytes, size_t size)
{
    const char *problem = key_file_parse(k, bytes_of(bytes, size));
    explicit_bzero(bytes, size);
    return problem;
}

static const char *read_descriptor(struct key_file *k, int fd)
{
    uint8_t bytes[KEY_FILE_BYTES_MAX + 1];
    size_t size = 0;
    for (ssize_t got = 1; got != 0 && size < sizeof bytes;) {
        got = read(fd, bytes + size, sizeof bytes - size);
        if (got < 0 && errno != EINTR) {
            explicit_bzero(bytes, size);
            return strerror(errno);
        }
        size += got > 0 ? (size_t)got : 0;
    }
    return parse_and_wipe(k, bytes, size);
}

/* Opens a pipe only if somebody writes to it soon, where `open` would wait for ever. */
static int open_unattended(const char *path)
{
    struct pollfd p = {.fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), .events = POLLIN};
    if (p.fd >= 0 && (poll(&p, 1, PIPE_PATIENCE_MS) != 1 || fcntl(p.fd, F_SETFL, 0) != 0)) {
        (void)close(p.fd);
        errno = ETIMEDOUT;
        return -1;
    }
    return p.fd;
}

/* Returns NULL, or what is wrong. */
static const char *read_file(struct key_file *k, const char *path, enum attendance attendance)
{
    struct stat st;
    int fd = attendance == UNATTENDED ? open_unattended(path) : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return strerror(errno);
    }
    k->is_stored = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink > 0;
    const char *problem = read_descriptor(k, fd);
    (void)close(fd);
    return problem;
}

/*
 * A key is often made just before its first use, and a loss of power must not leave data that
 * nothing opens. Read-only mounts and unreadable directories cannot be synced, which is no failure.
 */
static enum status make_durable(const char *option, const char *path, struct error *error)
{
    char whole[PATH_MAX];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_synced = fd >= 0 && descriptor_sync(fd) && realpath(path, whole) != NULL &&
                     descriptor_sync_name(whole);
    int cause = is_synced ? 0 : errno;
    if (fd >= 0) {
        (void)close(fd);
    }
    if (cause != EIO && cause != ENOSPC && cause != EDQUOT) {
        return STATUS_OK;
    }
    return error_set(error,
                     STATUS_IO,
                     "--%s-file %s: cannot sync it: %s",
                     option,
                     path,
                     strerror(cause));
}

/*
 * The output ends with the command, because an agent that it starts may keep the pipe open. At a
 * terminal there is no time limit, as somebody may have to type a password.
 */
static enum status collect(struct key_file *k,
                           pid_t pid,
                           int output,
                           enum attendance attendance,
                           struct error *error)
{
    uint8_t bytes[KEY_FILE_BYTES_MAX + 1];
    size_t size = 0;
    int status = 0;
    bool has_ended = false;
    bool is_late = false;
    uint64_t until_ms = attendance == ATTENDED && isatty(STDIN_FILENO) == 1
                            ? UINT64_MAX
                            : ask_now_ms() + KEY_FILE_COMMAND_MS_MAX;
    while (!has_ended && !is_late && size < sizeof bytes) {
        (void)poll(NULL, 0, POLL_MS);
        has_ended = waitpid(pid, &status, WNOHANG) == pid;
        is_late = !has_ended && ask_now_ms() > until_ms;
        ssize_t got = read(output, bytes + size, sizeof bytes - size);
        size += got > 0 ? (size_t)got : 0;
    }
    if (!has_ended) {
        (void)kill(attendance == UNATTENDED ? -pid : pid, SIGKILL);
        (void)waitpid(pid, NULL, 0);
    }
    const char *problem = parse_and_wipe(k, bytes, size);
    if (is_late) {
        return error_set(error,
                         STATUS_IO,
                         "it has not ended within %u s",
                         KEY_FILE_COMMAND_MS_MAX / 1000);
    }
    if (status != 0) {
        return error_set(error,
                         STATUS_IO,
                         "it has failed with %s %d",
                         WIFEXITED(status) ? "exit status" : "signal",
                         WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    }
    return problem == NULL ? STATUS_OK : error_set(error, STATUS_IO, "its output: %s", problem);
}

/* A fork would copy the page tables of a running node. Unattended commands get no terminal. */
static pid_t spawn(const char *command, int output, enum attendance attendance)
{
    char *argv[] = {(char[]){"sh"}, (char[]){"-c"}, (char *)(uintptr_t)command, NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    pid_t pid = -1;
    (void)sigemptyset(&none);
    ensure(posix_spawn_file_actions_init(&actions) == 0 && posix_spawnattr_init(&attributes) == 0);
    int failure = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (failure == 0 && attendance == UNATTENDED) {
        (void)posix_spawnattr_setsigmask(&attributes, &none);
        (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
        failure =
            posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    }
    if (failure == 0) {
        failure = posix_spawn(&pid, "/bin/sh", &actions, &attributes, argv, environ);
    }
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)posix_spawnattr_destroy(&attributes);
    errno = failure;
    return failure == 0 ? pid : -1;
}

/* No error repeats the command, which may hold a token. */
static enum status run_command(struct key_file *k,
                               const char *command,
                               enum attendance attendance,
                               struct error *error)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return error_set(error, STATUS_IO, "%s", strerror(errno));
    }
    /* While SIGCHLD is ignored, as in a container's first process, exit statuses are lost. */
    sighandler_t before = signal(SIGCHLD, SIG_DFL);
    pid_t pid = fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0 ? spawn(command, ends[1], attendance) : -1;
    enum status s = pid > 0 ? collect(k, pid, ends[0], attendance, error)
                            : error_set(error, STATUS_IO, "/bin/sh: %s", strerror(errno));
    (void)signal(SIGCHLD, before);
    (void)close(ends[0]);
    (void)close(ends[1]);
    return s;
}

static enum status fetch(struct key_file *k,
                         const char *option,
                         const struct options_data_key *from,
                         enum attendance attendance,
                         struct error *error)
{
    k->secret = (struct bytes){0};
    k->is_stored = false;
    if (from->file != NULL && from->command != NULL) {
        return error_set(error,
                         STATUS_INVALID,
                         "give --%s-file or --%s-command, not both",
                         option,
                         option);
    }
    if (from->command != NULL) {
        enum status s = run_command(k, from->command, attendance, error);
        return s == STATUS_OK ? s : error_wrap(error, s, "--%s-command", option);
    }
    const char *problem = from->file != NULL ? read_file(k, from->file, attendance) : NULL;
    return problem == NULL
               ? STATUS_OK
               : error_set(error, STATUS_INVALID, "--%s-file %s: %s", option, from->file, problem);
}

enum status key_file_fetch(struct key_file *k,
                           const char *option,
                           const struct options_data_key *from,
                           struct error *error)
{
    enum status s = fetch(k, option, from, ATTENDED, error);
    return s == STATUS_OK && k->is_stored ? make_durable(option, from->file, error) : s;
}

/* Returns CORRUPT, and no error, if the key is another. */
static enum status compare(struct bytes secret,
                           const char *option,
                           const struct options_data_key *from,
                           enum attendance attendance,
                           struct error *error)
{
    struct key_file again;
    enum status s = fetch(&again, option, from, attendance, error);
    if (s == STATUS_OK && !bytes_equal(again.secret, secret)) {
        s = STATUS_CORRUPT;
    }
    explicit_bzero(&again, sizeof again);
    return s;
}

enum status key_file_compare(struct bytes secret,
                             const char *option,
                             const struct options_data_key *from,
                             struct error *error)
{
    return compare(secret, option, from, UNATTENDED, error);
}

static enum status prove_command(struct bytes secret,
                                 const char *option,
                                 const struct options_data_key *from,
                                 struct error *error)
{
    (void)poll(NULL, 0, PROOF_PAUSE_MS);
    enum status s = compare(secret, option, from, ATTENDED, error);
    if (s == STATUS_CORRUPT) {
        return error_set(error,
                         STATUS_INVALID,
                         "--%s-command prints another key each time; store the key first, and "
                         "print nothing else",
                         option);
    }
    return s == STATUS_OK ? s
                          : error_wrap(error, s, "a new key is fetched twice, and the second time");
}

enum status key_file_prove(const struct key_file *k,
                           const char *option,
                           const struct options_data_key *from,
                           struct error *error)
{
    struct stat st;
    ensure(k->secret.size > 0);
    if (from->command != NULL) {
        return prove_command(k->secret, option, from, error);
    }
    /* A file that has no name, like a shell's here-document, ends with this process. */
    bool may_last = k->is_stored || (stat(from->file, &st) == 0 && !S_ISREG(st.st_mode));
    bool is_typed = !k->is_stored && may_last && S_ISCHR(st.st_mode);
    if (is_typed) {
        usage_warn("--%s-file %s: the key is new, so give it once more", option, from->file);
    }
    if (may_last &&
        compare(k->secret, option, from, is_typed ? ATTENDED : UNATTENDED, error) == STATUS_OK) {
        return STATUS_OK;
    }
    return error_set(error,
                     STATUS_INVALID,
                     "--%s-file %s does not give the same key twice, so nothing might open the "
                     "data again; give a new key in a file that stays, or by --%s-command",
                     option,
                     from->file,
                     option);
}

enum status key_file_read(struct key_file *k, const char *path, struct error *error)
{
    return key_file_fetch(k, "key", &(struct options_data_key){.file = path}, error);
}
