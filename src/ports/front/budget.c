/* This file keeps the memory for clients within its budget (SERVER-6). */
#include <inttypes.h>

#include "base/assert.h"
#include "base/env/shares.h"
#include "ports/front/connection.h"

/* Reading resumes once memory has fallen to this many eighths of the budget. */
#define RESUME_EIGHTHS 7u
/* While over the memory budget, each interval must free 1/OVER_BUDGET_PARTS of the budget. */
#define OVER_BUDGET_MS 1000u
#define OVER_BUDGET_PARTS 16u

/*
 * Pauses or resumes the active connections, and schedules those that have work left. A dormant one
 * is paused after its next read, unless there is no memory even for that.
 */
static void pause_or_resume_all(struct front *f)
{
    if (f->is_above_max) {
        list_each(link, &f->server->sessions) {
            session_activate(&connection_of(link)->session);
        }
    }
    list_each(link, &f->server->active) {
        struct connection *c = connection_of_active(link);
        if (f->is_over_budget) {
            connection_trim(c);
        }
        connection_pause_or_resume(c);
        connection_update_pause(c);
        if (connection_has_work(c) && list_is_empty(&c->session.dirty_link)) {
            session_mark_dirty(&c->session);
            env_timer_start(f->env, &f->again, 0);
        }
    }
}

typedef bool (*connection_is_fn)(const struct connection *c);

static bool is_any(const struct connection *c)
{
    (void)c;
    return true;
}

/* A connection with CLIENT NO-EVICT is evicted only after the others. */
static bool is_unprotected(const struct connection *c)
{
    return !c->session.client.is_protected;
}

/*
 * A client that keeps writing without reading will not free its memory, so waiting is pointless.
 * ZooKeeper's clients need not even write: they always read, unless they hang.
 */
static bool is_stuck(const struct connection *c)
{
    return c->is_stuck && (connection_has_unrun_input(c) || c->zk != NULL) && is_unprotected(c);
}

/* Small clients with leases are spared, unless there are so many that they are the cause. */
static bool spares_holders(const struct front *f)
{
    uint64_t held = 0;
    list_each(link, &f->server->active) {
        const struct connection *c = connection_of_active(link);
        held += connection_is_small_holder(c) ? c->session.memory : 0;
    }
    return held < front_budget(f) / 2;
}

static bool is_spared(const struct connection *c, bool spares)
{
    return spares && !c->is_stuck && connection_is_small_holder(c);
}

static struct connection *find_largest(struct front *f, connection_is_fn may_go)
{
    struct connection *largest = NULL;
    bool spares = spares_holders(f);
    list_each(link, &f->server->sessions) {
        struct connection *c = connection_of(link);
        if (!c->session.is_closing && may_go(c) && !is_spared(c, spares) &&
            (largest == NULL || c->session.memory > largest->session.memory)) {
            largest = c;
        }
    }
    return largest;
}

static void log_exhausted(struct front *f, const struct connection *c)
{
    env_log(f->env,
            ENV_LEVEL_WARNING,
            "buffer memory exhausted client=%s bytes=%" PRIu64 " sessions=%" PRIu64
            " router=%" PRIu64 " groups=%" PRIu64,
            c->session.client.peer,
            c->session.memory,
            f->server->memory,
            router_memory(f->server->router),
            f->server->memory_below);
}

/* Returns the memory in use, less that of connections that are about to close. */
static uint64_t staying_memory(const struct front *f)
{
    uint64_t held = server_memory(f->server);
    list_each(link, &f->server->active) {
        const struct connection *c = connection_of_active(link);
        held -= c->session.is_gone ? c->session.memory : 0;
    }
    return held;
}

/*
 * Returns the memory use at which eviction can stop: either reading can resume, or connections
 * together use little and the rest belongs to the router and groups, which eviction does not free.
 */
static uint64_t enough_memory(const struct front *f)
{
    uint64_t resumes = front_budget(f) / 8 * RESUME_EIGHTHS;
    uint64_t others =
        server_memory(f->server) - f->server->memory + front_budget(f) / OVER_BUDGET_PARTS;
    return MAX(resumes, others);
}

/* Evicts `largest` and, while more memory is needed, connections that use at least half as much. */
static void evict(struct front *f, struct connection *largest, connection_is_fn may_go)
{
    uint64_t wanted = enough_memory(f);
    uint64_t half = largest->session.memory / 2;
    bool spares = spares_holders(f);
    log_exhausted(f, largest);
    connection_evict(largest);
    uint64_t staying = staying_memory(f);
    list_each(link, &f->server->sessions) {
        struct connection *c = connection_of(link);
        if (staying <= wanted || half == 0) {
            break;
        }
        if (!c->session.is_gone && c->session.memory >= half && may_go(c) &&
            !is_spared(c, spares)) {
            staying -= c->session.memory;
            connection_evict(c);
        }
    }
}

/*
 * Evicts stuck clients before others are affected. Returns false if they use too little to matter.
 */
static bool evict_stuck(struct front *f)
{
    uint64_t held = 0;
    list_each(link, &f->server->active) {
        const struct connection *c = connection_of_active(link);
        held += !c->session.is_gone && is_stuck(c) ? c->session.memory : 0;
    }
    if (held == 0 || held < front_budget(f) / OVER_BUDGET_PARTS) {
        return false;
    }
    reached("server: stuck connection evicted");
    evict(f, find_largest(f, is_stuck), is_stuck);
    return true;
}

/*
 * Returns the memory that stays in use whoever is evicted. Commands in the router and in
 * transactions may go with their connection, unless that is closed already.
 */
static uint64_t unevictable_memory(const struct front *f)
{
    list_each(link, &f->server->sessions) {
        const struct connection *c = connection_of(link);
        if (!c->session.is_closing && c->session.request_count > 0) {
            return f->server->memory_below;
        }
    }
    return server_memory(f->server) - f->server->memory;
}

/* Evicting every client would free little and would not let reading resume (SERVER-6). */
static bool is_eviction_futile(const struct front *f)
{
    /* One command may fill the budget of a small node, and ends by itself. */
    if (memory_is_small(f->env) && f->server->memory < front_budget(f) / OVER_BUDGET_PARTS) {
        return true;
    }
    uint64_t stays = unevictable_memory(f);
    return stays > front_budget(f) / 8 * RESUME_EIGHTHS &&
           server_memory(f->server) - stays < front_budget(f) / OVER_BUDGET_PARTS;
}

static void evict_largest(struct front *f)
{
    connection_is_fn may_go = is_unprotected;
    struct connection *largest = find_largest(f, may_go);
    if (largest == NULL || largest->session.memory < front_budget(f) / OVER_BUDGET_PARTS) {
        may_go = is_any;
        largest = find_largest(f, may_go);
    }
    if (largest != NULL) {
        reached("server: largest connection closed");
        evict(f, largest, largest->session.client.is_protected ? is_any : is_unprotected);
    }
}

/*
 * The node is still over its memory budget, because of incomplete commands and unread replies.
 * Unless enough memory was freed since the last check, the largest connection is evicted; otherwise
 * no command might ever start again.
 */
static void over_budget_due(struct env_timer *timer)
{
    struct front *f = container_of(timer, struct front, over_budget_timer);
    if (!f->is_over_budget) {
        return;
    }
    uint64_t held = server_memory(f->server);
    bool is_stalled = held + front_budget(f) / OVER_BUDGET_PARTS > f->memory_before;
    if (is_stalled && !is_eviction_futile(f)) {
        evict_largest(f);
    }
    f->memory_before = held;
    env_timer_start(f->env, timer, OVER_BUDGET_MS);
}

void front_check_budget(struct front *f)
{
    while (server_memory(f->server) > front_budget(f) && evict_stuck(f)) {
    }
    uint64_t held = server_memory(f->server);
    bool was_over_budget = f->is_over_budget;
    bool was_above_max = f->is_above_max;
    f->is_above_max = held > server_memory_max(f->server);
    if (held > front_budget(f)) {
        f->is_over_budget = true;
    } else if (held <= front_budget(f) / 8 * RESUME_EIGHTHS) {
        f->is_over_budget = false;
    }
    bool has_other_reserves = f->is_over_budget && front_reserves_have_changed(f);
    if (has_other_reserves || f->is_over_budget != was_over_budget ||
        f->is_above_max != was_above_max) {
        pause_or_resume_all(f);
    }
    if (f->is_over_budget && !was_over_budget) {
        reached("server: buffer memory exhausted");
        f->memory_before = held;
        f->over_budget_timer.cb = over_budget_due;
        env_timer_start(f->env, &f->over_budget_timer, OVER_BUDGET_MS);
    }
}
