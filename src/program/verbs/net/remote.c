#include "program/verbs/net/remote.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/config/address.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "program/verbs/files/tls_files.h"
#include "security/tls/engine.h"

/* So much is read, or encrypted, at a time. */
#define STEP_BYTES ((size_t)256 * KIB)
#define KEPT_BYTES ((size_t)8 * MIB)

struct remote {
    struct remote_options options;
    uint64_t start_ms;
    struct tls_engine *tls; /* NULL for plain text */
    struct buf output;      /* commands that are queued */
    struct buf sealed;      /* what TLS wants to send */
    struct buf input;       /* what has arrived, as plain text */
    size_t taken;           /* the bytes at the start of the input that the user has had */
    int fd;
    bool is_shaking;
    uint8_t room[STEP_BYTES];
};

static enum status fail(const struct remote *c, const char *why)
{
    return error_set(c->options.error, STATUS_IO, "%s: %s", c->options.address, why);
}

/* Waits for events and returns false on timeout. A socket error shows up at the next use. */
static bool wait_for(const struct remote *c, short events)
{
    uint64_t end_ms =
        (c->options.is_timeout_total ? c->start_ms : ask_now_ms()) + c->options.timeout_ms;
    for (;;) {
        uint64_t now_ms = ask_now_ms();
        if (now_ms >= end_ms) {
            return false;
        }
        struct pollfd p = {.fd = c->fd, .events = events};
        bool is_sliced = c->options.keeps_waiting != NULL && end_ms - now_ms > ASK_QUIET_MS;
        int ready = poll(&p, 1, (int)(is_sliced ? ASK_QUIET_MS : end_ms - now_ms));
        if (ready == 0 && is_sliced && !c->options.keeps_waiting(c->options.owner)) {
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
static int connect_to(struct remote *c, const struct addrinfo *where)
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
            if (failed != 0) {
                problem = errno;
            }
        }
    }
    if (problem != 0) {
        (void)close(c->fd);
        c->fd = -1;
    }
    return problem;
}

static enum status dial_socket(struct remote *c)
{
    struct sockaddr_un where = {.sun_family = AF_UNIX};
    (void)snprintf(where.sun_path, sizeof where.sun_path, "%s", c->options.address);
    const struct addrinfo a = {.ai_family = AF_UNIX,
                               .ai_socktype = SOCK_STREAM,
                               .ai_addr = (struct sockaddr *)&where,
                               .ai_addrlen = sizeof where};
    c->start_ms = ask_now_ms();
    int problem = connect_to(c, &a);
    return problem == 0 ? STATUS_OK : fail(c, strerror(problem));
}

static enum status dial(struct remote *c)
{
    struct bytes host = {0};
    uint16_t port = 0;
    if (address_is_path(c->options.address)) {
        return dial_socket(c);
    }
    if (!address_split(bytes_of_text(c->options.address), &host, &port)) {
        return error_set(c->options.error,
                         STATUS_MALFORMED,
                         "%s: write it as HOST:PORT",
                         c->options.address);
    }
    char host_text[ADDRESS_BYTES];
    char port_text[8];
    (void)snprintf(host_text, sizeof host_text, "%.*s", (int)host.size, (const char *)host.data);
    (void)snprintf(port_text, sizeof port_text, "%u", (unsigned)port);
    const struct addrinfo wanted = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    int failed = getaddrinfo(host_text, port_text, &wanted, &found);
    c->start_ms = ask_now_ms(); /* A slow name server must not use up the node's time. */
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

/* ---- bytes ----------------------------------------------------------------------------------- */

static enum status check_step(struct remote *c, enum tls_step step)
{
    if (step != TLS_STEP_FAILED && step != TLS_STEP_FOREIGN) {
        return STATUS_OK;
    }
    /* The alert only tells the other side the reason, so it may get lost. */
    (void)send(c->fd, c->sealed.data, c->sealed.size, MSG_NOSIGNAL);
    const char *hint = step == TLS_STEP_FOREIGN ? "leave out --tls, or name its TLS port"
                                                : "see --connect, --cacert, --cert and --key";
    return error_set(c->options.error,
                     STATUS_INVALID,
                     "%s: %s; %s",
                     c->options.address,
                     tls_engine_reason(c->tls),
                     hint);
}

static enum status decrypt(struct remote *c, struct bytes bytes)
{
    if (c->is_shaking) {
        enum tls_step step = tls_engine_shake(c->tls, &bytes, &c->sealed);
        if (step != TLS_STEP_SHAKEN) {
            return check_step(c, step);
        }
        c->is_shaking = false;
    }
    return check_step(c, tls_engine_read(c->tls, bytes, &c->input, &c->sealed));
}

enum status remote_read(struct remote *c)
{
    if (c->taken >= c->input.size / 2 || buf_room(&c->input) < 2 * STEP_BYTES) {
        buf_drop_front(&c->input, c->taken);
        c->taken = 0;
    }
    if (buf_room(&c->input) < 2 * STEP_BYTES) {
        return error_set(c->options.error,
                         STATUS_MALFORMED,
                         "%s: the reply has no end",
                         c->options.address);
    }
    uint8_t *to = c->tls != NULL ? c->room : buf_reserve(&c->input, STEP_BYTES);
    ssize_t size = recv(c->fd, to, STEP_BYTES, 0);
    if (size == 0) {
        return fail(c, "it closed the connection");
    }
    if (size < 0) {
        return errno == EAGAIN || errno == EINTR ? STATUS_OK : fail(c, strerror(errno));
    }
    if (c->tls != NULL) {
        return decrypt(c, bytes_of(to, (size_t)size));
    }
    buf_extend(&c->input, (size_t)size);
    return STATUS_OK;
}

/* Sends and empties the buffer, which reading may lengthen meanwhile if it is that of TLS. */
static enum status send_all(struct remote *c, struct buf *b)
{
    enum status s = STATUS_OK;
    for (size_t sent = 0; sent < b->size && s == STATUS_OK;) {
        ssize_t size = send(c->fd, b->data + sent, b->size - sent, MSG_NOSIGNAL);
        if (size > 0) {
            sent += (size_t)size;
        } else if (errno != EAGAIN && errno != EINTR) {
            s = fail(c, strerror(errno));
        } else {
            s = wait_for(c, POLLOUT | POLLIN) ? remote_read(c) : fail(c, "it does not read");
        }
    }
    buf_clear(b, KEPT_BYTES);
    return s;
}

enum status remote_flush(struct remote *c)
{
    if (c->tls == NULL) {
        return send_all(c, &c->output);
    }
    enum status s = send_all(c, &c->sealed);
    for (size_t at = 0; at < c->output.size && s == STATUS_OK; at += STEP_BYTES) {
        size_t size = MIN(c->output.size - at, STEP_BYTES);
        tls_engine_write(c->tls, bytes_of(c->output.data + at, size), &c->sealed);
        s = send_all(c, &c->sealed);
    }
    buf_clear(&c->output, KEPT_BYTES);
    return s;
}

static enum status await_bytes(struct remote *c)
{
    enum status s = wait_for(c, POLLIN) ? remote_read(c) : fail(c, "no answer in time");
    return s == STATUS_OK ? remote_flush(c) : s;
}

struct bytes remote_input(const struct remote *c)
{
    size_t size = c->input.size - c->taken;
    return bytes_of(size > 0 ? c->input.data + c->taken : NULL, size);
}

void remote_skip(struct remote *c, size_t size)
{
    ensure(size <= c->input.size - c->taken);
    c->taken += size;
}

enum status remote_take(struct remote *c, size_t size, struct bytes *out_bytes)
{
    enum status s = remote_flush(c);
    while (s == STATUS_OK && remote_input(c).size < size) {
        s = await_bytes(c);
    }
    if (s == STATUS_OK) {
        *out_bytes = bytes_of(remote_input(c).data, size);
        remote_skip(c, size);
    }
    return s;
}

int remote_fd(const struct remote *c)
{
    return c->fd;
}

/* ---- commands -------------------------------------------------------------------------------- */

void remote_queue(struct remote *c, const struct bytes *args, size_t arg_count)
{
    resp_write_array(&c->output, arg_count);
    for (size_t i = 0; i < arg_count; i++) {
        resp_write_bulk(&c->output, args[i]);
    }
}

void remote_queue_words(struct remote *c, const char *const *words)
{
    size_t count = 0;
    while (words[count] != NULL) {
        count++;
    }
    resp_write_array(&c->output, count);
    for (size_t i = 0; i < count; i++) {
        resp_write_bulk_text(&c->output, words[i]);
    }
}

void remote_queue_raw(struct remote *c, struct bytes bytes)
{
    buf_append_bytes(&c->output, bytes);
}

size_t remote_queued_bytes(const struct remote *c)
{
    return c->output.size;
}

enum status remote_receive(struct remote *c, struct bytes *out_reply)
{
    enum status s = remote_flush(c);
    while (s == STATUS_OK) {
        struct bytes input = remote_input(c);
        size_t size = 0;
        s = input.size > 0 ? resp_reply_size(input, &size) : STATUS_INCOMPLETE;
        c->taken += size;
        if (s == STATUS_INCOMPLETE) {
            s = await_bytes(c);
        } else if (s != STATUS_OK) {
            s = error_set(c->options.error,
                          STATUS_MALFORMED,
                          "%s: what it says is no Redis protocol; is that the port for clients?",
                          c->options.address);
        } else if (input.data[0] != '>') {
            *out_reply = bytes_of(input.data, size);
            break;
        }
    }
    return s;
}

/* ---- opening --------------------------------------------------------------------------------- */

/* Takes the reply to AUTH or HELLO, which must have this type. */
static enum status expect(struct remote *c, enum resp_type type)
{
    struct bytes reply = {0};
    struct resp_value v = {0};
    enum status s = remote_receive(c, &reply);
    if (s != STATUS_OK || (resp_value_read(&reply, &v) == STATUS_OK && v.type == type)) {
        return s;
    }
    enum client_error kind = client_error_of(&v);
    if (c->options.out_refusal != NULL) {
        *c->options.out_refusal = kind;
    }
    if (kind == CLIENT_NO_AUTH) {
        v.text = bytes_of_text("NOAUTH it requires a password"); /* The reply explains HELLO. */
    }
    s = client_error_is_transient(kind) || kind == CLIENT_LOADING ? STATUS_BUSY : STATUS_INVALID;
    if (s == STATUS_BUSY || ask_access_advice(kind) != NULL || type != RESP_TYPE_MAP) {
        return ask_explain(c->options.error, s, c->options.address, v.text, NULL);
    }
    char text[ASK_PRINTABLE_BYTES];
    ask_printable(v.text, text);
    return error_set(c->options.error,
                     STATUS_MALFORMED,
                     "%s: it does not speak RESP3 (%s); is it a dougong node?",
                     c->options.address,
                     text);
}

void remote_queue_hello(struct remote *c)
{
    remote_queue_words(c, (const char *[]){"HELLO", "3", NULL});
}

enum status remote_await_hello(struct remote *c)
{
    return expect(c, RESP_TYPE_MAP);
}

/* The reply is awaited, so that no order is carried out as another user than the wanted one. */
static enum status log_in(struct remote *c, const struct asker *a)
{
    const char *as_user[] = {"AUTH", a->user, a->password, NULL};
    const char *as_default[] = {"AUTH", a->password, NULL};
    remote_queue_words(c, a->user != NULL ? as_user : as_default);
    return expect(c, RESP_TYPE_SIMPLE);
}

static enum status shake_hands(struct remote *c, const struct tls_context *context)
{
    c->tls = tls_engine_create(context, TLS_ROLE_DIAL, c->options.address, tls_files_wall_ms());
    c->is_shaking = true;
    enum status s = decrypt(c, (struct bytes){0});
    s = s == STATUS_OK ? remote_flush(c) : s;
    while (s == STATUS_OK && c->is_shaking) {
        s = await_bytes(c);
    }
    return s;
}

struct remote *remote_adopt(const struct remote_options *options, int fd)
{
    struct remote *c = mem_alloc_zero(sizeof *c);
    c->options = *options;
    c->start_ms = ask_now_ms();
    c->fd = fd;
    buf_init(&c->output, SIZE_MAX);
    buf_init(&c->sealed, SIZE_MAX);
    buf_init(&c->input, options->input_bytes_max);
    return c;
}

enum status remote_open(const struct remote_options *options, struct remote **out_remote)
{
    const struct asker *a = options->access;
    struct remote *c = remote_adopt(options, -1);
    enum status s = dial(c);
    s = s == STATUS_OK && a->tls != NULL ? shake_hands(c, a->tls) : s;
    s = s == STATUS_OK && a->password[0] != '\0' ? log_in(c, a) : s;
    if (s == STATUS_OK && a->password[0] != '\0' && options->needs_current_users) {
        s = log_in(c, a); /* A second login waits for them (ACL-10), and needs no right. */
    }
    if (s != STATUS_OK) {
        remote_close(c);
        return s;
    }
    *out_remote = c;
    return STATUS_OK;
}

void remote_set_timeout(struct remote *c, unsigned timeout_ms)
{
    c->options.timeout_ms = timeout_ms;
}

void remote_close(struct remote *c)
{
    if (c == NULL) {
        return;
    }
    if (c->fd >= 0) {
        (void)close(c->fd);
    }
    tls_engine_destroy(c->tls);
    buf_deinit(&c->output);
    buf_deinit(&c->sealed);
    buf_deinit(&c->input);
    mem_free(c);
}
