/*
 * A pair of Unix sockets, the feed, stands in for each listener of a child.
 *
 *   child                                        dispatcher
 *   the address, and one end of a new feed  -->  listens there, unless it does already
 *                                           <--  0 or an errno
 *                                           <--  a connection and its peer's address, many times
 *   closes the feed, or dies                -->  closes the port if that was its last feed
 */
#include "uv_shared.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"
#include "uv_env.h"
#include "uv_internal.h"

#define PORTS_MAX 128u
/* So many connections of one port are passed on before the other ports get their turn. */
#define BATCH 64u
/* A connection that no child can take is offered again after this time. */
#define RETRY_MS 5u

struct request {
    struct sockaddr_storage where;
    uint32_t file_mode;
    uint32_t index;
};

struct port {
    char address[UV_NUMERIC_BYTES];
    uint16_t number;
    int fd;
    int feeds[LIMIT_SIBLINGS]; /* -1 for a child that does not listen here */
    uint32_t next;             /* whose turn it is */
    int held;                  /* a connection that is accepted but not passed on, or -1 */
    struct sockaddr_storage held_peer;
    bool is_stuck; /* Polling it would spin, so it is tried again by time. */
};

struct uv_dispatcher {
    unsigned (*rank)(void *owner, uint32_t index, uint16_t port);
    void *owner;
    int requests[2]; /* Its own end comes first. */
    uint32_t port_count;
    struct port ports[PORTS_MAX];
    struct pollfd polled[2 + PORTS_MAX * (1 + LIMIT_SIBLINGS)];
};

/* ---- passing descriptors --------------------------------------------------------------------- */

struct control {
    _Alignas(struct cmsghdr) char bytes[CMSG_SPACE(sizeof(int))];
};

static struct msghdr message_of(struct iovec *data, struct control *control)
{
    return (struct msghdr){.msg_iov = data,
                           .msg_iovlen = 1,
                           .msg_control = control->bytes,
                           .msg_controllen = sizeof control->bytes};
}

static bool send_descriptor(int to, int fd, struct iovec data, int flags)
{
    struct control control = {0};
    struct msghdr message = message_of(&data, &control);
    struct cmsghdr *head = CMSG_FIRSTHDR(&message);
    head->cmsg_level = SOL_SOCKET;
    head->cmsg_type = SCM_RIGHTS;
    head->cmsg_len = CMSG_LEN(sizeof fd);
    memcpy(CMSG_DATA(head), &fd, sizeof fd);
    return sendmsg(to, &message, flags | MSG_NOSIGNAL) >= 0;
}

static int receive_descriptor(int from, struct iovec data)
{
    struct control control = {0};
    struct msghdr message = message_of(&data, &control);
    int fd = -1;
    ssize_t size = recvmsg(from, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    const struct cmsghdr *head = size > 0 ? CMSG_FIRSTHDR(&message) : NULL;
    if (head != NULL) {
        memcpy(&fd, CMSG_DATA(head), sizeof fd);
    } else if (size >= 0) {
        errno = size > 0 ? EMFILE : EPIPE;
    }
    return fd;
}

static void drop(int *fd)
{
    if (*fd >= 0) {
        (void)close(*fd);
        *fd = -1;
    }
}

/* ---- a child --------------------------------------------------------------------------------- */

void uv_env_share(struct uv_env *env, const struct uv_sharing *sharing)
{
    ensure(sharing->index < LIMIT_SIBLINGS && sharing->disk_parts > 0);
    env->sharing = sharing;
}

static uint16_t port_of(const struct sockaddr_storage *where)
{
    struct sockaddr_in start; /* Both IP families have the port at the same place. */
    memcpy(&start, where, sizeof start);
    return where->ss_family == AF_UNIX ? 0 : ntohs(start.sin_port);
}

bool uv_shared_has(const struct uv_env *env, const struct sockaddr_storage *where)
{
    return env->sharing != NULL &&
           (where->ss_family == AF_UNIX || env->sharing->is_shared(env->sharing, port_of(where)));
}

/* This waits for the dispatcher, which itself waits for nobody. */
int uv_shared_open(const struct uv_env *env,
                   const struct sockaddr_storage *where,
                   uint32_t file_mode)
{
    struct request request = {.where = *where,
                              .file_mode = file_mode,
                              .index = env->sharing->index};
    int feed[2];
    int answer = EPIPE;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, feed) != 0) {
        return -1;
    }
    struct iovec data = {&request, sizeof request};
    if (!send_descriptor(env->sharing->requests, feed[1], data, 0)) {
        answer = errno;
    }
    drop(&feed[1]);
    while (read(feed[0], &answer, sizeof answer) < 0 && errno == EINTR) {
    }
    if (answer != 0) {
        drop(&feed[0]);
        errno = answer;
    }
    return feed[0];
}

int uv_shared_accept(int feed, struct sockaddr_storage *out_peer)
{
    return receive_descriptor(feed, (struct iovec){out_peer, sizeof *out_peer});
}

/* ---- the dispatcher -------------------------------------------------------------------------- */

struct uv_dispatcher *uv_dispatcher_create(unsigned (*rank)(void *owner,
                                                            uint32_t index,
                                                            uint16_t port),
                                           void *owner)
{
    struct uv_dispatcher *d = mem_alloc_zero(sizeof *d);
    d->rank = rank;
    d->owner = owner;
    (void)uv_raise_file_limit(); /* It also bounds the descriptors that are on their way. */
    int failed = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, d->requests);
    ensure(failed == 0);
    return d;
}

static void close_port(struct uv_dispatcher *d, struct port *p)
{
    drop(&p->fd);
    drop(&p->held);
    for (uint32_t i = 0; i < LIMIT_SIBLINGS; i++) {
        drop(&p->feeds[i]);
    }
    *p = d->ports[--d->port_count];
}

int uv_dispatcher_leave(struct uv_dispatcher *d)
{
    int requests = d->requests[1];
    while (d->port_count > 0) {
        close_port(d, &d->ports[0]);
    }
    drop(&d->requests[0]);
    mem_free(d);
    return requests;
}

/* Returns NULL with errno set if nobody can listen there. */
static struct port *open_port(struct uv_dispatcher *d, const struct request *request)
{
    const struct sockaddr_storage *where = &request->where;
    struct port port = {.number = port_of(where), .held = -1};
    uv_address_format(where, port.address, sizeof port.address);
    for (uint32_t k = 0; k < d->port_count; k++) {
        if (strcmp(d->ports[k].address, port.address) == 0) {
            return &d->ports[k];
        }
    }
    errno = EMFILE;
    port.fd = d->port_count < PORTS_MAX ? uv_net_open_listener(where, request->file_mode) : -1;
    if (port.fd < 0) {
        return NULL;
    }
    for (uint32_t i = 0; i < LIMIT_SIBLINGS; i++) {
        port.feeds[i] = -1;
    }
    d->ports[d->port_count] = port;
    return &d->ports[d->port_count++];
}

static void answer_request(struct uv_dispatcher *d)
{
    struct request request = {0};
    int feed = receive_descriptor(d->requests[0], (struct iovec){&request, sizeof request});
    if (feed < 0) {
        return;
    }
    struct port *p = open_port(d, &request);
    int answer = p == NULL ? errno : EADDRINUSE;
    if (p != NULL && p->feeds[request.index] < 0) {
        p->feeds[request.index] = feed;
        answer = 0;
    }
    (void)send(feed, &answer, sizeof answer, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (answer != 0) {
        drop(&feed);
    }
}

/* If the feeds of the best children are full, the connection rather waits than go to a worse. */
static bool pass_on(const struct uv_dispatcher *d, struct port *p)
{
    unsigned ranks[LIMIT_SIBLINGS];
    unsigned best = 0;
    for (uint32_t i = 0; i < LIMIT_SIBLINGS; i++) {
        ranks[i] = p->feeds[i] >= 0 ? d->rank(d->owner, i, p->number) : 0;
        best = MAX(best, ranks[i]);
    }
    struct iovec peer = {&p->held_peer, sizeof p->held_peer};
    for (uint32_t k = 0; k < LIMIT_SIBLINGS && best > 0; k++) {
        uint32_t i = (p->next + k) % LIMIT_SIBLINGS;
        if (ranks[i] == best && send_descriptor(p->feeds[i], p->held, peer, MSG_DONTWAIT)) {
            p->next = i + 1;
            drop(&p->held);
            return true;
        }
    }
    return false;
}

/* Returns false if the port is stuck. */
static bool dispatch(const struct uv_dispatcher *d, struct port *p)
{
    for (uint32_t i = 0; i < BATCH; i++) {
        if (p->held < 0) {
            p->held = uv_net_accept(p->fd, &p->held_peer);
        }
        if (p->held < 0) {
            return errno == EAGAIN;
        }
        if (!pass_on(d, p)) {
            return false;
        }
    }
    return true;
}

static bool has_feed(const struct port *p)
{
    for (uint32_t i = 0; i < LIMIT_SIBLINGS; i++) {
        if (p->feeds[i] >= 0) {
            return true;
        }
    }
    return false;
}

/*
 * Requests are polled before the feeds and answered after them. So a child that has closed a feed
 * and asks again never finds the old one in its way.
 */
void uv_dispatcher_run(struct uv_dispatcher *d, int wake_fd, unsigned timeout_ms)
{
    struct pollfd *at = d->polled;
    *at++ = (struct pollfd){.fd = d->requests[0], .events = POLLIN};
    *at++ = (struct pollfd){.fd = wake_fd, .events = POLLIN};
    const struct pollfd *result = at;
    for (const struct port *p = d->ports; p < d->ports + d->port_count; p++) {
        for (uint32_t i = 0; i < LIMIT_SIBLINGS; i++) {
            if (p->feeds[i] >= 0) {
                *at++ = (struct pollfd){.fd = p->feeds[i]};
            }
        }
        *at++ = (struct pollfd){.fd = p->is_stuck ? -1 : p->fd, .events = POLLIN};
        if (p->is_stuck) {
            timeout_ms = MIN(timeout_ms, RETRY_MS);
        }
    }
    (void)poll(d->polled, (nfds_t)(at - d->polled), (int)timeout_ms);
    for (struct port *p = d->ports; p < d->ports + d->port_count; p++) {
        for (uint32_t i = 0; i < LIMIT_SIBLINGS; i++) {
            if (p->feeds[i] >= 0 && (result++)->revents != 0) {
                drop(&p->feeds[i]);
            }
        }
        if ((result++)->revents != 0 || p->is_stuck) {
            p->is_stuck = !dispatch(d, p);
        }
    }
    for (uint32_t k = d->port_count; k > 0; k--) {
        if (!has_feed(&d->ports[k - 1])) {
            uv_unix_remove(d->ports[k - 1].fd);
            close_port(d, &d->ports[k - 1]);
        }
    }
    if (d->polled[0].revents != 0) {
        answer_request(d);
    }
}
