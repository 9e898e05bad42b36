/*
 * This file keeps as many bytes of writes under way to a group as its links carry in a short time
 * (ROUTER-31). More wait in their pipelines, where nothing times out and small writes pass them.
 * The slowest link may lie behind the leader, so the window is measured by the answers.
 */
#include "base/assert.h"
#include "gateway/router/internal.h"

/* A full window is answered within this time and so many round trips. */
#define DELAY_MS 250u
#define DELAY_TRIPS 3u
#define TRANSACTION_TRIPS 6u
#define WINDOW_BYTES_MIN (64u * KIB)
#define WINDOW_BYTES_FIRST (256u * KIB)
#define WINDOW_BYTES_MAX (ROUTER_SERVED_BYTES_MAX / 2)
#define WINDOW_BYTES_LOADING (16u * MIB)
#define WINDOW_OPEN (UINT64_MAX / 4)
/* A measurement is forgotten if the next is so long in coming. */
#define WINDOW_AGE_US (10 * SECOND_US)
/* Each node on the way forwards only whole parts, so a window is sent in so many. */
#define WINDOW_PARTS 16u
/* A large command occupies one hop at a time, so any window has room for so many. */
#define LARGE_COMMANDS 5u
/* A run is not continued beyond so many commands, which keeps their numbers within 32 bits. */
#define RUN_ITEMS_MAX (1u << 30)
/* A retry goes in one message, which its leader must take whole. This holds in an open window too.
 */
#define CONTINUED_BYTES_MAX (ROUTER_SERVED_BYTES_MAX / 4 * 3)

static uint64_t window_of(const struct router *r, const struct router_window *w)
{
    if (w->bytes != 0) {
        return w->bytes;
    }
    return r->env->round_trip_ms > 0 ? WINDOW_BYTES_FIRST : WINDOW_OPEN;
}

/* A restore has a window of its own, and must not start slowly in each group that it fills. */
static bool starts_wide(const struct router *r,
                        const struct router_window *w,
                        const struct router_pipeline *pipeline)
{
    return r->env->round_trip_ms > 0 && pipeline->pass != 0 && w->bytes == 0;
}

static bool has_no_room(const struct router_subrequest *t)
{
    uint64_t size = t->command.size >= WINDOW_BYTES_FIRST ? t->command.size : 0;
    uint64_t least = MIN(LARGE_COMMANDS * size, WINDOW_BYTES_MAX);
    return t->route->window.flight >= MAX(window_of(t->router, &t->route->window), least);
}

/* The other internal commands may be what those in the window wait for. */
bool router_is_windowed(const struct router_subrequest *t)
{
    const struct command *command = t->request->command;
    return t->is_write && (command->handler != NULL || command->id == COMMAND_ID_EXEC);
}

/* What passes the window could keep it full for good, so half of it is kept for those that wait. */
bool router_window_holds(const struct router_subrequest *t)
{
    if (!router_is_bulk(t) || !has_no_room(t) ||
        t->route->bulk_flight < window_of(t->router, &t->route->window) / 2) {
        return false;
    }
    t->request->pipeline->bytes_max = WINDOW_BYTES_MIN;
    return true;
}

uint64_t router_run_bytes_max(const struct router_subrequest *first)
{
    uint64_t window = window_of(first->router, &first->route->window);
    if (window == WINDOW_OPEN) {
        return ROUTER_BATCH_BYTES_MAX;
    }
    if (starts_wide(first->router, &first->route->window, first->request->pipeline)) {
        return WINDOW_BYTES_LOADING;
    }
    if (!router_is_windowed(first)) {
        return MAX(window / 2, ROUTER_BATCH_BYTES_MAX);
    }
    return MAX(window - MIN(window, first->route->window.flight), ROUTER_SMALL_RUN_BYTES);
}

/* ---- measuring ------------------------------------------------------------------------------- */

static void note_flight(const struct router *r,
                        struct router_window *w,
                        uint64_t sequence,
                        struct router_pipeline *pipeline)
{
    if (w->timed_sequence == 0 && r->starting_us > w->timed_us + WINDOW_AGE_US) {
        w->bytes = 0;
    }
    if (starts_wide(r, w, pipeline)) {
        w->bytes = WINDOW_BYTES_LOADING;
    }
    /* The more is under way, the more the answer tells. */
    if (w->flight >= MAX(w->timed_flight + w->timed_flight / 4, WINDOW_BYTES_MIN / 2)) {
        w->timed_sequence = sequence;
        w->timed_flight = w->flight;
        w->timed_us = r->starting_us;
    }
    pipeline->bytes_max = 2 * MAX(MAX(window_of(r, w), w->flight), ROUTER_BATCH_BYTES_MAX / 2);
}

void router_window_sending(struct router *r, struct route *route, struct router_pipeline *pipeline)
{
    note_flight(r, &route->window, route->sequence_last, pipeline);
}

/* The age counts from now, or a long timeout would open a window that is forgotten at once. */
static void end_timing(const struct router *r, struct router_window *w)
{
    w->timed_sequence = w->timed_flight = 0;
    w->timed_us = env_now_us(r->env);
}

/* Only a full link shrinks the window. Slow disks, locks and elections are not helped by that. */
void router_window_measure(struct router *r, struct router_window *w)
{
    uint64_t trips = w == &r->window ? TRANSACTION_TRIPS : DELAY_TRIPS;
    uint64_t wanted_us = (DELAY_MS + trips * r->env->round_trip_ms) * MS_US;
    uint64_t took_us = env_now_us(r->env) - w->timed_us + 1;
    uint64_t bytes = MIN(w->timed_flight * wanted_us / took_us, WINDOW_BYTES_MAX);
    bool is_congested = peers_are_congested(r->peers);
    w->bytes = w->bytes == WINDOW_OPEN ? 0 : w->bytes;
    if (is_congested && took_us > wanted_us) {
        w->bytes = MAX(bytes, WINDOW_BYTES_MIN);
    } else if (took_us > router_request_timeout_ms(r) * MS_US / 2) {
        w->bytes = WINDOW_OPEN; /* What waits for a lost group must not hold the rest up. */
    } else if (is_congested || r->env->round_trip_ms > 0) {
        /* The timed write may have missed the link that is full. */
        bytes = is_congested ? MIN(bytes, w->timed_flight + w->timed_flight / 2) : bytes;
        w->bytes = MAX(bytes, window_of(r, w));
    } else {
        w->bytes = 0;
    }
    end_timing(r, w);
}

void router_window_open(const struct router *r, struct route *route)
{
    route->window.bytes = WINDOW_OPEN;
    end_timing(r, &route->window);
}

/* ---- transactions, scripts and combinations ---------------------------------------------------
 */

/* They wait before they begin, since they would hold locks while any later step waits. */
bool router_admit_round(struct router *r, struct router_pipeline *pipeline, uint64_t bytes)
{
    ensure(pipeline->admitted_bytes == 0);
    if (bytes <= ROUTER_SMALL_RUN_BYTES) {
        return true;
    }
    if (r->window.flight >= window_of(r, &r->window)) {
        r->stats->holds[HOLD_TRANSACTION_WINDOW]++;
        list_append(&r->window_blocked, &pipeline->dirty_link);
        pipeline->bytes_max = WINDOW_BYTES_MIN;
        return false;
    }
    r->window.flight += bytes;
    pipeline->admitted_bytes = bytes;
    pipeline->admitted_number = ++r->admitted_last;
    note_flight(r, &r->window, r->admitted_last, pipeline);
    return true;
}

void router_release_round(struct router *r, struct router_pipeline *pipeline)
{
    r->window.flight -= pipeline->admitted_bytes;
    pipeline->admitted_bytes = 0;
    if (pipeline->admitted_number == r->window.timed_sequence) {
        router_window_measure(r, &r->window);
    }
    list_move_all(&r->dirty, &r->window_blocked);
}

uint32_t router_combined_bytes_max(const struct router *r)
{
    uint64_t window = window_of(r, &r->window);
    if (window == WINDOW_OPEN) {
        return ROUTER_BATCH_BYTES_MAX;
    }
    return (uint32_t)MIN(MAX(window / 2, ROUTER_BATCH_BYTES_MAX), round_depth(r->env) * MIB);
}

/* ---- continuing a run ------------------------------------------------------------------------ */

uint64_t router_part_bytes(const struct router *r, const struct route *route)
{
    return MIN(window_of(r, &route->window) / WINDOW_PARTS, ROUTER_BATCH_BYTES_MAX);
}

/* Pipelines that wait for the window come first. Parts in two classes could pass each other. */
static struct router_subrequest *next_write(const struct router_batch *b)
{
    const struct router_request *q = router_next_queued(b->continued_by, NULL);
    struct router_subrequest *t = q != NULL ? q->subrequest : NULL;
    bool fits = t != NULL && t->route == b->route && router_is_plain(t) && router_is_windowed(t) &&
                b->route->window.flight + t->command.size <= CONTINUED_BYTES_MAX &&
                (b->state == BATCH_STATE_LOCAL || (t->memory != NULL) == b->is_large);
    return fits && !has_no_room(t) && router_free_sequences(b->route, TRACK_DATA) > 0 &&
                   list_is_empty(&b->route->window_blocked) && b->items < RUN_ITEMS_MAX
               ? t
               : NULL;
}

void router_continue(struct router *r, struct router_batch *b)
{
    struct list *last = b->subrequests.prev;
    uint64_t end = b->route->window.flight + router_part_bytes(r, b->route);
    if (router_target_of(r, b->route) != b->target || router_is_outdated(subrequest_of(last))) {
        return;
    }
    for (struct router_subrequest *t;
         b->route->window.flight < end && (t = next_write(b)) != NULL;) {
        router_dequeue(t->request);
        router_start_deadline(r, t->request, true);
        router_start_subrequest(b, t);
        end = b->is_large ? 0 : end;
    }
    if (last != b->subrequests.prev) {
        reached("router: a run is continued");
        router_window_sending(r, b->route, b->continued_by);
        router_pipeline_changed(r, b->continued_by); /* The next part follows those of others. */
        router_batch_send(r, b, last->next);
    }
}
