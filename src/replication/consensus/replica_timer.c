/* This file runs a replica's timer, and fits its election timeout to the distances (FLOW-4). */
#include "base/assert.h"
#include "replication/consensus/replica_internal.h"

/* A leader stops its heartbeats when its log makes no progress for the longer of these times. */
#define STUCK_ELECTIONS 3u
#define STUCK_MS_MIN 3000u
/* A timeout grows by so many round trips: one for an answer, and one for TCP to repair a loss. */
#define TIMEOUT_TRIPS 2u
/* One slow round trip may come from a node that had stopped, so it counts only up to this. */
#define DELAY_MS_MAX 1000u
/* A far node whose bytes keep arriving gets this much longer for its heartbeat or answer. */
#define CONGESTION_MS 2000u
/* Bytes keep arriving if they pause for less than this many heartbeats. */
#define ARRIVING_BEATS 2u

/* ---- distances ------------------------------------------------------------------------------- */

uint32_t replica_distance_ms(const struct replica *r, uint64_t id)
{
    return (uint32_t)(peers_link(r->peers, replica_node(id))->round_trip_us / MS_US);
}

/* Unlike the distance, this includes queues, and follows a longer route at once. */
static uint32_t delay_ms(const struct replica *r, uint64_t id)
{
    const struct peer_link *link = peers_link(r->peers, replica_node(id));
    uint64_t us = MIN(link->delay_us, DELAY_MS_MAX * MS_US);
    return link->connection != 0 ? (uint32_t)(MAX(us, link->round_trip_us) / MS_US) : 0;
}

uint32_t replica_patience_ms(const struct replica *r, uint64_t id)
{
    return r->options.election_timeout_ms + TIMEOUT_TRIPS * delay_ms(r, id);
}

/* When a link suddenly slows down, even urgent messages wait for what is in the network already. */
static bool is_arriving(struct replica *r, uint64_t id)
{
    uint64_t pause_ms = (uint64_t)ARRIVING_BEATS * r->options.heartbeat_ms;
    return delay_ms(r, id) >= REPLICA_FAR_MS &&
           peers_heard_us(r->peers, replica_node(id)) / MS_US + pause_ms > replica_now_ms(r);
}

/* Returns the round trip to the nearest majority, of all voters or of those that are connected. */
static uint32_t majority_ms(const struct replica *r,
                            const struct engine_config *config,
                            bool counts_absent)
{
    uint32_t sorted[ENGINE_MEMBERS_MAX];
    unsigned count = 0;
    for (unsigned i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].id;
        const struct peer_link *link = peers_link(r->peers, replica_node(id));
        bool counts = id == r->options.id || link->connection != 0 ||
                      (counts_absent && link->round_trip_us != 0);
        if (config->members[i].is_voter && counts) {
            uint32_t ms = (uint32_t)(link->round_trip_us / MS_US);
            unsigned at = count++;
            for (; at > 0 && sorted[at - 1] > ms; at--) {
                sorted[at] = sorted[at - 1];
            }
            sorted[at] = ms;
        }
    }
    unsigned needed = engine_config_voters(config) / 2;
    return count > 0 ? sorted[MIN(needed, count - 1)] : 0;
}

/* A leader may come to depend on any voter. Its patience delays no election of the others. */
static uint32_t leader_timeout_ms(struct replica *r, const struct engine_config *config)
{
    uint32_t longest_ms = r->options.election_timeout_ms;
    for (unsigned i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].id;
        if (config->members[i].is_voter && id != r->options.id) {
            bool is_excused = !replica_is_transferring(r) && is_arriving(r, id);
            uint32_t ms = replica_patience_ms(r, id) + (is_excused ? CONGESTION_MS : 0);
            longest_ms = MAX(longest_ms, ms);
        }
    }
    return longest_ms;
}

static uint32_t silence_ms(const struct replica *r, uint64_t leader)
{
    bool is_connected = peers_is_connected(r->peers, replica_node(leader));
    return r->options.election_timeout_ms +
           (is_connected ? TIMEOUT_TRIPS * replica_distance_ms(r, leader) : 0);
}

/* Absent voters count, so that a replica beside a lost leader campaigns before one far from it. */
static uint32_t follower_timeout_ms(struct replica *r, const struct engine_config *config)
{
    uint64_t leader = engine_leader(r->engine);
    uint32_t ms = r->options.election_timeout_ms + TIMEOUT_TRIPS * majority_ms(r, config, true);
    if (r->elector != 0) {
        return MAX(ms, replica_patience_ms(r, r->elector));
    }
    return leader != 0 ? MAX(ms, silence_ms(r, leader)) : ms;
}

static void fit_timeout(struct replica *r)
{
    struct engine_config config;
    engine_config(r->engine, &config);
    if (r->role == ENGINE_LEADER) {
        r->elector = 0;
        r->round.majority_ms = majority_ms(r, &config, false);
        engine_set_timeout(r->engine, leader_timeout_ms(r, &config));
    } else {
        engine_set_timeout(r->engine, follower_timeout_ms(r, &config));
    }
}

/* Bytes on a newer connection excuse nothing: the leader may have restarted as a follower. */
static bool is_leader_congested(struct replica *r)
{
    uint64_t leader = r->role == ENGINE_FOLLOWER ? engine_leader(r->engine) : 0;
    return leader != 0 && is_arriving(r, leader) &&
           peers_link(r->peers, replica_node(leader))->connection == r->append_connection &&
           replica_now_ms(r) < engine_heard_ms(r->engine) + silence_ms(r, leader) + CONGESTION_MS;
}

/* If a far follower refused candidates until its own long timeout, it would win most elections. */
void replica_consider_candidate(struct replica *r, uint64_t candidate)
{
    uint64_t leader = r->role == ENGINE_FOLLOWER ? engine_leader(r->engine) : 0;
    if (leader != 0 && replica_distance_ms(r, leader) >= REPLICA_FAR_MS &&
        replica_now_ms(r) >= engine_heard_ms(r->engine) + r->options.election_timeout_ms &&
        (candidate == leader || !is_leader_congested(r))) {
        reached("consensus: a far follower votes before its own timeout");
        engine_forget_leader(r->engine);
    }
}

/* ---- time ------------------------------------------------------------------------------------ */

/*
 * Returns the last beat up to this time. All replicas of a node have the same beats, so those that
 * are idle share one turn and one socket write for each.
 */
static uint64_t beat_before(const struct replica *r, uint64_t ms)
{
    return ms - ms % r->options.heartbeat_ms;
}

/* An idle leader's heartbeat is moved to the beat before it, so it is never later for that. */
static uint64_t tick_due_ms(const struct replica *r)
{
    uint64_t due_ms = engine_due_ms(r->engine);
    return r->role == ENGINE_LEADER && due_ms == r->idle_due_ms ? beat_before(r, due_ms) : due_ms;
}

static enum status tick(struct replica *r, uint64_t now)
{
    bool is_early = now < engine_due_ms(r->engine);
    enum status s = is_early ? engine_beat(r->engine, now) : engine_tick(r->engine, now);
    uint64_t due_ms = engine_due_ms(r->engine);
    r->idle_due_ms = beat_before(r, due_ms) > now ? due_ms : 0;
    return s;
}

/*
 * The timer is only ever moved earlier: each append extends the deadline, but it rarely expires. So
 * it first fires on a beat, and at the deadline itself only if that has stayed.
 */
void replica_arm_timer(struct replica *r)
{
    uint64_t due_ms = tick_due_ms(r);
    if (r->is_stopped || (r->timer_due_ms != 0 && r->timer_due_ms <= due_ms)) {
        return;
    }
    uint64_t now = replica_now_ms(r);
    /* A timeout that distance has lengthened may shrink again. */
    due_ms = MIN(due_ms, now + 2 * (uint64_t)r->options.election_timeout_ms);
    due_ms = beat_before(r, due_ms) > now ? beat_before(r, due_ms) : due_ms;
    r->timer_due_ms = MAX(due_ms, now);
    env_timer_start(r->env, &r->timer, r->timer_due_ms - now);
}

/*
 * A hung disk reports no error. The followers keep committing, but only until this leader's
 * backlog is full. Once it stops its heartbeats, they elect another.
 */
static bool is_stuck(struct replica *r)
{
    uint64_t limit_ms = (uint64_t)STUCK_ELECTIONS * r->options.election_timeout_ms;
    limit_ms = MAX(limit_ms, STUCK_MS_MIN);
    return r->role == ENGINE_LEADER && r->index_durable < r->entry_last &&
           replica_now_ms(r) - r->log_since_ms >= limit_ms && !replica_has_one_voter(r);
}

/*
 * A vote is sent only when it is durable. If syncs take longer than an election timeout, campaigns
 * must wait, or each new term would begin before the votes of the previous one were sent.
 */
static bool is_election_slow(struct replica *r)
{
    return r->role != ENGINE_LEADER &&
           (!replica_state_is_durable(r) || replica_now_ms(r) < r->quiet_until_ms);
}

void replica_timer_fired(struct env_timer *timer)
{
    struct replica *r = container_of(timer, struct replica, timer);
    r->timer_due_ms = 0;
    fit_timeout(r);
    if (replica_now_ms(r) < tick_due_ms(r)) {
        replica_settle(r, STATUS_OK);
        return;
    }
    bool is_silent = is_stuck(r);
    if (is_silent) {
        reached("consensus: leader with a hung disk falls silent");
    }
    if (is_silent || is_election_slow(r) || is_leader_congested(r)) {
        r->timer_due_ms = replica_now_ms(r) + r->options.heartbeat_ms;
        env_timer_start(r->env, &r->timer, r->options.heartbeat_ms);
        return;
    }
    replica_settle(r, tick(r, replica_now_ms(r)));
}
