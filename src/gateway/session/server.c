#include "gateway/session/server.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/mem.h"
#include "command/admin/admin.h"
#include "gateway/session/internal.h"
#include "protocol/resp_writer.h"
#include "tls/tls.h"

/* Reading resumes once memory has fallen to this many eighths of the budget. */
#define RESUME_EIGHTHS 7u
/* While over the memory budget, each interval must free 1/OVER_BUDGET_PARTS of the budget. */
#define OVER_BUDGET_MS 1000u
#define OVER_BUDGET_PARTS 16u

static struct session *session_of(struct list *link)
{
    return container_of(link, struct session, link);
}

static struct session *dirty_of(struct list *link)
{
    return container_of(link, struct session, dirty_link);
}

/* ---- accepting ------------------------------------------------------------------------------- */

/* A refused connection has no struct session, so its events are ignored while it closes. */
static void ignore_read(struct env_conn *conn, struct bytes bytes)
{
    (void)conn;
    (void)bytes;
}

static void ignore_event(struct env_conn *conn)
{
    (void)conn;
}

static const struct env_conn_events refused_events = {
    .read = ignore_read,
    .ended = ignore_event,
    .drained = ignore_event,
    .closed = ignore_event,
};

static void refuse(struct server *s, struct env_conn *conn)
{
    reached("server: connection refused");
    conn->events = &refused_events;
    conn->owner = s;
    s->stats->connections_rejected++;
    if (!s->is_stopping) {
        (void)env_conn_write(conn, bytes_of_text("-ERR max number of clients reached\r\n"));
    }
    env_conn_close(conn);
}

static void on_accepted(struct env_listener *listener, struct env_conn *conn, const char *peer)
{
    struct server *s = listener->owner;
    uint64_t max = server_settings(s)->max_clients;
    max = max < LIMIT_CONNECTIONS ? max : LIMIT_CONNECTIONS;
    if (s->session_count >= max || s->is_stopping) {
        refuse(s, conn);
        return;
    }
    s->stats->connections_received++;
    if (server_settings(s)->keepalive_s != LIMIT_SILENCE_S) {
        env_conn_keep_alive(conn, (uint32_t)server_settings(s)->keepalive_s);
    }
    session_accept(s, conn, peer, container_of(listener, struct server_listener, port)->address);
}

/* This timer exists only to cause another turn. */
static void again_due(struct env_timer *timer)
{
    (void)timer;
}

static void over_budget_due(struct env_timer *timer);

static void stop_input(struct server *s)
{
    s->is_in_grace = false;
    s->is_stopping = true;
    server_clients_stop(s);
    env_timer_start(s->env, &s->stop_timer, SERVER_STOP_LIMIT_MS);
}

static void stop_due(struct env_timer *timer)
{
    struct server *s = container_of(timer, struct server, stop_timer);
    if (s->is_in_grace) {
        stop_input(s);
    } else {
        s->is_out_of_time = true;
    }
}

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
        .options = *options,
        .facts = *facts,
    };
    if (s->options.buffer_memory == 0 || s->options.buffer_memory > LIMIT_BUFFER_MEMORY_BYTES) {
        s->options.buffer_memory = LIMIT_BUFFER_MEMORY_BYTES;
    }
    list_init(&s->sessions);
    list_init(&s->dirty);
    list_init(&s->unflushed);
    list_init(&s->deferred);
    list_init(&s->ticketed);
    omap_init(&s->claimants);
    list_init(&s->free_requests);
    hot_keys_init(&s->hot_keys, 0, env_now_us(env) / 1000);
    server_monitors_init(s);
    server_acl_init(s);
    server_clients_init(s);
    server_read_ahead_init(s);
    s->again.cb = again_due;
    s->over_budget_timer.cb = over_budget_due;
    s->stop_timer.cb = stop_due;
}

static enum status listen_at(struct server *s,
                             const char *address,
                             struct server_listener *listener,
                             struct error *error)
{
    *listener = (struct server_listener){
        .port = {.accepted = on_accepted, .owner = s},
        .address = address,
    };
    return env_listen(s->env, address, &listener->port, error);
}

static enum status listen_plain(struct server *s, struct error *error)
{
    enum status status = listen_at(s, s->options.listen, &s->listeners[0], error);
    const char *const *also = s->options.listen_also;
    for (size_t i = 1; status == STATUS_OK && also != NULL && *also != NULL; i++, also++) {
        ensure(i < LIMIT_LISTEN_ADDRESSES);
        status = listen_at(s, *also, &s->listeners[i], error);
        if (status == STATUS_OK) {
            env_log(s->env, ENV_LEVEL_INFO, "listening also at=%s", *also);
        }
    }
    return status;
}

static enum status listen_tls(struct server *s, struct error *error)
{
    struct bytes answer = bytes_of_text("-ERR this port requires TLS\r\n");
    const char *const *addresses = s->options.listen_tls;
    enum status status = STATUS_OK;
    if (addresses != NULL) {
        tls_set_peer_address(s->options.tls, s->options.peer_address);
    }
    for (size_t i = 0; status == STATUS_OK && addresses != NULL && addresses[i] != NULL; i++) {
        ensure(i < LIMIT_LISTEN_ADDRESSES);
        struct server_listener *l = &s->tls_listeners[i];
        *l = (struct server_listener){.port = {.accepted = on_accepted, .owner = s},
                                      .address = addresses[i]};
        status = tls_listen(s->options.tls, TLS_PORT_CLIENTS, l->address, &l->port, answer, error);
        if (status == STATUS_OK) {
            env_log(s->env, ENV_LEVEL_INFO, "listening with TLS at=%s", l->address);
        }
    }
    return status;
}

enum status server_start(struct server *s, struct error *error)
{
    s->started_us = env_now_us(s->env);
    enum status status = s->options.is_plain_closed ? STATUS_OK : listen_plain(s, error);
    return status == STATUS_OK ? listen_tls(s, error) : status;
}

void server_answer_tls_change(struct server *s, uint64_t client_id, const struct error *error)
{
    list_each(link, &s->sessions) {
        struct session *session = session_of(link);
        if (session->client.id != client_id || session->wait.cause != AWAIT_SLEEP) {
            continue;
        }
        struct buf *reply = &session->wait.request->reply;
        buf_clear(reply, REPLY_BYTES_KEPT);
        if (error == NULL) {
            resp_write_simple(reply, "OK");
        } else {
            resp_write_errorf(reply, "ERR CONFIG SET failed - %s", error->text);
        }
        session_wake(session);
        return;
    }
}

/* A worker that has just popped a job records it with further commands, or else loses it. */
void server_stop(struct server *s)
{
    uint64_t since_us = env_now_us(s->env) - s->popped_us;
    s->is_in_grace = s->popped_us != 0 && since_us < (uint64_t)SERVER_GRACE_MS * 1000;
    list_each(link, &s->sessions) {
        s->is_in_grace = s->is_in_grace || session_is_popping(session_of(link));
        session_stop_pop(session_of(link));
    }
    if (s->is_in_grace) {
        reached("server: a stop leaves workers time for what they have popped");
        env_timer_start(s->env, &s->stop_timer, SERVER_GRACE_MS);
    } else {
        stop_input(s);
    }
}

bool server_is_stopped(const struct server *s)
{
    if (s->is_in_grace) {
        return false;
    }
    if (s->is_out_of_time) {
        return true;
    }
    list_each(link, &s->sessions) {
        if (!session_is_answered(session_of(link))) {
            return false;
        }
    }
    return true;
}

void server_close_all(struct server *s)
{
    /* closed() is called later, so no connection is freed during this loop. */
    list_each(link, &s->sessions) {
        session_abandon(session_of(link));
    }
    hasher_stop(&s->acl.hasher);
}

bool server_is_closed(const struct server *s)
{
    list_each(link, &s->sessions) {
        if (session_of(link)->conn != NULL) {
            return false;
        }
    }
    return !s->acl.hasher.is_busy;
}

void server_deinit(struct server *s)
{
    while (!list_is_empty(&s->sessions)) {
        session_destroy(session_of(s->sessions.next));
    }
    omap_deinit(&s->claimants);
    struct list *link = NULL;
    while ((link = list_take_first(&s->free_requests)) != NULL) {
        session_request_destroy(session_request_of(link));
    }
    buf_deinit(&s->monitor_line);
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

/* Pauses or resumes every connection, and schedules those that have work left. */
static void pause_or_resume_all(struct server *s)
{
    list_each(link, &s->sessions) {
        struct session *session = session_of(link);
        if (s->is_over_budget) {
            session_trim(session);
        }
        session_pause_or_resume(session);
        session_mind_stream(session);
        if (session_has_work(session) && list_is_empty(&session->dirty_link)) {
            list_append(&s->dirty, &session->dirty_link);
            env_timer_start(s->env, &s->again, 0);
        }
    }
}

static bool is_open(const struct session *session)
{
    return session->conn != NULL && !session->is_closing;
}

typedef bool (*session_is_fn)(const struct session *session);

static bool is_any(const struct session *session)
{
    (void)session;
    return true;
}

/* A connection with CLIENT NO-EVICT is evicted only after the others. */
static bool is_unprotected(const struct session *session)
{
    return !session->client.is_protected;
}

/* A client that keeps writing without reading will not free its memory, so waiting is pointless. */
static bool is_stuck(const struct session *session)
{
    return session->is_stuck && session_has_unrun_input(session) && is_unprotected(session);
}

static struct session *find_largest(struct server *s, session_is_fn may_go)
{
    struct session *largest = NULL;
    list_each(link, &s->sessions) {
        struct session *session = session_of(link);
        if (is_open(session) && may_go(session) &&
            (largest == NULL || session->memory > largest->memory)) {
            largest = session;
        }
    }
    return largest;
}

static void log_exhausted(struct server *s, const struct session *session)
{
    env_log(s->env,
            ENV_LEVEL_WARNING,
            "buffer memory exhausted client=%s bytes=%" PRIu64 " sessions=%" PRIu64
            " router=%" PRIu64 " groups=%" PRIu64,
            session->client.peer,
            session->memory,
            s->memory,
            router_memory(s->router),
            s->memory_below);
}

/* Returns the memory in use, less that of connections that are about to close. */
static uint64_t staying_memory(const struct server *s)
{
    uint64_t held = server_memory(s);
    list_each(link, &s->sessions) {
        const struct session *session = session_of(link);
        held -= session->is_gone ? session->memory : 0;
    }
    return held;
}

/*
 * Returns the memory use at which eviction can stop: either reading can resume, or connections
 * together use little and the rest belongs to the router and groups, which eviction does not free.
 */
static uint64_t enough_memory(const struct server *s)
{
    uint64_t resumes = s->options.buffer_memory / 8 * RESUME_EIGHTHS;
    uint64_t others = server_memory(s) - s->memory + s->options.buffer_memory / OVER_BUDGET_PARTS;
    return resumes > others ? resumes : others;
}

/* Evicts `largest` and, while more memory is needed, connections that use at least half as much. */
static void evict(struct server *s, struct session *largest, session_is_fn may_go)
{
    uint64_t wanted = enough_memory(s);
    uint64_t half = largest->memory / 2;
    log_exhausted(s, largest);
    session_evict(largest);
    uint64_t staying = staying_memory(s);
    list_each(link, &s->sessions) {
        struct session *session = session_of(link);
        if (staying <= wanted || half == 0) {
            break;
        }
        if (!session->is_gone && session->memory >= half && may_go(session)) {
            staying -= session->memory;
            session_evict(session);
        }
    }
}

/*
 * Evicts stuck clients before others are affected. Returns false if they use too little to matter.
 */
static bool evict_stuck(struct server *s)
{
    uint64_t held = 0;
    list_each(link, &s->sessions) {
        const struct session *session = session_of(link);
        held += !session->is_gone && is_stuck(session) ? session->memory : 0;
    }
    if (held == 0 || held < s->options.buffer_memory / OVER_BUDGET_PARTS) {
        return false;
    }
    reached("server: stuck connection evicted");
    evict(s, find_largest(s, is_stuck), is_stuck);
    return true;
}

/*
 * Returns the memory that stays in use whoever is evicted. Commands in the router and in
 * transactions may go with their connection, unless that is closed already.
 */
static uint64_t unevictable_memory(const struct server *s)
{
    list_each(link, &s->sessions) {
        const struct session *session = session_of(link);
        if (is_open(session) && session->request_count > 0) {
            return s->memory_below;
        }
    }
    return server_memory(s) - s->memory;
}

/* Evicting every client would free little and would not let reading resume (SERVER-6). */
static bool is_eviction_futile(const struct server *s)
{
    uint64_t stays = unevictable_memory(s);
    return stays > s->options.buffer_memory / 8 * RESUME_EIGHTHS &&
           server_memory(s) - stays < s->options.buffer_memory / OVER_BUDGET_PARTS;
}

static void evict_largest(struct server *s)
{
    session_is_fn may_go = is_unprotected;
    struct session *largest = find_largest(s, may_go);
    if (largest == NULL || largest->memory < s->options.buffer_memory / OVER_BUDGET_PARTS) {
        may_go = is_any;
        largest = find_largest(s, may_go);
    }
    if (largest != NULL) {
        reached("server: largest connection closed");
        evict(s, largest, largest->client.is_protected ? is_any : is_unprotected);
    }
}

/*
 * The node is still over its memory budget, because of incomplete commands and unread replies.
 * Unless enough memory was freed since the last check, the largest connection is evicted; otherwise
 * no command might ever start again.
 */
static void over_budget_due(struct env_timer *timer)
{
    struct server *s = container_of(timer, struct server, over_budget_timer);
    if (!s->is_over_budget) {
        return;
    }
    uint64_t held = server_memory(s);
    bool is_stalled = held + s->options.buffer_memory / OVER_BUDGET_PARTS > s->memory_before;
    if (is_stalled && !is_eviction_futile(s)) {
        evict_largest(s);
    }
    s->memory_before = held;
    env_timer_start(s->env, timer, OVER_BUDGET_MS);
}

static void mind_memory(struct server *s)
{
    while (server_memory(s) > s->options.buffer_memory && evict_stuck(s)) {
    }
    uint64_t held = server_memory(s);
    bool was_over_budget = s->is_over_budget;
    bool was_above_max = s->is_above_max;
    s->is_above_max = held > server_memory_max(s);
    if (held > s->options.buffer_memory) {
        s->is_over_budget = true;
    } else if (held <= s->options.buffer_memory / 8 * RESUME_EIGHTHS) {
        s->is_over_budget = false;
    }
    if (s->is_over_budget != was_over_budget || s->is_above_max != was_above_max) {
        pause_or_resume_all(s);
    }
    if (s->is_over_budget && !was_over_budget) {
        reached("server: buffer memory exhausted");
        s->memory_before = held;
        env_timer_start(s->env, &s->over_budget_timer, OVER_BUDGET_MS);
    }
}

/* ---- turns ----------------------------------------------------------------------------------- */

static void resume(struct session *session)
{
    session_mark_dirty(session); /* server_flush must visit it too */
    if (is_open(session)) {
        session_take_input(session);
    }
}

/*
 * New input has had the first claim on the steps, so that a client with few commands does not wait
 * behind all bursts. It cannot starve those, because the turn of the timer `again` reads nothing.
 */
static void resume_deferred(struct server *s)
{
    struct list turn;
    struct list passed;
    struct list *link = NULL;
    list_init(&passed);
    list_init(&turn);
    list_move_all(&turn, &s->deferred);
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

void server_resume(struct server *s)
{
    struct list turn;
    server_mind_links(s);
    server_mind_backlog(s);
    resume_deferred(s);
    list_init(&turn);
    list_move_all(&turn, &s->dirty);
    struct list *link = NULL;
    while ((link = list_take_first(&turn)) != NULL) {
        resume(dirty_of(link));
    }
}

void server_flush(struct server *s)
{
    struct list flushed;
    list_init(&flushed);
    list_move_all(&s->unflushed, &s->dirty);
    struct list *link = NULL;
    unsigned writes = 0;
    while (writes < SERVER_TURN_WRITES && (link = list_take_first(&s->unflushed)) != NULL) {
        struct session *session = dirty_of(link);
        list_append(&flushed, link); /* link first, since flushing may mark it dirty */
        bool may_close = session->has_ended || session->client.must_close;
        writes += session->output.size > 0 || may_close ? 1 : 0;
        session_flush(session);
    }
    if (!list_is_empty(&s->unflushed) || !list_is_empty(&s->deferred)) {
        env_timer_start(s->env, &s->again, 0);
    }
    s->steps = 0;
    mind_memory(s);
    server_mind_idle(s);
    /* The users may have become current since server_resume. */
    if (s->awaits_users && acl_is_current(&s->acl, env_now_us(s->env))) {
        env_timer_start(s->env, &s->again, 0);
    }
    /* Which connections may continue is known only after memory has been checked. */
    while ((link = list_take_first(&flushed)) != NULL) {
        struct session *session = dirty_of(link);
        session_pause_or_resume(session);
        if (session_has_work(session)) {
            list_append(&s->dirty, link);
            env_timer_start(s->env, &s->again, 0);
        }
    }
}
