#include "gateway/session/server.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/monitor_text.h"
#include "gateway/session/failures.h"
#include "gateway/session/internal.h"

/* ---- lifecycle ------------------------------------------------------------------------------- */

void server_init(struct server *s,
                 struct env *env,
                 struct router *router,
                 struct stats *stats,
                 const struct server_options *options,
                 const struct command_server *facts)
{
    *s = (struct server){
        .env = env,
        .router = router,
        .stats = stats,
        .failures = mem_alloc_zero(sizeof(struct failures)),
        .options = *options,
        .facts = *facts,
    };
    if (s->options.buffer_memory == 0 || s->options.buffer_memory > LIMIT_BUFFER_MEMORY_BYTES) {
        s->options.buffer_memory = LIMIT_BUFFER_MEMORY_BYTES;
    }
    list_init(&s->sessions);
    list_init(&s->active);
    list_init(&s->inquiries);
    list_init(&s->dirty);
    list_init(&s->deferred);
    list_init(&s->ticketed);
    list_init(&s->free_requests);
    hot_keys_init(&s->hot_keys, 0, env_now_us(env) / 1000);
    prng_init(&s->traffic_prng, 0);
    list_init(&s->monitors);
    buf_init(&s->monitor_line, MONITOR_CALL_BYTES_MAX + KIB); /* with the time */
    server_acl_init(s);
    server_clients_init(s);
    s->started_us = env_now_us(env);
    server_remote_init(s);
}

void server_answer_tls_change(struct server *s, uint64_t client_id, const struct error *error)
{
    if (server_end_relayed_tls_change(s, error)) {
        return;
    }
    struct session *session = server_find_session(s, client_id);
    if (session != NULL && session->wait.cause == AWAIT_SLEEP) {
        struct buf *reply = &session->wait.request->reply;
        buf_clear(reply, REPLY_BYTES_KEPT);
        if (error == NULL) {
            resp_write_simple(reply, "OK");
        } else {
            resp_write_errorf(reply, "ERR CONFIG SET failed - %s", error->text);
        }
        session_wake(session);
    }
}

/* A worker that has just popped a job records it with further commands, or else loses it. */
bool server_begin_stop(struct server *s)
{
    uint64_t since_us = env_now_us(s->env) - s->popped_us;
    s->is_in_grace = s->popped_us != 0 && since_us < (uint64_t)SERVER_GRACE_MS * 1000;
    list_each(link, &s->sessions) {
        s->is_in_grace = s->is_in_grace || session_is_popping(session_of(link));
        session_stop_pop(session_of(link));
    }
    if (s->is_in_grace) {
        reached("server: a stop leaves workers time for what they have popped");
    }
    s->is_in_grace = s->is_in_grace || s->sends_clients_away;
    return s->is_in_grace;
}

void server_stop(struct server *s)
{
    s->is_in_grace = false;
    s->is_stopping = true;
    env_timer_stop(s->env, &s->pause_timer);
    list_each(link, &s->sessions) {
        struct session *session = session_of(link);
        session_end_blocked(session, true);
        session_wake(session);
        session_mark_dirty(session); /* It is closed as soon as it is answered. */
    }
    list_each(link, &s->inquiries) {
        session_close(session_of(link));
    }
}

void server_deinit(struct server *s)
{
    while (!list_is_empty(&s->sessions)) {
        s->front->destroy(session_of(s->sessions.next));
    }
    list_drain(link, &s->inquiries) {
        session_of(link)->front->destroy(session_of(link));
    }
    /* A routine whose wait is cut short may still read the users on its way out. */
    routines_unwind(s->options.routines);
    omap_deinit(&s->by_id);
    server_remote_deinit(s);
    list_drain(link, &s->free_requests) {
        session_request_destroy(session_request_of(link));
    }
    buf_deinit(&s->monitor_line);
    mem_free(s->failures);
    acl_deinit(&s->acl);
    slowlog_deinit(&s->slowlog);
    command_stats_deinit(&s->command_stats);
}

/* ---- memory ---------------------------------------------------------------------------------- */

uint64_t server_memory(const struct server *s)
{
    return s->memory + s->memory_below + router_memory(s->router) + txn_memory(s->options.txn);
}

void server_set_memory_below(struct server *s, uint64_t bytes)
{
    s->memory_below = bytes;
}

uint64_t server_memory_max(const struct server *s)
{
    return 2 * s->options.buffer_memory;
}

/* ---- turns ----------------------------------------------------------------------------------- */

/*
 * New input has had the first claim on the steps, so that a client with few commands does not wait
 * behind all bursts. It cannot starve those, because a turn that the front forces reads nothing.
 */
static void resume_deferred(struct server *s, void (*resume)(struct session *session))
{
    struct list turn;
    struct list passed;
    struct list *link = NULL;
    list_init(&passed);
    list_take_all(&turn, &s->deferred);
    while (s->steps < SERVER_TURN_STEPS && (link = list_take_first(&turn)) != NULL) {
        struct session *session = session_of_queue(link);
        if (tracker_must_wait(session->client.tracker)) {
            list_append(&passed, link);
        } else {
            session_wait_end(session, AWAIT_TURN);
            resume(session);
        }
    }
    /* Those that have run and are deferred again go to the back. */
    list_move_all(&passed, &turn);
    list_move_all(&passed, &s->deferred);
    list_move_all(&s->deferred, &passed);
}

void server_resume(struct server *s, void (*resume)(struct session *session))
{
    struct list turn;
    server_resume_ready(s);
    server_resume_publishers(s);
    resume_deferred(s, resume);
    list_take_all(&turn, &s->dirty);
    list_drain(link, &turn) {
        resume(container_of(link, struct session, dirty_link));
    }
}
