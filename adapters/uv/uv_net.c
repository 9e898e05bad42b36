/*
 * Listening sockets, and incoming and outgoing connections. Listeners use uv_poll and accept4
 * directly, because uv_listen silently retries, drops connections or spins when file descriptors
 * run out.
 */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/env/shares.h"
#include "base/limits.h"
#include "base/mem.h"
#include "uv_env.h"
#include "uv_internal.h"

/* A fleet connects all at once after a restart. Linux lowers this to net.core.somaxconn. */
#define BACKLOG 65535
/* One wake-up accepts at most this many connections, so that a burst cannot stall the others. */
#define ACCEPT_BATCH 64
/* Where newcomers replace older connections, each must be read before many more have come. */
#define ACCEPT_BATCH_OWN 4
#define ACCEPT_PAUSE_MS 100u
#define ACCEPT_LOG_INTERVAL_US (60u * 1000000u)
#define KEEPALIVE_PROBES 3
/* A closing connection has this long to send its remaining output and shut down. */
#define CLOSE_LIMIT_MS 2000u
/* A peer that is silent this long after our end of stream has either seen it or never will. */
#define CLOSE_QUIET_MS 200u
/* Outgoing connections may use this much of UV_FILE_RESERVE when clients have taken the rest. */
#define CONNECT_RESERVE 64u

/* A connection has this while it closes in an orderly way. */
struct goodbye {
    uv_shutdown_t request;
    struct env_timer timer;
    uint64_t limit_us; /* deadline for closing the handle unconditionally */
};

struct conn {
    struct env_conn port;         /* must be first */
    const struct env_conn *shown; /* what its owner sees: `port`, or the threads' filter */
    uv_tcp_t tcp;
    struct uv_dial *dial;    /* NULL unless connected() or ended() is owed */
    char *local;             /* NULL unless a wildcard listener has accepted it */
    struct goodbye *goodbye; /* NULL until it is needed */
    struct list link;
    struct listener *lender; /* whose own_files it uses, or NULL */
    struct list lender_link; /* in lender->closing, or in no list */
    unsigned writes;         /* calls of uv_write that are under way; drained() is owed */
    bool is_unix;
    bool is_paused;
    bool is_ended;         /* no more input: the peer closed, or the socket broke */
    bool is_broken;        /* output can no longer be sent */
    bool is_closing;       /* env_conn_close was called: only closed() may follow */
    bool is_shut;          /* all output and our end of stream have been sent */
    bool has_heard;        /* input came since goodbye->timer was started */
    bool is_handle_closed; /* uv_close was called; its callback frees this struct */
};

struct listener {
    struct env_listener *port;
    struct uv_env *env;
    uv_poll_t poll;
    int fd;
    bool is_shared; /* Its fd is a feed (uv_shared.c). */
    struct env_timer retry;
    char address[UV_NUMERIC_BYTES];
    bool has_logged;
    uint64_t logged_us;
    uint32_t files_lent;
    struct list closing; /* struct conn that close and still have such a file, oldest first */
    struct list link;
};

/* The part of a write that the socket did not accept immediately. */
struct output {
    uv_write_t request;
    char data[];
};

/* ---- end of a connection --------------------------------------------------------------------- */

static struct conn *conn_of(struct env_conn *port)
{
    return (struct conn *)(void *)port;
}

static bool is_silent(const struct conn *c)
{
    return c->is_closing || uv_env_of(c->port.env)->is_closing;
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct conn *c = handle->data;
    struct uv_env *env = uv_env_of(c->port.env);
    list_remove(&c->link);
    env->conn_count -= c->lender == NULL ? 1 : 0;
    if (!env->is_closing) {
        c->port.events->closed(&c->port);
    }
    mem_free(c->local);
    mem_free(c->goodbye);
    mem_free(c);
}

static void close_handle(struct conn *c)
{
    if (c->is_handle_closed) {
        return;
    }
    c->is_handle_closed = true;
    if (c->dial != NULL) {
        uv_dial_cancel(c->dial);
        c->dial = NULL;
    }
    if (c->goodbye != NULL) {
        env_timer_stop(c->port.env, &c->goodbye->timer);
    }
    if (c->lender != NULL) {
        c->lender->files_lent--; /* uv_close frees the descriptor at once. */
        list_remove(&c->lender_link);
    }
    uv_close((uv_handle_t *)&c->tcp, on_handle_closed);
}

static void note_broken(struct conn *c, const char *call, int error)
{
    c->is_broken = true;
    env_log(c->port.env,
            ENV_LEVEL_DEBUG,
            "connection_broken call=%s error=%s",
            call,
            uv_errno_text(error));
}

static void on_close_timer(struct env_timer *timer)
{
    struct conn *c = container_of(timer, struct goodbye, timer)->request.data;
    bool is_quiet = c->is_shut && !c->has_heard;
    if (is_quiet || env_now_us(c->port.env) >= c->goodbye->limit_us) {
        close_handle(c);
        return;
    }
    c->has_heard = false;
    env_timer_start(c->port.env, &c->goodbye->timer, CLOSE_QUIET_MS);
}

/* Closes the handle of a closing connection once there is nothing left to send or receive. */
static void close_handle_if_done(struct conn *c)
{
    ensure(c->is_closing);
    if (c->is_broken || (c->is_shut && c->is_ended)) {
        close_handle(c);
    }
}

static void on_goodbye(uv_shutdown_t *request, int status)
{
    struct conn *c = request->data;
    if (c->is_handle_closed) {
        return;
    }
    if (status < 0) {
        note_broken(c, "shutdown", status);
    }
    c->is_shut = true;
    close_handle_if_done(c);
}

/* ---- breaking -------------------------------------------------------------------------------- */

/* This may change, because TLS learns only after its handshake what its own owner wants. */
static bool wants_broken(const struct conn *c)
{
    return c->shown->events->broken != NULL;
}

/* broken() must close the connection, which ensures that it is called only once. */
static void tell_broken(struct conn *c)
{
    c->port.events->broken(&c->port);
    ensure(c->is_closing);
}

void uv_net_hung_up(struct env_conn *port)
{
    struct conn *c = conn_of(port);
    if (!is_silent(c) && wants_broken(c)) {
        note_broken(c, "poll", UV_ECONNRESET);
        tell_broken(c);
    }
}

/* A write can fail for a local reason. The socket is shut down so that a hang-up is reported. */
static void write_failed(struct conn *c, int error)
{
    int fd = -1;
    bool is_unwatched = c->is_unix && !c->is_broken;
    note_broken(c, "write", error);
    if (wants_broken(c) && uv_fileno((uv_handle_t *)&c->tcp, &fd) == 0) {
        (void)shutdown(fd, SHUT_RDWR); /* fails harmlessly if already broken */
        if (is_unwatched) {
            uv_hangup_watch(uv_env_of(c->port.env), fd, &c->port);
        }
    }
}

/* A Unix socket reports a clean close as a hang-up too, while its input is still to be read. */
static void watch_hangup(struct conn *c, int fd)
{
    if (wants_broken(c) && !c->is_closing && !c->is_unix) {
        uv_hangup_watch(uv_env_of(c->port.env), fd, &c->port);
    }
}

/* ---- input ----------------------------------------------------------------------------------- */

/* All connections share one buffer: read() only borrows it, and on_read follows immediately. */
static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *out_buffer)
{
    (void)suggested;
    struct uv_env *env = handle->loop->data;
    *out_buffer = (uv_buf_t){.base = env->read_buffer, .len = sizeof env->read_buffer};
}

static void on_end(struct conn *c, int error)
{
    c->is_ended = true;
    (void)uv_read_stop((uv_stream_t *)&c->tcp); /* always 0 */
    if (error != UV_EOF) {
        note_broken(c, "read", error);
    }
    if (c->is_closing) {
        close_handle_if_done(c);
    } else if (is_silent(c)) {
        return;
    } else if (c->is_broken && wants_broken(c)) {
        tell_broken(c);
    } else {
        c->port.events->ended(&c->port);
    }
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *buffer)
{
    struct conn *c = stream->data;
    c->has_heard = true;
    if (size < 0) {
        on_end(c, (int)size);
    } else if (size > 0 && !is_silent(c)) {
        c->port.events->read(&c->port, bytes_of(buffer->base, (size_t)size));
    }
}

static void start_reading(struct conn *c)
{
    int failed = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
    ensure(failed == 0 || failed == UV_EALREADY);
}

void uv_net_pause(struct env_conn *port)
{
    struct conn *c = conn_of(port);
    if (!c->is_paused && !c->is_closing) {
        c->is_paused = true;
        (void)uv_read_stop((uv_stream_t *)&c->tcp); /* always 0, even while connecting */
    }
}

void uv_net_resume(struct env_conn *port)
{
    struct conn *c = conn_of(port);
    if (c->is_paused && !c->is_closing) {
        c->is_paused = false;
        if (!c->is_ended && c->dial == NULL) {
            start_reading(c);
        }
    }
}

/* ---- output ---------------------------------------------------------------------------------- */

static void on_written(uv_write_t *request, int status)
{
    struct output *output = container_of(request, struct output, request);
    struct conn *c = request->data;
    mem_free(output);
    c->writes--;
    if (status < 0 && !c->is_handle_closed) {
        write_failed(c, status);
    }
    if (!is_silent(c) && c->writes == 0) {
        c->port.events->drained(&c->port);
    }
}

/* A broken socket discards output. broken() reports the break, or ended() at the next read. */
bool uv_net_append(struct env_conn *port, struct bytes bytes)
{
    struct conn *c = conn_of(port);
    uv_stream_t *stream = (uv_stream_t *)&c->tcp;
    ensure(!c->is_closing);
    ensure(c->dial == NULL);
    if (c->is_broken || bytes.size == 0) {
        return true;
    }
    uv_buf_t all = {.base = (char *)(uintptr_t)bytes.data, .len = bytes.size};
    int sent = uv_try_write(stream, &all, 1);
    if (sent < 0 && sent != UV_EAGAIN) {
        write_failed(c, sent);
        return true;
    }
    size_t done = sent > 0 ? (size_t)sent : 0;
    if (done == bytes.size) {
        return true;
    }
    size_t rest_size = bytes.size - done;
    struct output *output = mem_alloc(sizeof *output + rest_size);
    memcpy(output->data, bytes.data + done, rest_size);
    output->request.data = c;
    uv_buf_t rest = {.base = output->data, .len = rest_size};
    int failed = uv_write(&output->request, stream, &rest, 1, on_written);
    if (failed != 0) {
        mem_free(output);
        write_failed(c, failed);
        return true;
    }
    c->writes++;
    return false;
}

bool uv_net_write(struct env_conn *port, struct bytes bytes)
{
    ensure(conn_of(port)->writes == 0);
    return uv_net_append(port, bytes);
}

size_t uv_net_unsent(struct env_conn *port)
{
    return uv_stream_get_write_queue_size((uv_stream_t *)&conn_of(port)->tcp);
}

/*
 * Closes in three steps: send the pending output, send our end of stream, then discard input until
 * the peer ends its stream or goes quiet. Closing with unread input would make the kernel reset the
 * connection, and the peer could lose our last error reply. All three steps together are limited to
 * CLOSE_LIMIT_MS.
 */
void uv_net_close(struct env_conn *port)
{
    struct conn *c = conn_of(port);
    if (c->is_closing) {
        return;
    }
    c->is_closing = true;
    if (c->lender != NULL) {
        list_append(&c->lender->closing, &c->lender_link);
    }
    if (c->dial != NULL || c->is_broken || (c->is_ended && c->writes == 0)) {
        close_handle(c);
        return;
    }
    c->goodbye = mem_alloc_zero(sizeof *c->goodbye);
    c->goodbye->request.data = c;
    c->goodbye->timer.cb = on_close_timer;
    int failed = uv_shutdown(&c->goodbye->request, (uv_stream_t *)&c->tcp, on_goodbye);
    if (failed != 0) {
        note_broken(c, "shutdown", failed);
        close_handle(c);
        return;
    }
    c->goodbye->limit_us = env_now_us(port->env) + CLOSE_LIMIT_MS * 1000u;
    c->has_heard = true; /* earlier input may still be unread */
    env_timer_start(port->env, &c->goodbye->timer, CLOSE_QUIET_MS);
    if (!c->is_ended) {
        start_reading(c); /* reading may be paused or not yet started */
    }
}

/* ---- accepting ------------------------------------------------------------------------------- */

static void set_option(struct uv_env *env, int fd, int level, int name, int value)
{
    if (setsockopt(fd, level, name, &value, sizeof value) != 0) {
        env_log(&env->port,
                ENV_LEVEL_DEBUG,
                "setsockopt_failed option=%d error=%s",
                name,
                uv_errno_text(errno));
    }
}

/* As in Redis, the probes take as long again as the silence before them. */
static void keep_alive(struct uv_env *env, int fd, uint32_t silence_s)
{
    int interval_s = (int)silence_s / KEEPALIVE_PROBES;
    set_option(env, fd, SOL_SOCKET, SO_KEEPALIVE, silence_s > 0 ? 1 : 0);
    if (silence_s > 0) {
        set_option(env, fd, IPPROTO_TCP, TCP_KEEPIDLE, (int)silence_s);
        set_option(env, fd, IPPROTO_TCP, TCP_KEEPINTVL, interval_s > 0 ? interval_s : 1);
        set_option(env, fd, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES);
    }
}

int uv_net_descriptor(struct env_conn *port)
{
    uv_os_fd_t fd = -1;
    return uv_fileno((uv_handle_t *)&conn_of(port)->tcp, &fd) == 0 ? fd : -1;
}

void uv_net_keep_alive(struct env_conn *port, uint32_t silence_s)
{
    int fd = uv_net_descriptor(port);
    if (fd >= 0) {
        keep_alive(uv_env_of(port->env), fd, silence_s);
    }
}

static void set_options(struct uv_env *env, int fd)
{
    set_option(env, fd, IPPROTO_TCP, TCP_NODELAY, 1);
    keep_alive(env, fd, LIMIT_SILENCE_S);
}

/* Creates a connection that has no socket yet. */
static struct conn *conn_create(struct uv_env *env, struct listener *lender)
{
    struct conn *c = mem_alloc_zero(sizeof *c);
    c->port.env = &env->port;
    int failed = uv_tcp_init(&env->loop, &c->tcp);
    ensure(failed == 0);
    c->tcp.data = c;
    list_append(&env->conns, &c->link);
    list_init(&c->lender_link);
    c->lender = lender;
    if (lender != NULL) {
        lender->files_lent++;
    } else {
        env->conn_count++;
    }
    return c;
}

static const char *find_local(const struct listener *l, struct conn *c, int fd)
{
    struct sockaddr_storage where = {0};
    socklen_t size = sizeof where;
    if (!uv_address_is_any(l->address) || getsockname(fd, (struct sockaddr *)&where, &size) != 0) {
        return l->address;
    }
    c->local = mem_alloc(UV_NUMERIC_BYTES);
    uv_address_format(&where, c->local, UV_NUMERIC_BYTES);
    return c->local;
}

static void accept_conn(struct listener *l, int fd, const struct sockaddr_storage *peer)
{
    struct uv_env *env = l->env;
    if (!l->port->is_unix) {
        set_options(env, fd);
    }
    if (memory_is_small(&env->port) && !l->port->is_reserved && !l->port->is_unix) {
        /* A container pays for the megabytes that the kernel would queue for each slow reader. */
        set_option(env,
                   fd,
                   IPPROTO_TCP,
                   TCP_NOTSENT_LOWAT,
                   (int)memory_share(&env->port, SHARE_SOCKET));
    }
    struct conn *c = conn_create(env, l->port->own_files > 0 ? l : NULL);
    c->is_unix = l->port->is_unix;
    int failed = uv_tcp_open(&c->tcp, fd);
    ensure(failed == 0);

    char text[UV_NUMERIC_BYTES];
    uv_address_format(peer, text, sizeof text);
    bool has_threads = l->port->allows_threads && env->io != NULL;
    struct env_conn *port = has_threads ? uv_io_wrap(env->io, l->port, &c->port, fd) : &c->port;
    c->shown = port;
    port->local = find_local(l, c, fd);
    l->port->accepted(l->port, port, l->port->is_unix ? l->address : text);
    ensure(port->events != NULL);
    watch_hangup(c, fd);
    if (!c->is_closing && !c->is_paused) {
        start_reading(c);
    }
}

struct env_conn *uv_env_adopt(struct uv_env *env, int fd)
{
    struct conn *c = conn_create(env, NULL);
    c->is_unix = true;
    c->shown = &c->port;
    int failed = uv_tcp_open(&c->tcp, fd);
    ensure(failed == 0);
    start_reading(c);
    return &c->port;
}

/* Without free descriptors the poll would spin. New connections wait in the backlog meanwhile. */
static void pause_accepting(struct listener *l, int error)
{
    (void)uv_poll_stop(&l->poll); /* always 0 */
    env_timer_start(&l->env->port, &l->retry, ACCEPT_PAUSE_MS);
    if (l->env->starved != NULL && l->port->own_files == 0) {
        l->env->starved(l->env->starved_owner, l->address);
    }
    uint64_t now_us = env_now_us(&l->env->port);
    if (!l->has_logged || now_us - l->logged_us >= ACCEPT_LOG_INTERVAL_US) {
        l->has_logged = true;
        l->logged_us = now_us;
        env_log(&l->env->port,
                ENV_LEVEL_WARNING,
                "accept_paused error=%s connections=%u limit=%u",
                uv_errno_text(error),
                l->env->conn_count,
                l->env->conn_count_max);
    }
}

/* Returns whether an accept(2) error concerns only the one incoming connection or its network. */
static bool is_error_of_peer(int error)
{
    switch (error) {
    case EINTR:
    case ECONNABORTED:
    case EPERM:
    case EPROTO:
    case ENETDOWN:
    case ENETUNREACH:
    case ENONET:
    case EHOSTDOWN:
    case EHOSTUNREACH:
    case ENOPROTOOPT:
    case EOPNOTSUPP:
        return true;
    default:
        return false;
    }
}

/* Returns false if no file descriptor is left for this listener. */
static bool make_room(struct listener *l)
{
    if (l->port->own_files == 0) {
        unsigned reserve = l->port->is_reserved ? CONNECT_RESERVE : 0;
        unsigned promised = l->port->is_reserved ? 0 : l->env->port.peers_missing;
        return l->env->conn_count + promised < l->env->conn_count_max + reserve;
    }
    if (l->files_lent == l->port->own_files && !list_is_empty(&l->closing)) {
        close_handle(container_of(l->closing.next, struct conn, lender_link));
    }
    return l->files_lent < l->port->own_files;
}

int uv_net_accept(int listening, struct sockaddr_storage *out_peer)
{
    socklen_t size = sizeof *out_peer;
    return accept4(listening, (struct sockaddr *)out_peer, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

static void on_acceptable(uv_poll_t *poll, int status, int events)
{
    (void)events;
    struct listener *l = poll->data;
    if (status < 0) {
        pause_accepting(l, status);
        return;
    }
    int batch = l->port->own_files > 0 ? ACCEPT_BATCH_OWN : ACCEPT_BATCH;
    for (int i = 0; i < batch && !l->env->is_closing; i++) {
        if (!make_room(l)) {
            pause_accepting(l, EMFILE);
            return;
        }
        struct sockaddr_storage peer = {0};
        int fd = l->is_shared ? uv_shared_accept(l->fd, &peer) : uv_net_accept(l->fd, &peer);
        if (fd >= 0) {
            accept_conn(l, fd, &peer);
        } else if (errno == EAGAIN || errno == EWOULDBLOCK) {
            return;
        } else if (!is_error_of_peer(errno)) {
            pause_accepting(l, errno);
            return;
        }
    }
}

static void start_accepting(struct listener *l)
{
    int failed = uv_poll_start(&l->poll, UV_READABLE, on_acceptable);
    ensure(failed == 0);
}

static void on_retry(struct env_timer *timer)
{
    start_accepting(container_of(timer, struct listener, retry));
}

/* ---- listening ------------------------------------------------------------------------------- */

static bool bind_port(int fd, const struct sockaddr_storage *where)
{
    bool is_v6 = where->ss_family == AF_INET6;
    socklen_t size = is_v6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
    int on = 1;
    return setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
           (!is_v6 || setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on) == 0) &&
           bind(fd, (const struct sockaddr *)where, size) == 0;
}

int uv_net_open_listener(const struct sockaddr_storage *where, uint32_t file_mode)
{
    int fd = socket(where->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -1;
    }
    bool is_bound =
        where->ss_family == AF_UNIX ? uv_unix_bind(fd, where, file_mode) : bind_port(fd, where);
    if (!is_bound || listen(fd, BACKLOG) != 0) {
        int error = errno;
        (void)close(fd);
        errno = error;
        return -1;
    }
    return fd;
}

int uv_net_listen_at(struct uv_env *env,
                     const struct sockaddr_storage *where,
                     struct env_listener *listener)
{
    bool is_shared = uv_shared_has(env, where);
    int fd = is_shared ? uv_shared_open(env, where, listener->file_mode)
                       : uv_net_open_listener(where, listener->file_mode);
    if (fd < 0) {
        return errno;
    }
    struct listener *l = mem_alloc_zero(sizeof *l);
    l->port = listener;
    l->env = env;
    l->fd = fd;
    l->is_shared = is_shared;
    uv_address_format(where, l->address, sizeof l->address);
    l->retry.cb = on_retry;
    list_init(&l->closing);
    int failed = uv_poll_init(&env->loop, &l->poll, fd);
    ensure(failed == 0);
    l->poll.data = l;
    list_append(&env->listeners, &l->link);
    start_accepting(l);
    return 0;
}

/* ---- connecting ------------------------------------------------------------------------------ */

void uv_net_dialled(struct env_conn *port, int fd)
{
    struct conn *c = conn_of(port);
    c->dial = NULL;
    if (fd < 0) {
        c->is_ended = true;
        c->is_broken = true;
        port->events->ended(port);
        return;
    }
    int failed = uv_tcp_open(&c->tcp, fd);
    ensure(failed == 0);
    set_options(uv_env_of(c->port.env), fd);
    watch_hangup(c, fd);
    if (!is_silent(c)) {
        c->port.events->connected(&c->port);
    }
    if (!c->is_closing && !c->is_paused) {
        start_reading(c);
    }
}

struct env_conn *uv_net_connect(struct env *port,
                                const char *address,
                                const struct env_conn_events *events,
                                void *owner)
{
    ensure(events->connected != NULL);
    struct uv_env *env = uv_env_of(port);
    struct conn *c = conn_create(env, NULL);
    bool has_threads = env->io != NULL && events->broken == NULL;
    struct env_conn *shown = has_threads ? uv_io_wrap(env->io, NULL, &c->port, -1) : &c->port;
    c->shown = shown;
    shown->events = events;
    shown->owner = owner;
    c->dial = uv_dial_start(&c->port,
                            shown,
                            address,
                            env->conn_count <= env->conn_count_max + CONNECT_RESERVE);
    return shown;
}

/* ---- shutdown -------------------------------------------------------------------------------- */

static void on_listener_closed(uv_handle_t *handle)
{
    struct listener *l = handle->data;
    if (!l->is_shared) {
        uv_unix_remove(l->fd);
    }
    (void)close(l->fd);
    mem_free(l);
}

void uv_net_close_all(struct uv_env *env)
{
    ensure(env->is_closing);
    struct list *link = list_take_first(&env->listeners);
    for (; link != NULL; link = list_take_first(&env->listeners)) {
        struct listener *l = container_of(link, struct listener, link);
        env_timer_stop(&env->port, &l->retry);
        uv_close((uv_handle_t *)&l->poll, on_listener_closed);
    }
    list_each(item, &env->conns) {
        close_handle(container_of(item, struct conn, link));
    }
}
