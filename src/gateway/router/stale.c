/*
 * This file gives reads with bounded staleness to the nearest replica (the rules STALE).
 *
 * Each such read has a time before which it must see all acknowledged writes, the latest of these:
 *
 *     its arrival less its bound
 *     its pipeline's floor         The connection may then have seen more than that replica has.
 *     its route's floor            Until then another replica was the nearest.
 *
 * A replica that has proven to be so fresh answers at once. Any other runs the read strictly. While
 * connections have a bound, a timer renews the proofs here, and asks other nodes to renew theirs.
 */
#include "base/assert.h"
#include "base/units.h"
#include "gateway/router/internal.h"

/* Proofs are renewed so many times within the smallest bound, and at most so often in a round trip.
 */
#define REFRESHES 8u
/* This is the interval of the fastest pace. That of each further one is twice as long. */
#define INTERVAL_MS_MIN 4u
/* A pace outlasts its last connection, or another node's wish, by this time. */
#define LINGER_MS 2000u
/* Wishes to other nodes are repeated at this interval. */
#define WISH_MS 250u
/* This part of a bound is left unused, because the monotonic clock may run slow. */
#define DRIFT_DIVISOR 100u
/* Another replica becomes the nearest only if it saves a quarter of the round trip, and this much.
 */
#define NEARER_US 1000u
/* Another node's proofs are taken to be at most so many round trips and intervals old. */
#define REMOTE_AGE 3u
/* A pipeline counts as one of stale reads if so many at its front are. */
#define LOOKED_AT_MAX 64u
/* Such reads give way to combinations once they have waited this long, or so many round trips. */
#define BACKLOG_MS 100u
#define BACKLOG_TRIPS 3u

/* The result is above 0, which is the time of a replica without a proof. */
static uint64_t time_before(uint64_t at_us, uint64_t ms)
{
    uint64_t us = ms * (MS_US - MS_US / DRIFT_DIVISOR);
    return at_us > us ? at_us - us : 1;
}

/* ---- the nearest replica --------------------------------------------------------------------- */

/* Returns true for another node that can be given stale reads. */
static bool can_serve(const struct router *r, uint32_t node)
{
    return node != 0 && node != r->options.node && peers_is_connected(r->peers, node) &&
           router_hears(r, node) && peers_level(r->peers, node) >= LEVEL_LINKS;
}

static uint32_t choose_nearest(const struct router *r, const struct route *route)
{
    if (router_hears_of_leaders(route)) {
        return r->options.node;
    }
    uint32_t nearest = 0;
    uint64_t least_us = UINT64_MAX;
    for (uint32_t i = 0; i < route->where->node_count; i++) {
        uint32_t node = route->where->nodes[i];
        if (!can_serve(r, node)) {
            continue;
        }
        uint64_t us = peers_link(r->peers, node)->round_trip_us;
        if (us == 0) {
            us = UINT32_MAX; /* It has not been measured yet. */
        }
        us += node == route->stale.nearest ? 0 : us / 3 + NEARER_US;
        if (us < least_us) {
            least_us = us;
            nearest = node;
        }
    }
    return nearest;
}

static void update_nearest(struct router *r, struct route *route)
{
    uint32_t old = route->stale.nearest;
    route->stale.nearest = choose_nearest(r, route);
    if (old != 0 && old != route->stale.nearest) {
        reached("router: another replica becomes the nearest");
        route->stale.floor_us = env_now_us(r->env);
    }
}

/* ---- keeping replicas fresh ------------------------------------------------------------------ */

static uint32_t interval_of(unsigned pace)
{
    return INTERVAL_MS_MIN << pace;
}

static unsigned pace_of(uint32_t bound_ms)
{
    unsigned pace = 0;
    while (pace + 1 < ROUTER_PACES && interval_of(pace + 1) * REFRESHES <= bound_ms) {
        pace++;
    }
    return pace;
}

/* Returns the fastest pace that is still wanted, or ROUTER_PACES. */
static unsigned fastest(const uint64_t until_us[ROUTER_PACES], uint64_t now_us)
{
    unsigned pace = 0;
    while (pace < ROUTER_PACES && until_us[pace] <= now_us) {
        pace++;
    }
    return pace;
}

/* The next wish makes up for one that is lost, and for its answer. */
static void send_and_free(struct router *r, uint32_t node, struct buf *message)
{
    struct bytes part = buf_bytes(message);
    bool is_sent = peers_send(r->peers, node, PEER_BULK, &part, 1);
    (void)is_sent;
    buf_deinit(message);
}

static void send_wish(struct router *r, const struct route *route, unsigned pace)
{
    struct forward_batch wish = {
        .group = route->group,
        .is_stale = true,
        .ages.fresh_ms = interval_of(pace) * REFRESHES,
    };
    struct buf message = buf_empty(KIB);
    forward_requests_start(&message, r->options.start_number);
    forward_batch_append(&message, &wish);
    send_and_free(r, route->stale.nearest, &message);
}

/* Baselines are taken now, and serve as the moment once all groups are that fresh (STALE-3). */
static void advance_moment(struct router *r, uint64_t now_us)
{
    r->stale.moment_us = r->stale.next_moment_us;
    r->stale.next_moment_us = now_us;
    for (uint32_t g = 1; g <= r->options.slots->group_count; g++) {
        struct route *route = &r->routes[g];
        route->stale.baseline = route->stale.next_baseline;
        route->stale.next_baseline = router_baseline(route);
    }
}

static void survey_routes(struct router *r, unsigned pace, uint64_t now_us)
{
    struct router_stale *s = &r->stale;
    uint64_t remote_ms = ((uint64_t)r->env->round_trip_ms + interval_of(pace)) * REMOTE_AGE;
    bool sends_wishes = now_us >= s->wish_us;
    if (sends_wishes) {
        s->wish_us = now_us + WISH_MS * MS_US;
    }
    s->fresh_us = now_us;
    for (uint32_t g = 1; g <= r->options.slots->group_count; g++) {
        struct route *route = &r->routes[g];
        update_nearest(r, route);
        bool is_here = route->stale.nearest == r->options.node;
        uint64_t us =
            is_here ? shard_fresh_us(route->where->shard) : time_before(now_us, remote_ms);
        s->fresh_us = MIN(s->fresh_us, us);
        if (sends_wishes && !is_here && route->stale.nearest != 0) {
            send_wish(r, route, pace);
        }
    }
    if (s->fresh_us >= s->next_moment_us) {
        advance_moment(r, now_us);
    }
}

static void on_refresh(struct env_timer *timer)
{
    struct router *r = container_of(timer, struct router, stale.timer);
    uint64_t now_us = env_now_us(r->env);
    unsigned own = fastest(r->stale.own_until_us, now_us);
    unsigned wished = fastest(r->stale.wished_until_us, now_us);
    if (own == ROUTER_PACES && wished == ROUTER_PACES) {
        return;
    }
    if (own < ROUTER_PACES) {
        survey_routes(r, own, now_us);
    }
    for (uint32_t g = 1; g <= r->options.slots->group_count; g++) {
        if (router_hears_of_leaders(&r->routes[g])) {
            shard_refresh(r->routes[g].where->shard);
        }
    }
    uint32_t interval_ms = interval_of(MIN(own, wished));
    env_timer_start(r->env, timer, MAX(interval_ms, r->env->round_trip_ms / REFRESHES));
}

static void start_refreshing(struct router *r)
{
    r->stale.timer.cb = on_refresh;
    if (!r->is_stopped) {
        env_timer_start_if_idle(r->env, &r->stale.timer, 0);
    }
}

void router_pipeline_bound(struct router *r, struct router_pipeline *pipeline, uint32_t bound_ms)
{
    struct router_stale *s = &r->stale;
    struct router_staleness *own = &pipeline->staleness;
    uint64_t now_us = env_now_us(r->env);
    if (own->bound_ms != 0 && --s->pipelines[pace_of(own->bound_ms)] == 0) {
        s->own_until_us[pace_of(own->bound_ms)] = now_us + LINGER_MS * MS_US;
    }
    own->bound_ms = bound_ms;
    if (bound_ms == 0) {
        return;
    }
    if (!own->has_floor && own->has_started) {
        own->floor_us = own->strict_us = now_us;
    }
    own->has_floor = true;
    s->pipelines[pace_of(bound_ms)]++;
    s->own_until_us[pace_of(bound_ms)] = UINT64_MAX;
    start_refreshing(r);
}

/* ---- at the gateway -------------------------------------------------------------------------- */

/*
 * Raises the times to those of a request, and returns false if it is strict. What another replica
 * has shown to a read was not locked there, so only a strict command can need an outcome. Otherwise
 * each read that a lock has sent to the leader would send the next one there too.
 */
static bool add_request(struct shard_since *since, const struct router_request *q)
{
    uint64_t bound_us = time_before(q->submitted_us, q->staleness_ms);
    uint64_t fresh_us = MAX(bound_us, q->pipeline->staleness.floor_us);
    uint64_t resolved_us = MAX(bound_us, q->pipeline->staleness.strict_us);
    since->fresh_us = MAX(since->fresh_us, fresh_us);
    since->resolved_us = MAX(since->resolved_us, resolved_us);
    return q->staleness_ms != 0;
}

/* Adds all its reads and their riders. Returns their number, or 0 if one of them is strict. */
static uint32_t add_batch(struct shard_since *since, const struct router_batch *b)
{
    const struct router_pipeline *pipeline = subrequest_of(b->subrequests.next)->request->pipeline;
    uint32_t reads = pipeline->riders;
    list_each(link, &b->subrequests) {
        const struct router_subrequest *t = subrequest_of(link);
        if (!add_request(since, t->request) || !router_reads_replicated_state(t)) {
            return 0;
        }
        reads++;
    }
    const struct router_request *rider = NULL;
    for (uint32_t i = 0; i < pipeline->riders; i++) {
        rider = router_next_queued(pipeline, rider);
        ensure(rider != NULL);
        if (!add_request(since, rider)) {
            return 0;
        }
    }
    return reads;
}

/* An age counts from the batch's arrival, so the time on the way only makes it stricter. */
static uint32_t age_ms(const struct router *r, uint64_t since_us)
{
    uint64_t now_us = env_now_us(r->env);
    return since_us < now_us ? (uint32_t)((now_us - since_us) / MS_US) : 0;
}

bool router_aim_at_nearest(struct router *r, struct router_batch *b)
{
    struct route *route = b->route;
    struct shard_since since = {.fresh_us = route->stale.floor_us};
    uint32_t reads = add_batch(&since, b);
    enum stale_stage before = b->stale.stage;
    b->stale = (struct batch_stale){.stage = STALE_GIVEN_UP};
    if (reads == 0 || before == STALE_GIVEN_UP || route->group == 0) {
        return false;
    }
    if (r->options.slots->group_count == 1) {
        since.resolved_us = UINT64_MAX; /* Strict commands may have left the floor alone. */
    }
    if (route->stale.nearest == 0) {
        route->stale.nearest = choose_nearest(r, route);
    }
    uint32_t node = before == STALE_UNTRIED ? route->stale.nearest : 0;
    if (node == r->options.node && router_hears_of_leaders(route)) {
        b->stale.freshness = shard_freshness(route->where->shard, since);
    }
    if (can_serve(r, node)) {
        b->stale.ages =
            (struct forward_ages){age_ms(r, since.fresh_us), age_ms(r, since.resolved_us)};
    } else if (!b->stale.freshness.is_fresh) {
        reached("router: a stale read runs strictly");
        r->stats->reads_stale_missed += reads;
        return false;
    }
    b->stale.stage = STALE_AT_NEAREST;
    b->target = node;
    b->is_following = true;
    return true;
}

/* Riders have no answers of their own that could raise the floor. */
static bool is_any_strict(const struct router_request *first)
{
    const struct router_request *rider = NULL;
    for (uint32_t i = 0; i < first->pipeline->riders; i++) {
        rider = router_next_queued(first->pipeline, rider);
        if (rider != NULL && rider->staleness_ms == 0) {
            return true;
        }
    }
    return first->staleness_ms == 0;
}

/* A replica that answers has all that came before in its group, but knows nothing of the others. */
void router_note_source(const struct router_subrequest *t)
{
    struct router *r = t->router;
    uint32_t source = t->batch->is_answered_early ? r->options.node : t->batch->target;
    bool is_nearest = source == t->route->stale.nearest;
    if (is_any_strict(t->request) && (!is_nearest || r->options.slots->group_count > 1)) {
        router_raise_floor(r->env, t->request->pipeline);
    } else if (!is_nearest) {
        t->request->pipeline->staleness.floor_us = env_now_us(r->env);
    }
}

bool router_prefers_stale(const struct router *r, const struct router_request *first)
{
    uint64_t submitted_us = first->submitted_us;
    const struct router_request *q = first;
    for (uint32_t i = 0; q != NULL && i < LOOKED_AT_MAX; i++) {
        if (q->staleness_ms == 0) {
            return false;
        }
        q = router_next_queued(first->pipeline, q);
    }
    uint64_t patience_ms = env_patience_ms(r->env, BACKLOG_MS, BACKLOG_TRIPS);
    return env_now_us(r->env) < submitted_us + patience_ms * MS_US;
}

struct router_staleness router_stale_moment(const struct router *r,
                                            const struct router_request *barrier)
{
    struct shard_since since = {0};
    (void)add_request(&since, barrier);
    uint64_t moment_us = since.fresh_us <= r->stale.fresh_us ? r->stale.moment_us : 0;
    return (struct router_staleness){
        .floor_us = MAX(since.fresh_us, moment_us),
        .moment_us = moment_us,
        .has_floor = true,
    };
}

uint64_t router_stale_baseline(const struct router *r, uint32_t group, uint64_t moment_us)
{
    return moment_us == r->stale.moment_us ? r->routes[group].stale.baseline : 0;
}

/* ---- at the nearest replica of another gateway ----------------------------------------------- */

/* The answer only carries a baseline, without which reads over groups would have no moment. */
static void take_wish(struct router *r,
                      const struct router_peer *peer,
                      const struct forward_batch *wish)
{
    r->stale.wished_until_us[pace_of(wish->ages.fresh_ms)] = env_now_us(r->env) + LINGER_MS * MS_US;
    start_refreshing(r);
    struct forward_reply reply = {
        .verdict = FORWARD_DONE,
        .reply = bytes_of_text("+OK\r\n"),
        .has_versions = true,
        .group = wish->group,
        .operations = router_baseline(&r->routes[wish->group]),
    };
    struct buf message = buf_empty(KIB);
    forward_replies_start(&message, peer->start_number);
    forward_reply_append(&message, &reply);
    send_and_free(r, peer->node, &message);
}

void router_serve_stale(struct router *r,
                        const struct router_peer *peer,
                        const struct forward_batch *batch)
{
    r->stale.served = (struct shard_freshness){0};
    if (batch->group > r->options.slots->group_count ||
        !router_hears_of_leaders(&r->routes[batch->group])) {
        return;
    }
    if (batch->count == 0) {
        take_wish(r, peer, batch);
        return;
    }
    uint64_t now_us = env_now_us(r->env);
    struct shard_since since = {
        .fresh_us = time_before(now_us, batch->ages.fresh_ms),
        .resolved_us = time_before(now_us, batch->ages.resolved_ms),
    };
    r->stale.served = shard_freshness(r->routes[batch->group].where->shard, since);
    if (!r->stale.served.is_fresh) {
        r->stats->reads_stale_missed += batch->count;
    } else {
        reached("router: a stale read of another node is served");
    }
}

/* A faulty peer must not make a follower run what only a leader can (ROUTER-9). */
void router_allow_stale(const struct router *r, const struct route *route, struct shard_request *q)
{
    struct entry_reader reader;
    struct entry_command head;
    entry_reader_of(q->bytes, &reader);
    enum status status = entry_skip(&reader, &head);
    ensure(status == STATUS_OK);
    const struct command *command = command_by_id(head.id);
    if (command->handler != NULL || shard_reads_for_txn(command)) {
        q->freshness = r->stale.served;
        q->may_follow = router_hears_of_leaders(route) && shard_can_follow(route->where->shard);
    }
}
