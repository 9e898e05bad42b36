#include "main/ask.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "config/address.h"
#include "main/password.h"
#include "main/tls_files.h"
#include "protocol/resp_reply.h"
#include "protocol/resp_writer.h"
#include "tls/stream.h"

#define READ_BYTES 65536u
#define REQUEST_BYTES_MAX ((size_t)1024 * 1024)
#define PASSWORD_VARIABLE "DOUGONG_AUTH"

struct call {
    const char *address;
    const struct question *question;
    struct error *error;
    int fd;
    uint64_t end_ms;
    struct tls_stream *tls; /* NULL for plain text */
    struct buf sealed;      /* what TLS wants to send */
    struct buf input;       /* replies that have arrived */
};

void ask_printable(struct bytes text, char out_text[ASK_PRINTABLE_BYTES])
{
    size_t size = text.size < ASK_PRINTABLE_BYTES ? text.size : ASK_PRINTABLE_BYTES - 1;
    for (size_t i = 0; i < size; i++) {
        uint8_t c = text.data[i];
        out_text[i] = (char)(c < ' ' || c == 0x7f ? '?' : c);
    }
    out_text[size] = '\0';
}

uint64_t ask_now_ms(void)
{
    struct timespec now;
    int failed = clock_gettime(CLOCK_MONOTONIC, &now);
    ensure(failed == 0);
    return (uint64_t)now.tv_sec * 1000u + (uint64_t)now.tv_nsec / 1000000u;
}

static enum status fail(const struct call *c, const char *why)
{
    return error_set(c->error, STATUS_IO, "%s: %s", c->address, why);
}

/* Waits for events and returns false on timeout. A socket error shows up at the next use. */
static bool wait_for(const struct call *c, short events)
{
    for (;;) {
        uint64_t now_ms = ask_now_ms();
        if (now_ms >= c->end_ms) {
            return false;
        }
        struct pollfd p = {.fd = c->fd, .events = events};
        bool is_sliced = c->question->keeps_waiting != NULL && c->end_ms - now_ms > ASK_QUIET_MS;
        int ready = poll(&p, 1, (int)(is_sliced ? ASK_QUIET_MS : c->end_ms - now_ms));
        if (ready == 0 && is_sliced && !c->question->keeps_waiting(c->question->owner)) {
            return false;
        }
        if (ready > 0) {
            return true;
        }
        if (ready < 0 && errno != EINTR) {
            return false;
        }
    }
}

/* Connects to one resolved address. Returns 0 or an errno. */
static int connect_to(struct call *c, const struct addrinfo *where)
{
    c->fd = socket(where->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd < 0) {
        return errno;
    }
    int on = 1;
    (void)setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on); /* It only saves time. */
    int problem = 0;
    if (connect(c->fd, where->ai_addr, where->ai_addrlen) != 0) {
        problem = errno;
        socklen_t size = sizeof problem;
        if (problem == EINPROGRESS && !wait_for(c, POLLOUT)) {
            problem = ETIMEDOUT;
        } else if (problem == EINPROGRESS) {
            int failed = getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &problem, &size);
            problem = failed != 0 ? errno : problem;
        }
    }
    if (problem != 0) {
        (void)close(c->fd);
        c->fd = -1;
    }
    return problem;
}

static enum status open_call(struct call *c)
{
    struct bytes host = {0};
    uint16_t port = 0;
    if (!address_split(bytes_of_text(c->address), &host, &port)) {
        return error_set(c->error, STATUS_MALFORMED, "%s: write it as HOST:PORT", c->address);
    }
    char host_text[ADDRESS_BYTES];
    char port_text[8];
    (void)snprintf(host_text, sizeof host_text, "%.*s", (int)host.size, (const char *)host.data);
    (void)snprintf(port_text, sizeof port_text, "%u", (unsigned)port);
    const struct addrinfo wanted = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    int failed = getaddrinfo(host_text, port_text, &wanted, &found);
    if (failed != 0) {
        return fail(c, gai_strerror(failed));
    }
    int problem = ENOENT;
    for (const struct addrinfo *a = found; a != NULL && problem != 0; a = a->ai_next) {
        problem = connect_to(c, a);
    }
    freeaddrinfo(found);
    return problem == 0 ? STATUS_OK : fail(c, strerror(problem));
}

static enum status send_all(const struct call *c, struct bytes bytes)
{
    for (size_t sent = 0; sent < bytes.size;) {
        ssize_t size = send(c->fd, bytes.data + sent, bytes.size - sent, MSG_NOSIGNAL);
        if (size > 0) {
            sent += (size_t)size;
        } else if (errno != EAGAIN && errno != EINTR) {
            return fail(c, strerror(errno));
        } else if (!wait_for(c, POLLOUT)) {
            return fail(c, "it does not read");
        }
    }
    return STATUS_OK;
}

/* Gives the next bytes that arrive, in `room`. */
static enum status receive(const struct call *c, uint8_t room[READ_BYTES], struct bytes *out_bytes)
{
    for (;;) {
        ssize_t size = recv(c->fd, room, READ_BYTES, 0);
        if (size > 0) {
            *out_bytes = bytes_of(room, (size_t)size);
            return STATUS_OK;
        }
        if (size == 0) {
            return fail(c, "it closed the connection");
        }
        if (errno != EAGAIN && errno != EINTR) {
            return fail(c, strerror(errno));
        }
        if (!wait_for(c, POLLIN)) {
            return fail(c, "no answer in time");
        }
    }
}

/* ---- TLS ------------------------------------------------------------------------------------- */

/* Sends what TLS has produced, also the alert of a failure. */
static enum status end_step(struct call *c, enum tls_step step)
{
    enum status s = send_all(c, buf_bytes(&c->sealed));
    buf_clear(&c->sealed, 0);
    if (step != TLS_STEP_FAILED && step != TLS_STEP_FOREIGN) {
        return s;
    }
    const char *hint = step == TLS_STEP_FOREIGN ? "leave out --tls, or name its TLS port"
                                                : "see --connect, --cacert, --cert and --key";
    return error_set(c->error,
                     STATUS_INVALID,
                     "%s: %s; %s",
                     c->address,
                     tls_stream_reason(c->tls),
                     hint);
}

static enum status take_in(struct call *c, struct bytes bytes)
{
    if (buf_room(&c->input) < 2 * READ_BYTES) {
        return error_set(c->error, STATUS_MALFORMED, "%s: the reply has no end", c->address);
    }
    if (c->tls == NULL) {
        buf_append_bytes(&c->input, bytes);
        return STATUS_OK;
    }
    return end_step(c, tls_stream_read(c->tls, bytes, &c->input, &c->sealed));
}

static enum status shake_hands(struct call *c)
{
    uint8_t room[READ_BYTES];
    struct bytes bytes = {0};
    for (;;) {
        enum tls_step step = tls_stream_shake(c->tls, &bytes, &c->sealed);
        enum status s = end_step(c, step);
        if (s != STATUS_OK || step == TLS_STEP_SHAKEN) {
            return s == STATUS_OK ? take_in(c, bytes) : s;
        }
        s = receive(c, room, &bytes);
        if (s != STATUS_OK) {
            return s;
        }
    }
}

/* ---- commands -------------------------------------------------------------------------------- */

/* The words end with NULL. */
static enum status send_command(struct call *c, const char *const *words)
{
    size_t count = 0;
    while (words[count] != NULL) {
        count++;
    }
    struct buf request;
    buf_init(&request, REQUEST_BYTES_MAX);
    resp_write_array(&request, count);
    for (size_t i = 0; i < count; i++) {
        resp_write_bulk_text(&request, words[i]);
    }
    if (c->tls != NULL) {
        tls_stream_write(c->tls, buf_bytes(&request), &c->sealed);
    }
    enum status s = c->tls != NULL ? end_step(c, TLS_STEP_WAITS) : send_all(c, buf_bytes(&request));
    buf_deinit(&request);
    return s;
}

/* Reads until the input begins with a whole reply, and gives its size. */
static enum status await_reply(struct call *c, size_t *out_size)
{
    uint8_t room[READ_BYTES];
    for (;;) {
        enum status s =
            c->input.size > 0 ? resp_reply_size(buf_bytes(&c->input), out_size) : STATUS_INCOMPLETE;
        if (s == STATUS_OK && c->input.data[0] == '>') {
            buf_drop_front(&c->input,
                           *out_size); /* A push, such as a lock's notice, is no reply. */
            continue;
        }
        if (s == STATUS_OK) {
            return s;
        }
        if (s != STATUS_INCOMPLETE) {
            return error_set(c->error,
                             STATUS_MALFORMED,
                             "%s: what it says is no Redis protocol; is that the port for clients?",
                             c->address);
        }
        struct bytes bytes = {0};
        s = receive(c, room, &bytes);
        s = s == STATUS_OK ? take_in(c, bytes) : s;
        if (s != STATUS_OK) {
            return s;
        }
    }
}

const char *ask_hint(const char *text)
{
    static const struct {
        const char *start;
        const char *hint;
    } hints[] = {
        {"NOAUTH", "; give the password in " PASSWORD_VARIABLE " or with --pass"},
        {"WRONGPASS", "; check --user, and --pass or " PASSWORD_VARIABLE},
        {"NOPERM", "; give a --user who may run this command"},
        {"ERR AUTH", "; leave out --pass and " PASSWORD_VARIABLE},
        {"ERR this port requires TLS", "; give --tls and --cacert FILE"},
    };
    for (size_t i = 0; i < sizeof hints / sizeof hints[0]; i++) {
        if (strncmp(text, hints[i].start, strlen(hints[i].start)) == 0) {
            return hints[i].hint;
        }
    }
    return "";
}

/* Takes the reply to AUTH or HELLO, which must have this type. */
static enum status expect(struct call *c, enum resp_type type)
{
    size_t size = 0;
    enum status s = await_reply(c, &size);
    struct bytes reply = buf_bytes(&c->input);
    struct resp_value v = {0};
    if (s != STATUS_OK || (resp_value_read(&reply, &v) == STATUS_OK && v.type == type)) {
        buf_drop_front(&c->input, s == STATUS_OK ? size : 0);
        return s;
    }
    char text[ASK_PRINTABLE_BYTES];
    ask_printable(v.text, text);
    const char *hint = ask_hint(text);
    if (hint[0] != '\0' || type != RESP_TYPE_MAP || strncmp(text, "CLUSTERDOWN", 11) == 0) {
        const char *shown =
            strncmp(text, "NOAUTH", 6) == 0 ? "NOAUTH it requires a password" : text;
        return error_set(c->error, STATUS_INVALID, "%s: %s%s", c->address, shown, hint);
    }
    return error_set(c->error,
                     STATUS_MALFORMED,
                     "%s: it does not speak RESP3 (%s); is it a dougong node?",
                     c->address,
                     text);
}

/* The reply is awaited, so that no order is carried out as another user than the wanted one. */
static enum status log_in(struct call *c, const struct asker *a)
{
    const char *as_user[] = {"AUTH", a->user, a->password, NULL};
    const char *as_default[] = {"AUTH", a->password, NULL};
    enum status s = send_command(c, a->user != NULL ? as_user : as_default);
    return s == STATUS_OK ? expect(c, RESP_TYPE_SIMPLE) : s;
}

static enum status converse(struct call *c, const struct asker *a)
{
    static const char *const hello[] = {"HELLO", "3", NULL};
    size_t size = 0;
    enum status s = c->tls != NULL ? shake_hands(c) : STATUS_OK;
    s = s == STATUS_OK && a->password[0] != '\0' ? log_in(c, a) : s;
    s = s == STATUS_OK ? send_command(c, hello) : s;
    s = s == STATUS_OK ? send_command(c, c->question->words) : s;
    s = s == STATUS_OK ? expect(c, RESP_TYPE_MAP) : s;
    s = s == STATUS_OK ? await_reply(c, &size) : s;
    c->input.size = size;
    return s;
}

enum status ask_node(struct asker *a, const char *address, const struct question *q)
{
    ensure(q->words[ASK_WORDS_MAX] == NULL);
    struct call c = {.address = address,
                     .question = q,
                     .error = &a->error,
                     .fd = -1,
                     .end_ms = ask_now_ms() + q->timeout_ms};
    enum status s = open_call(&c);
    if (s != STATUS_OK) {
        return s;
    }
    buf_init(&c.input, ASK_REPLY_BYTES_MAX);
    buf_init(&c.sealed, 2 * REQUEST_BYTES_MAX);
    if (a->tls != NULL) {
        c.tls = tls_stream_create(a->tls, TLS_ROLE_DIAL, address, tls_files_wall_ms());
    }
    s = converse(&c, a);
    buf_move(&a->reply, &c.input); /* Until now keeps_waiting could use a->reply. */
    tls_stream_destroy(c.tls);
    buf_deinit(&c.sealed);
    (void)close(c.fd);
    return s;
}

enum status ask_refuse_reply(struct asker *a, const char *address)
{
    return error_set(&a->error,
                     STATUS_MALFORMED,
                     "%s does not answer like a dougong node",
                     address);
}

/* ---- access ---------------------------------------------------------------------------------- */

static enum status find_password(struct asker *a, const struct options_access *options)
{
    if (options->pass_file != NULL) {
        return password_read("--pass-file", options->pass_file, a->password, &a->error);
    }
    if (options->pass[0] == '\0') {
        return password_from_variable(PASSWORD_VARIABLE, a->password, &a->error);
    }
    memcpy(a->password, options->pass, sizeof a->password);
    return STATUS_OK;
}

enum status asker_init(struct asker *a,
                       const struct options_access *options,
                       int arg_count,
                       char **args)
{
    password_hide(arg_count, args);
    *a = (struct asker){.nodes = &options->nodes, .user = options->user};
    buf_init(&a->reply, ASK_REPLY_BYTES_MAX);
    enum status s = find_password(a, options);
    if (s != STATUS_OK) {
        return s;
    }
    if (a->user == NULL && a->password[0] == '\0' && options->may_user_be_pass) {
        memcpy(a->password, options->url_user, sizeof a->password);
    } else if (options->url_user[0] != '\0') {
        a->user = options->url_user;
    }
    if (a->user != NULL && a->password[0] == '\0') {
        return error_set(&a->error,
                         STATUS_INVALID,
                         "--user needs a password, in " PASSWORD_VARIABLE
                         " or with --pass or --pass-file");
    }
    struct tls_recipe recipe = {.settings = &options->tls,
                                .reader = {.read = tls_files_read},
                                .wall_ms = tls_files_wall_ms()};
    return options->is_tls ? tls_context_create(&recipe, &a->tls, &a->error) : STATUS_OK;
}

void asker_deinit(struct asker *a)
{
    buf_deinit(&a->reply);
    tls_context_destroy(a->tls);
}
