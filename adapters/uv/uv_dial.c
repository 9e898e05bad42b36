/* Turns "host:port" into a connected socket: looks the host up, and tries its addresses in turn. */
#include <errno.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"
#include "uv_internal.h"

/* An address has so long to answer. It gets less while the name has others to try. */
#define LAST_ADDRESS_MS 3000u
#define ADDRESS_MS 750u

struct uv_dial {
    struct env_conn *conn;
    struct env_conn *shown;
    struct uv_lookup_waiter waiter;
    struct uv_found found; /* Its failure is that of the last attempt. */
    unsigned first;
    unsigned tried;
    struct env_timer timer; /* ends the look-up or the attempt */
    uv_poll_t *poll;        /* NULL between attempts */
    int fd;                 /* -1 between attempts */
};

static void on_poll_closed(uv_handle_t *handle)
{
    mem_free(handle);
}

static void end_attempt(struct uv_dial *d)
{
    d->shown->is_resolving = false;
    list_remove(&d->waiter.link);
    env_timer_stop(d->conn->env, &d->timer);
    if (d->poll != NULL) {
        uv_close((uv_handle_t *)d->poll, on_poll_closed);
        d->poll = NULL;
    }
    if (d->fd >= 0) {
        (void)close(d->fd);
        d->fd = -1;
    }
}

void uv_dial_cancel(struct uv_dial *d)
{
    end_attempt(d);
    mem_free(d);
}

static void finish(struct uv_dial *d, int fd)
{
    struct env_conn *conn = d->conn;
    d->shown->failure = fd < 0 ? d->found.failure : NULL;
    uv_dial_cancel(d);
    uv_net_dialled(conn, fd);
}

static void fail_after(struct uv_dial *d, uint64_t delay_ms, const char *why)
{
    d->found.failure = why;
    env_timer_start(d->conn->env, &d->timer, delay_ms);
}

static void go_on(struct uv_dial *d);

static void on_writable(uv_poll_t *poll, int status, int events)
{
    (void)events;
    struct uv_dial *d = poll->data;
    int fd = d->fd;
    int error = 0;
    socklen_t size = sizeof error;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) {
        error = errno;
    }
    if (error != 0 || status < 0) {
        d->found.failure = uv_errno_text(error != 0 ? error : status);
        go_on(d);
        return;
    }
    d->fd = -1;
    finish(d, fd);
}

static void attempt(struct uv_dial *d)
{
    const struct sockaddr_storage *where = &d->found.at[(d->first + d->tried++) % d->found.count];
    d->fd = socket(where->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (d->fd < 0 || (connect(d->fd, (const struct sockaddr *)where, sizeof *where) != 0 &&
                      errno != EINPROGRESS)) {
        fail_after(d, 0, uv_errno_text(errno));
        return;
    }
    d->poll = mem_alloc_zero(sizeof *d->poll);
    int failed = uv_poll_init(&uv_env_of(d->conn->env)->loop, d->poll, d->fd);
    ensure(failed == 0);
    d->poll->data = d;
    failed = uv_poll_start(d->poll, UV_WRITABLE, on_writable);
    ensure(failed == 0);
    fail_after(d,
               d->tried < d->found.count ? ADDRESS_MS : LAST_ADDRESS_MS,
               uv_errno_text(UV_ETIMEDOUT));
}

static void go_on(struct uv_dial *d)
{
    end_attempt(d);
    if (d->tried < d->found.count) {
        attempt(d);
    } else {
        finish(d, -1);
    }
}

static void on_timer(struct env_timer *timer)
{
    go_on(container_of(timer, struct uv_dial, timer));
}

/* Any address may come first, because one that answers may still be that of another node. */
static void on_found(struct uv_lookup_waiter *waiter, const struct uv_found *found)
{
    struct uv_dial *d = container_of(waiter, struct uv_dial, waiter);
    d->found = *found;
    d->first = found->count > 0 ? (unsigned)(env_random(d->conn->env) % found->count) : 0;
    go_on(d);
}

/* Returns why it cannot begin, or NULL. */
static const char *begin(struct uv_dial *d, const char *address)
{
    struct uv_address parts;
    const char *complaint = uv_address_split(address, &parts);
    if (complaint != NULL) {
        return complaint;
    }
    complaint = uv_address_parse(&parts, &d->found.at[0]);
    if (complaint == NULL) {
        d->found.count = 1;
        attempt(d);
    } else if (!parts.is_bracketed) {
        complaint = uv_lookup_start(uv_env_of(d->conn->env), &parts, &d->waiter);
        d->shown->is_resolving = complaint == NULL;
        fail_after(d, LIMIT_LOOKUP_MS, "the look-up of the name takes too long");
    }
    return complaint;
}

struct uv_dial *uv_dial_start(struct env_conn *conn,
                              struct env_conn *shown,
                              const char *address,
                              bool has_descriptor)
{
    struct uv_dial *d = mem_alloc(sizeof *d);
    *d = (struct uv_dial){.conn = conn,
                          .shown = shown,
                          .waiter.done = on_found,
                          .timer.cb = on_timer,
                          .fd = -1};
    list_init(&d->waiter.link);
    const char *complaint = has_descriptor ? begin(d, address) : uv_errno_text(UV_EMFILE);
    if (complaint != NULL) {
        fail_after(d, 0, complaint);
    }
    return d;
}
