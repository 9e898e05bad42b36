/* This file acts on all connections of a node: CLIENT LIST, KILL and PAUSE. */
#include "base/assert.h"
#include "base/units.h"
#include "command/admin/admin.h"
#include "gateway/session/internal.h"

const struct settings *server_settings(const struct server *s)
{
    static const struct settings defaults = SETTINGS_DEFAULT;
    return s->facts.admin != NULL ? s->facts.admin->settings : &defaults;
}

/* ---- CLIENT LIST, KILL and UNBLOCK ----------------------------------------------------------- */

struct session *server_find_session(const struct server *s, uint64_t id)
{
    struct session *session = omap_get_pointer(&s->by_id, id_key(&(struct id_key){0}, id));
    return session != NULL && !session->is_closing ? session : NULL;
}

static void each_client(void *owner,
                        uint64_t first_id,
                        bool (*fn)(void *ctx, struct client *client),
                        void *ctx)
{
    struct server *s = owner;
    uint64_t now_us = env_now_us(s->env);
    const struct omap_node *at = NULL;
    struct omap_item item;
    bool has_item = omap_seek_at(&s->by_id, id_key(&(struct id_key){0}, first_id), &at, &item);
    /* closed() is called later, so no connection is freed during this loop. */
    for (; has_item; has_item = omap_next(&s->by_id, &at, &item)) {
        struct session *session = omap_pointer_of(&item);
        if (!session->is_closing) {
            session_measure(session, now_us);
            if (!fn(ctx, &session->client)) {
                break;
            }
        }
    }
}

static void kill_client(void *owner, struct client *client)
{
    struct server *s = owner;
    struct session *session = container_of(client, struct session, client);
    reached("server: connection killed");
    env_log(s->env, ENV_LEVEL_DEBUG, "client killed client=%s", client->peer);
    session_close(session);
}

static bool unblock_client(void *owner, struct client *client, const char *error)
{
    struct session *session = container_of(client, struct session, client);
    bool is_blocked = session_is_blocked(session);
    (void)owner;
    if (is_blocked) {
        session_interrupt(session, error);
    }
    return is_blocked;
}

/* ---- CLIENT PAUSE ---------------------------------------------------------------------------- */

static void pause_clients(void *owner, uint64_t timeout_ms, bool is_all)
{
    struct server *s = owner;
    uint64_t now_us = env_now_us(s->env);
    uint64_t pause_ms = MIN(timeout_ms, LIMIT_PAUSE_MS);
    uint64_t until_us = now_us + pause_ms * MS_US;
    reached("server: clients paused");
    s->is_pausing_all = is_all || (s->is_pausing && s->is_pausing_all);
    s->pause_until_us =
        s->is_pausing && s->pause_until_us > until_us ? s->pause_until_us : until_us;
    s->is_pausing = true;
    env_timer_start(s->env, &s->pause_timer, (s->pause_until_us - now_us + MS_US - 1) / MS_US);
}

static void unpause_clients(void *owner)
{
    struct server *s = owner;
    s->is_pausing = false;
    env_timer_stop(s->env, &s->pause_timer);
    list_each(link, &s->sessions) {
        session_wait_resume(session_of(link), AWAIT_PAUSE);
    }
}

static void pause_due(struct env_timer *timer)
{
    struct server *s = container_of(timer, struct server, pause_timer);
    unpause_clients(s);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void server_clients_init(struct server *s)
{
    s->pause_timer.cb = pause_due;
    slowlog_init(&s->slowlog);
    command_stats_init(&s->command_stats);
    s->clients = (struct command_clients){
        .each = each_client,
        .kill = kill_client,
        .unblock = unblock_client,
        .pause = pause_clients,
        .unpause = unpause_clients,
        .slowlog = &s->slowlog,
        .latency = &s->latency,
        .stats = &s->command_stats,
        .owner = s,
    };
    s->facts.clients = &s->clients;
}
