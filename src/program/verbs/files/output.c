/*
 * A regular file is written without a name, so that not even SIGKILL leaves anything behind. It
 * then gets a hidden name, because only a rename replaces a file atomically. Where the file system
 * has no nameless files, it has the hidden name from the start.
 */
#include "program/verbs/files/output.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "program/verbs/entropy.h"
#include "program/verbs/files/descriptor.h"

#define MODE 0600
#define OWN_DESCRIPTORS "/proc/self/fd"
/* One large sync at the end would stall the log of a node on the same disk. */
#define WRITE_BACK_BYTES (512u * KIB)
/* No event says that a pipe has become empty. */
#define PIPE_POLL_MS 10
/* A reader that cannot store the last bytes gets this long to fail. */
#define PIPE_GRACE_MS 250

struct output {
    struct backup_sink sink;
    const char *name; /* for errors */
    int fd;
    int directory; /* -1 if the output is written directly */
    uint64_t size;
    uint64_t written_back;
    struct stat earlier; /* of what had the name before, or all zeros */
    bool has_hidden_name;
    char hidden_name[sizeof OUTPUT_HIDDEN_PREFIX "0123456789abcdef"];
    const char *final_name; /* It lies in `path`. */
    char path[PATH_MAX];
};

static enum status fail(const struct output *o, struct error *error)
{
    return error_set(error, descriptor_failure(), "cannot write %s: %s", o->name, strerror(errno));
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

static enum status write_output(struct backup_sink *s, struct bytes bytes, struct error *error)
{
    struct output *o = container_of(s, struct output, sink);
    if (!descriptor_write(o->fd, DESCRIPTOR_NEXT, bytes)) {
        return fail(o, error);
    }
    o->size += bytes.size;
    if (o->size - o->written_back >= WRITE_BACK_BYTES) {
        /* This does not wait, so it leaves any error for the final sync to report. */
        (void)sync_file_range(o->fd, (off_t)o->written_back, 0, SYNC_FILE_RANGE_WRITE);
        o->written_back = o->size;
    }
    return STATUS_OK;
}

/* A symbolic link stays, and its target is replaced. One without a target is refused. */
static bool open_directory(struct output *o, const char *path)
{
    struct stat st;
    if (lstat(path, &st) == 0) {
        if (realpath(path, o->path) == NULL) {
            return false;
        }
    } else if (errno != ENOENT || path[0] == '\0') {
        return false;
    } else {
        (void)snprintf(o->path, sizeof o->path, "%s", path);
    }
    const char *directory = ".";
    o->final_name = o->path;
    char *slash = strrchr(o->path, '/');
    if (slash != NULL) {
        *slash = '\0';
        directory = slash == o->path ? "/" : o->path;
        o->final_name = slash + 1;
    }
    o->directory = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return o->directory >= 0;
}

static void create_file(struct output *o)
{
    uint64_t number = 0;
    entropy_draw(NULL, (uint8_t *)&number, sizeof number);
    (void)
        snprintf(o->hidden_name, sizeof o->hidden_name, OUTPUT_HIDDEN_PREFIX "%016" PRIx64, number);
    if (access(OWN_DESCRIPTORS, X_OK) == 0) {
        o->fd = openat(o->directory, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, MODE);
    }
    if (o->fd < 0) {
        o->fd = openat(o->directory, o->hidden_name, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, MODE);
        o->has_hidden_name = o->fd >= 0;
    }
}

static enum status open_descriptor(struct output *o, const char *path, struct error *error)
{
    struct stat standard = {0};
    bool is_dash = strcmp(path, "-") == 0;
    bool has_standard = fstat(STDOUT_FILENO, &standard) == 0;
    bool exists = !is_dash && stat(path, &o->earlier) == 0;
    o->name = is_dash ? "standard output" : path;
    if (is_dash || (exists && has_standard && is_same_file(&o->earlier, &standard))) {
        o->earlier = standard;
        o->fd = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
        /* Whatever the verb prints from now on must not get into the file. */
        if (o->fd >= 0 && !S_ISCHR(standard.st_mode) && dup2(STDERR_FILENO, STDOUT_FILENO) < 0) {
            return fail(o, error);
        }
    } else if (exists && !S_ISREG(o->earlier.st_mode)) {
        o->fd = open(path, O_WRONLY | O_CLOEXEC | O_NOCTTY);
    } else if (open_directory(o, path)) {
        create_file(o);
    }
    if (o->fd < 0) {
        return fail(o, error);
    }
    if (isatty(o->fd)) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s is a terminal; name a file, or use a pipe",
                         o->name);
    }
    return STATUS_OK;
}

enum status output_open(const char *path, struct output **out, struct error *error)
{
    /* A closed pipe and a limit on the size of files are to be reported like a full disk. */
    ensure(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
    ensure(signal(SIGXFSZ, SIG_IGN) != SIG_ERR);
    struct output *o = mem_alloc(sizeof *o);
    *o = (struct output){.sink = {write_output}, .fd = -1, .directory = -1};
    enum status s = open_descriptor(o, path, error);
    if (s != STATUS_OK) {
        output_close(o);
        return s;
    }
    *out = o;
    return STATUS_OK;
}

struct backup_sink *output_sink(struct output *o)
{
    return &o->sink;
}

struct backup_writer *output_create_writer(struct output *o, struct bytes secret)
{
    struct backup_writer_config config = {.sink = &o->sink,
                                          .secret = secret,
                                          .block_bytes = OUTPUT_BLOCK_BYTES};
    entropy_draw(NULL, config.salt, sizeof config.salt);
    return backup_writer_create(&config);
}

bool output_is_direct(const struct output *o)
{
    return o->directory < 0;
}

uint64_t output_size(const struct output *o)
{
    return o->size;
}

bool output_replaces(const struct output *o, const char *path)
{
    struct stat st;
    if (path == NULL ||
        (strcmp(path, "-") == 0 ? fstat(STDIN_FILENO, &st) : stat(path, &st)) != 0) {
        return false;
    }
    return (S_ISREG(st.st_mode) || S_ISBLK(st.st_mode)) && is_same_file(&st, &o->earlier);
}

void output_share(struct output *o)
{
    mode_t mask = umask(0);
    (void)umask(mask);
    mode_t mode = S_ISREG(o->earlier.st_mode) ? o->earlier.st_mode : ~mask;
    if (!output_is_direct(o)) {
        (void)fchmod(o->fd, mode & DEFFILEMODE); /* Some file systems have no modes. */
    }
}

static bool is_reader_gone(const struct output *o, int patience_ms)
{
    return poll(&(struct pollfd){.fd = o->fd}, 1, patience_ms) > 0;
}

/* Some shells and runtimes join their processes by sockets. */
static bool has_unread(const struct output *o)
{
    int bytes = 0;
    return ioctl(o->fd, S_ISFIFO(o->earlier.st_mode) ? FIONREAD : TIOCOUTQ, &bytes) == 0 &&
           bytes > 0;
}

/* A write to a pipe succeeds even if nobody will ever read it. */
static bool await_reader(const struct output *o)
{
    if (!S_ISFIFO(o->earlier.st_mode) && !S_ISSOCK(o->earlier.st_mode)) {
        return true;
    }
    while (has_unread(o) && !is_reader_gone(o, PIPE_POLL_MS)) {
    }
    bool is_gone = is_reader_gone(o, PIPE_GRACE_MS);
    errno = EPIPE;
    return !is_gone;
}

static bool give_hidden_name(struct output *o)
{
    char own[sizeof OWN_DESCRIPTORS "/-2147483648"];
    (void)snprintf(own, sizeof own, OWN_DESCRIPTORS "/%d", o->fd);
    o->has_hidden_name =
        o->has_hidden_name ||
        linkat(AT_FDCWD, own, o->directory, o->hidden_name, AT_SYMLINK_FOLLOW) == 0;
    return o->has_hidden_name;
}

/* A mounted bucket ignores the sync, uploads now, and reports a failure only here (FILE-4). */
static bool close_file(struct output *o)
{
    int fd = o->fd;
    o->fd = -1;
    return close(fd) == 0;
}

enum status output_commit(struct output *o, struct error *error)
{
    if (output_is_direct(o)) {
        return descriptor_sync(o->fd) && await_reader(o) && close_file(o) ? STATUS_OK
                                                                          : fail(o, error);
    }
    if (!descriptor_sync(o->fd) || !give_hidden_name(o) || !close_file(o)) {
        return fail(o, error);
    }
    if (renameat(o->directory, o->hidden_name, o->directory, o->final_name) != 0) {
        enum status s = fail(o, error);
        return s == STATUS_UNSUPPORTED ? error_advise(error,
                                                      s,
                                                      "files cannot be renamed there, so write to "
                                                      "a local disk, and copy from that")
                                       : s;
    }
    o->has_hidden_name = false;
    return descriptor_sync(o->directory) ? STATUS_OK : fail(o, error);
}

void output_close(struct output *o)
{
    if (o == NULL) {
        return;
    }
    if (o->fd >= 0) {
        (void)close(o->fd);
    }
    if (o->has_hidden_name) {
        (void)unlinkat(o->directory, o->hidden_name, 0);
    }
    if (o->directory >= 0) {
        (void)close(o->directory);
    }
    mem_free(o);
}
