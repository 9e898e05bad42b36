/*
 * The library reads and writes only sockets, so it gets one end of a socket pair for each
 * connection. Nothing happens at a pair unless this file causes it, so nobody has to poll them.
 */
#include "mhd.h"

#include <errno.h>
#include <microhttpd.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "mhd_response.h"

#define PEER_BYTES 64u
#define PIECE_BYTES (64u * KIB)
/* The library keeps a request, its parsed headers and those of the response in so much memory. */
#define POOL_BYTES ((size_t)4 * LIMIT_HTTP_REQUEST_BYTES)
/* The port handles so many requests in a turn, which is as many as it accepts connections. */
#define TURN_REQUESTS 4u

enum stage {
    STAGE_ARRIVING, /* The connection is new, or has sent a part of a request. */
    STAGE_PARSED,   /* The library has suspended the request. */
    STAGE_HANDLED,  /* The handler owes a response. */
    STAGE_ANSWERED,
    STAGE_CLOSING,
};

/* Each of these lists has the connections in the order in which they came into it. */
enum queue {
    QUEUE_WAITING, /* for the client */
    QUEUE_BUSY,
    QUEUE_CLOSING,
    QUEUE_COUNT,
};

struct connection {
    struct mhd *mhd;
    struct env_conn *conn;
    struct list link;
    enum stage stage;
    int near_fd; /* Both ends of the pair are -1 until the first byte. */
    int far_fd;  /* The library owns this one. */
    struct env_timer deadline;
    struct env_timer again;
    struct MHD_Connection *suspended; /* set in STAGE_PARSED and STAGE_HANDLED */
    struct http_request request;
    char *user;
    char *password;
    struct MHD_Response *response; /* waits until the library asks again */
    enum http_status status;
    bool is_blocked; /* `conn` owes drained() */
    bool has_ended;
    char peer[PEER_BYTES];
};

struct mhd {
    struct env *env;
    struct env_listener listener;
    struct http_handler *handler;
    struct MHD_Daemon *daemon;
    struct list queues[QUEUE_COUNT];
    unsigned counts[QUEUE_COUNT];
    unsigned connections_max;
    struct env_timer turn; /* runs while a request is due */
    uint8_t piece[PIECE_BYTES];
};

static struct connection *connection_of(struct list *link)
{
    return container_of(link, struct connection, link);
}

static void enter(struct connection *c, enum stage stage)
{
    static const enum queue queue_of[] = {
        [STAGE_ARRIVING] = QUEUE_WAITING,
        [STAGE_PARSED] = QUEUE_BUSY,
        [STAGE_HANDLED] = QUEUE_BUSY,
        [STAGE_ANSWERED] = QUEUE_WAITING,
        [STAGE_CLOSING] = QUEUE_CLOSING,
    };
    struct mhd *m = c->mhd;
    m->counts[queue_of[c->stage]] -= list_is_empty(&c->link) ? 0 : 1;
    m->counts[queue_of[stage]]++;
    list_remove(&c->link);
    list_append(&m->queues[queue_of[stage]], &c->link);
    c->stage = stage;
    if (stage == STAGE_CLOSING) {
        env_timer_stop(m->env, &c->deadline);
    } else {
        env_timer_start(m->env,
                        &c->deadline,
                        stage == STAGE_ARRIVING ? LIMIT_HTTP_REQUEST_MS : LIMIT_HTTP_IDLE_MS);
    }
}

/* The library keeps no pointer to a connection, so either side may end first. */
static struct connection *find_waiting(struct mhd *m, int far_fd)
{
    list_each(link, &m->queues[QUEUE_WAITING]) {
        if (connection_of(link)->far_fd == far_fd) {
            return connection_of(link);
        }
    }
    return NULL;
}

/* ---- requests -------------------------------------------------------------------------------- */

static void end_request(struct connection *c)
{
    if (c->password != NULL) {
        explicit_bzero(c->password, strlen(c->password));
    }
    MHD_free(c->user);
    MHD_free(c->password);
    c->user = c->password = NULL;
    MHD_resume_connection(c->suspended);
    c->suspended = NULL;
}

/* The timer lets a pipeline have only one request in each turn. */
static void answer(struct http_request *r, enum http_status status, struct MHD_Response *response)
{
    struct connection *c = container_of(r, struct connection, request);
    ensure(c->stage == STAGE_HANDLED && c->response == NULL);
    c->status = status;
    c->response = response;
    end_request(c);
    enter(c, STAGE_ANSWERED);
    env_timer_start(c->mhd->env, &c->again, 0);
}

static void respond(struct http_request *r, const char *type, struct bytes body)
{
    answer(r, HTTP_OK, mhd_response_of(type, body));
}

static void refuse(struct http_request *r, enum http_status status, struct bytes why)
{
    answer(r, status, mhd_response_of_error(status, why));
}

static bool parameter(struct http_request *r, const char *name, struct bytes *out_value)
{
    const char *value = NULL;
    size_t size = 0;
    (void)MHD_lookup_connection_value_n(container_of(r, struct connection, request)->suspended,
                                        MHD_GET_ARGUMENT_KIND,
                                        name,
                                        strlen(name),
                                        &value,
                                        &size);
    *out_value = bytes_of(value, size);
    return value != NULL;
}

static const char *header(struct MHD_Connection *from, const char *name)
{
    return MHD_lookup_connection_value(from, MHD_HEADER_KIND, name);
}

static void suspend(struct connection *c, struct MHD_Connection *from, const char *path)
{
    c->user = MHD_basic_auth_get_username_password(from, &c->password);
    c->request = (struct http_request){
        .handler = c->mhd->handler,
        .conn = c->conn,
        .peer = c->peer,
        .path = path,
        .host = header(from, "Host"),
        .user = c->user,
        .password = c->password != NULL ? c->password : "",
        .parameter = parameter,
        .respond = respond,
        .refuse = refuse,
    };
    c->suspended = from;
    MHD_suspend_connection(from);
    enter(c, STAGE_PARSED);
}

static enum MHD_Result give(struct MHD_Connection *to,
                            enum http_status status,
                            struct MHD_Response *response)
{
    enum MHD_Result result = MHD_queue_response(to, status, response);
    MHD_destroy_response(response);
    return result;
}

static enum MHD_Result give_error(struct MHD_Connection *to,
                                  enum http_status status,
                                  const char *why)
{
    return give(to, status, mhd_response_of_error(status, bytes_of_text(why)));
}

/* After so early a response the library reads no body, and closes. */
static enum MHD_Result check_head(struct MHD_Connection *from, const char *method)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(from, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    const char *length = header(from, "Content-Length");
    if (info == NULL || info->header_size > LIMIT_HTTP_REQUEST_BYTES) {
        return give_error(from, HTTP_HEADERS_TOO_LARGE, "the request is too large");
    }
    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0) {
        return give_error(from, HTTP_METHOD_NOT_ALLOWED, "this port only reads; use GET or HEAD");
    }
    if ((length != NULL && strcmp(length, "0") != 0) || header(from, "Transfer-Encoding") != NULL) {
        return give_error(from, HTTP_CONTENT_TOO_LARGE, "a request has no body");
    }
    return MHD_YES;
}

/* The library calls this after the headers, at the end of the request, and when that is resumed. */
static enum MHD_Result on_request(void *owner,
                                  struct MHD_Connection *from,
                                  const char *path,
                                  const char *method,
                                  const char *version,
                                  const char *body,
                                  size_t *body_size, /* NOLINT(readability-non-const-parameter) */
                                  void **mark)
{
    (void)version;
    (void)body;
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(from, MHD_CONNECTION_INFO_CONNECTION_FD);
    struct connection *c = find_waiting(owner, info->connect_fd);
    if (c == NULL || *body_size > 0) {
        return MHD_NO;
    }
    if (*mark == NULL) {
        *mark = owner;
        return check_head(from, method);
    }
    struct MHD_Response *response = c->response;
    if (response == NULL) {
        suspend(c, from, path);
        return MHD_YES;
    }
    c->response = NULL;
    return give(from, c->status, response);
}

/* ---- the socket pair ------------------------------------------------------------------------- */

/* The library has no timeouts of its own, so it names one only while it has work left. */
static void run_library(struct mhd *m)
{
    MHD_UNSIGNED_LONG_LONG wait_ms = 0;
    while (MHD_run(m->daemon) == MHD_YES && MHD_get_timeout(m->daemon, &wait_ms) == MHD_YES &&
           wait_ms == 0) {
    }
}

static bool open_pair(struct connection *c)
{
    static const struct sockaddr unnamed = {.sa_family = AF_UNIX};
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) {
        return false;
    }
    /* The library may have closed this number for a connection that is still sending. */
    struct connection *former = find_waiting(c->mhd, ends[1]);
    if (former != NULL) {
        former->far_fd = -1;
    }
    c->near_fd = ends[0];
    c->far_fd = ends[1];
    bool is_added =
        MHD_add_connection(c->mhd->daemon, ends[1], &unnamed, sizeof unnamed) == MHD_YES;
    run_library(c->mhd); /* Newer versions take the socket in only now. */
    return is_added;
}

static void close_pair(struct connection *c)
{
    if (c->suspended != NULL) {
        end_request(c);
    }
    if (c->response != NULL) {
        MHD_destroy_response(c->response);
        c->response = NULL;
    }
    if (c->near_fd >= 0) {
        (void)close(c->near_fd);
        c->near_fd = -1;
    }
}

static void close_connection(struct connection *c)
{
    ensure(c->stage != STAGE_CLOSING);
    if (c->stage == STAGE_HANDLED) {
        c->mhd->handler->abandon(&c->request);
    }
    enter(c, STAGE_CLOSING);
    env_timer_stop(c->mhd->env, &c->again);
    close_pair(c);
    run_library(c->mhd);
    env_conn_close(c->conn);
}

/* Passes on what the library writes, as far as the client takes it. Returns false at its end. */
static bool pass_output(struct connection *c)
{
    struct mhd *m = c->mhd;
    while (!c->is_blocked) {
        run_library(m);
        ssize_t size = recv(c->near_fd, m->piece, sizeof m->piece, 0);
        if (size <= 0) {
            return size < 0 && errno == EAGAIN;
        }
        c->is_blocked = !env_conn_write(c->conn, bytes_of(m->piece, (size_t)size));
    }
    return true;
}

static bool is_due(const struct connection *c)
{
    return c->stage == STAGE_PARSED && !c->is_blocked;
}

static void advance(struct connection *c)
{
    bool is_open = c->near_fd >= 0 && pass_output(c);
    if (!is_open || (c->has_ended && !c->is_blocked && c->suspended == NULL)) {
        close_connection(c);
    } else if (is_due(c)) {
        env_timer_start_if_idle(c->mhd->env, &c->mhd->turn, 0);
    }
}

/* ---- events of the env ----------------------------------------------------------------------- */

/* The pair is the only buffer for input. Whoever overfills it is far ahead of the responses. */
static void on_read(struct env_conn *conn, struct bytes bytes)
{
    struct connection *c = conn->owner;
    if (c->stage == STAGE_ANSWERED) {
        enter(c, STAGE_ARRIVING);
    }
    if ((c->near_fd >= 0 || open_pair(c)) &&
        send(c->near_fd, bytes.data, bytes.size, MSG_NOSIGNAL) == (ssize_t)bytes.size) {
        advance(c);
    } else {
        close_connection(c);
    }
}

static void on_ended(struct env_conn *conn)
{
    struct connection *c = conn->owner;
    c->has_ended = true;
    advance(c);
}

static void on_broken(struct env_conn *conn)
{
    close_connection(conn->owner);
}

static void on_drained(struct env_conn *conn)
{
    struct connection *c = conn->owner;
    c->is_blocked = false;
    advance(c);
}

static void on_closed(struct env_conn *conn)
{
    struct connection *c = conn->owner;
    c->mhd->counts[QUEUE_CLOSING]--;
    list_remove(&c->link);
    mem_free(c);
}

static void on_again(struct env_timer *timer)
{
    advance(container_of(timer, struct connection, again));
}

static struct connection *find_due(struct mhd *m)
{
    list_each(link, &m->queues[QUEUE_BUSY]) {
        if (is_due(connection_of(link))) {
            return connection_of(link);
        }
    }
    return NULL;
}

/* The oldest requests go first, and clients never wait for a whole crowd of them (HTTP-3). */
static void on_turn(struct env_timer *timer)
{
    struct mhd *m = container_of(timer, struct mhd, turn);
    for (unsigned i = 0; i < TURN_REQUESTS; i++) {
        struct connection *c = find_due(m);
        if (c == NULL) {
            return;
        }
        enter(c, STAGE_HANDLED);
        m->handler->handle(m->handler, &c->request);
    }
    env_timer_start(m->env, timer, 0);
}

static void on_deadline(struct env_timer *timer)
{
    close_connection(container_of(timer, struct connection, deadline));
}

/* Neither idle connections nor slow logins can crowd out the other kind (HTTP-3). */
static void make_room(struct mhd *m)
{
    unsigned waiting = m->counts[QUEUE_WAITING];
    unsigned busy = m->counts[QUEUE_BUSY];
    if (waiting + busy >= m->connections_max) {
        close_connection(
            connection_of(m->queues[busy > waiting ? QUEUE_BUSY : QUEUE_WAITING].next));
    }
}

static void on_accepted(struct env_listener *listener, struct env_conn *conn, const char *peer)
{
    static const struct env_conn_events events = {
        .read = on_read,
        .ended = on_ended,
        .broken = on_broken,
        .drained = on_drained,
        .closed = on_closed,
    };
    struct connection *c = mem_alloc(sizeof *c);
    *c = (struct connection){
        .mhd = listener->owner,
        .conn = conn,
        .near_fd = -1,
        .far_fd = -1,
        .deadline.cb = on_deadline,
        .again.cb = on_again,
    };
    (void)snprintf(c->peer, sizeof c->peer, "%s", peer);
    list_init(&c->link);
    conn->events = &events;
    conn->owner = c;
    make_room(c->mhd);
    enter(c, STAGE_ARRIVING);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct mhd *mhd_create(struct env *env, struct http_handler *handler, unsigned files)
{
    ensure(files >= MHD_FILES_PER_CONNECTION);
    struct mhd *m = mem_alloc_zero(sizeof *m);
    m->env = env;
    m->handler = handler;
    m->turn.cb = on_turn;
    m->connections_max = files / MHD_FILES_PER_CONNECTION;
    /* A newcomer needs one more socket before it can replace another. */
    m->listener = (struct env_listener){.accepted = on_accepted,
                                        .owner = m,
                                        .own_files = 2 * m->connections_max + 1};
    for (unsigned i = 0; i < QUEUE_COUNT; i++) {
        list_init(&m->queues[i]);
    }
    m->daemon =
        MHD_start_daemon(MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME,
                         0,
                         NULL,
                         NULL,
                         on_request,
                         m,
                         MHD_OPTION_CONNECTION_MEMORY_LIMIT,
                         POOL_BYTES,
                         MHD_OPTION_END);
    ensure(m->daemon != NULL);
    return m;
}

struct env_listener *mhd_listener(struct mhd *m)
{
    return &m->listener;
}

void mhd_destroy(struct mhd *m)
{
    if (m == NULL) {
        return;
    }
    for (unsigned i = 0; i < QUEUE_COUNT; i++) {
        list_drain(link, &m->queues[i]) {
            close_pair(connection_of(link));
            mem_free(connection_of(link));
        }
    }
    run_library(m);
    MHD_stop_daemon(m->daemon);
    mem_free(m);
}
