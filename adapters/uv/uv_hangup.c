/*
 * Detects broken connections. libuv reports an error only on a socket that is being read or
 * written, so sockets are also added to a separate epoll set that reports nothing but errors and
 * hang-ups. The loop polls that set.
 */
#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/assert.h"
#include "uv_internal.h"

/* One wake-up reports at most this many hang-ups; the rest follow at the next. */
#define HANGUPS_BATCH 64

static void on_hangups(uv_poll_t *poll, int status, int events)
{
    struct uv_env *env = poll->data;
    struct epoll_event broken[HANGUPS_BATCH];
    (void)status;
    (void)events;
    int count = epoll_wait(env->hangup_fd, broken, HANGUPS_BATCH, 0);
    for (int i = 0; i < count; i++) {
        /* A connection closed by an earlier callback is still valid: it is freed after the poll. */
        uv_net_hung_up(broken[i].data.ptr);
    }
}

void uv_hangup_init(struct uv_env *env)
{
    env->hangup_fd = epoll_create1(EPOLL_CLOEXEC);
    ensure(env->hangup_fd >= 0);
    int failed = uv_poll_init(&env->loop, &env->hangups, env->hangup_fd);
    ensure(failed == 0);
    env->hangups.data = env;
    failed = uv_poll_start(&env->hangups, UV_READABLE, on_hangups);
    ensure(failed == 0);
}

/* No event is requested, because the kernel always reports errors and hang-ups. */
void uv_hangup_watch(struct uv_env *env, int fd, struct env_conn *conn)
{
    struct epoll_event wanted = {.events = EPOLLONESHOT, .data.ptr = conn};
    if (epoll_ctl(env->hangup_fd, EPOLL_CTL_ADD, fd, &wanted) != 0) {
        env_log(&env->port,
                ENV_LEVEL_WARNING,
                "hangup_not_watched error=%s",
                uv_errno_text(errno)); /* the next read will still detect a break */
    }
}

static void on_closed(uv_handle_t *handle)
{
    struct uv_env *env = handle->data;
    (void)close(env->hangup_fd);
}

void uv_hangup_close(struct uv_env *env)
{
    uv_close((uv_handle_t *)&env->hangups, on_closed);
}
