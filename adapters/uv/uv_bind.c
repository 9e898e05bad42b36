/* Finds what to bind for "host:port". A name is tried until it stands for this machine (UV-18). */
#include <errno.h>

#include "base/assert.h"
#include "base/mem.h"
#include "uv_internal.h"

#define RETRY_MS 500u

/* This is a listener whose name is not bound yet. */
struct binding {
    struct list link;
    struct uv_env *env;
    struct env_listener *listener;
    struct uv_address address;
    struct uv_lookup_waiter waiter;
    struct env_timer timer;
    struct error logged;
};

static void destroy(struct binding *b)
{
    list_remove(&b->link);
    list_remove(&b->waiter.link);
    env_timer_stop(&b->env->port, &b->timer);
    mem_free(b);
}

static void retry(struct binding *b, const char *why)
{
    if (strcmp(why, b->logged.text) != 0) {
        (void)error_set(&b->logged, STATUS_IO, "%s", why);
        env_log(&b->env->port,
                ENV_LEVEL_WARNING,
                "not_listening address=%s:%u reason=%s; still trying",
                b->address.host,
                b->address.port,
                why);
    }
    env_timer_start(&b->env->port, &b->timer, RETRY_MS);
}

static void on_found(struct uv_lookup_waiter *waiter, const struct uv_found *found)
{
    struct binding *b = container_of(waiter, struct binding, waiter);
    const char *why =
        found->count > 0 ? "the name stands for no address of this machine" : found->failure;
    bool is_bound = false;
    for (unsigned i = 0; i < found->count; i++) {
        char text[UV_NUMERIC_BYTES];
        uv_address_format(&found->at[i], text, sizeof text);
        /* Some resolvers answer a blocked name with the wildcard, which would open all networks. */
        int error = uv_address_is_any(text) ? EADDRNOTAVAIL
                                            : uv_net_listen_at(b->env, &found->at[i], b->listener);
        if (error == 0) {
            is_bound = true;
            env_log(&b->env->port,
                    ENV_LEVEL_INFO,
                    "listening name=%s at=%s",
                    b->address.host,
                    text);
        } else if (error != EADDRNOTAVAIL && error != EAFNOSUPPORT) {
            why = uv_errno_text(error);
        }
    }
    if (is_bound) {
        destroy(b);
    } else {
        retry(b, why);
    }
}

static void look_up(struct env_timer *timer)
{
    struct binding *b = container_of(timer, struct binding, timer);
    const char *why = uv_lookup_start(b->env, &b->address, &b->waiter);
    if (why != NULL) {
        retry(b, why);
    }
}

static void bind_later(struct uv_env *env,
                       const struct uv_address *address,
                       struct env_listener *listener)
{
    struct binding *b = mem_alloc(sizeof *b);
    *b = (struct binding){
        .env = env,
        .listener = listener,
        .address = *address,
        .waiter.done = on_found,
        .timer.cb = look_up,
    };
    list_init(&b->waiter.link);
    list_append(&env->bindings, &b->link);
    env_timer_start(&env->port, &b->timer, 0);
}

enum status uv_bind_listen(struct env *env,
                           const char *address,
                           struct env_listener *listener,
                           struct error *error)
{
    ensure(listener->accepted != NULL);
    struct uv_address parts;
    struct sockaddr_storage where;
    const char *complaint = listener->is_unix ? NULL : uv_address_split(address, &parts);
    if (listener->is_unix) {
        complaint = uv_unix_parse(address, &where) ? NULL : uv_errno_text(ENAMETOOLONG);
    } else if (complaint == NULL && uv_address_is_name(&parts)) {
        bind_later(uv_env_of(env), &parts, listener);
        return STATUS_OK;
    } else if (complaint == NULL) {
        complaint = uv_address_parse(&parts, &where);
    }
    if (complaint != NULL) {
        return error_set(error, STATUS_INVALID, "listen %s: %s", address, complaint);
    }
    int failed = uv_net_listen_at(uv_env_of(env), &where, listener);
    if (failed != 0) {
        enum status code = failed == EADDRINUSE ? STATUS_BUSY : STATUS_IO;
        return error_set(error, code, "listen %s: %s", address, uv_errno_text(failed));
    }
    return STATUS_OK;
}

void uv_bind_close(struct uv_env *env)
{
    while (!list_is_empty(&env->bindings)) {
        destroy(container_of(list_take_first(&env->bindings), struct binding, link));
    }
}
