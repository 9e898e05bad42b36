/* The plan `leases` tells one of six stories about named locks, which the seed picks in turn. */
#include "sim/run_internal.h"

#define TICK_US (20 * MS_US)
#define PATIENCE_US (20 * SECOND_US)
#define GROUP 1u
#define LONG_WAIT_US (60 * SECOND_US)
#define STORM_TTL_MS 6000u
#define STORM_CHANGES 8u
#define STALL_TTL_MS 1000u
#define STALL_US (5 * SECOND_US)
#define DEAD_TTL_MS 12000u
/* Each transfer may add the time that its election and its message take. */
#define DEAD_SLACK_US (2 * SECOND_US)
#define DEAD_TRANSFERS_MIN 2u

struct stage {
    struct run *run;
    struct sim_lock_client *holders[2]; /* The second has a session. */
    struct sim_lock_client *waiters[2]; /* Both wait for the lock of the first holder. */
    struct sim_env *drained;
    struct sim_env *former; /* It has led, and is to lead again. */
    struct sim_env *rival;  /* This voter must not win in its place. */
};

typedef bool (*cue_fn)(const struct stage *s);

static bool is_running(const struct stage *s)
{
    return !s->run->world.is_failed;
}

static void check(const struct stage *s, bool is_true, const char *otherwise)
{
    if (!is_true) {
        world_fail(&s->run->world, "%s", otherwise);
    }
}

static void await(const struct stage *s, cue_fn is_true, const char *otherwise)
{
    uint64_t until_us = s->run->world.now_us + PATIENCE_US;
    while (is_running(s) && !is_true(s)) {
        check(s, s->run->world.now_us < until_us, otherwise);
        run_for(s->run, TICK_US);
    }
}

static bool is_led(const struct stage *s)
{
    return watch_can_commit(&s->run->watch);
}

/* Returns any machine if the run has failed. */
static struct sim_env *await_leader(const struct stage *s)
{
    await(s, is_led, "a group gets no leader");
    return &s->run->nodes[is_running(s) ? watch_leader(&s->run->watch, GROUP) : 0];
}

/* ---- holders and waiters --------------------------------------------------------------------- */

static bool are_holding(const struct stage *s)
{
    return s->holders[0]->holds.count > 0 && s->holders[1]->holds.count > 0;
}

static void cast_holders(struct stage *s, uint32_t ttl_ms)
{
    for (unsigned i = 0; i < 2; i++) {
        struct role role = {.name = i, .ttl_ms = ttl_ms, .is_session = i == 1};
        s->holders[i] = lock_clients_cast(&s->run->lock_clients, &role);
    }
    await(s, are_holding, "a free lock is not granted");
}

/* Both use the same node, so that the others may be killed or drained. */
static void cast_waiters(struct stage *s, unsigned node)
{
    for (unsigned i = 0; i < 2; i++) {
        struct role role = {.ttl_ms = STORM_TTL_MS, .wait_ms = 200000, .is_session = i == 1};
        s->waiters[i] = lock_clients_cast(&s->run->lock_clients, &role);
        s->waiters[i]->main.node = node;
        run_for(s->run, SECOND_US);
    }
}

static bool is_first_served(const struct stage *s)
{
    return s->waiters[0]->holds.count > 0;
}

static bool is_second_served(const struct stage *s)
{
    return s->waiters[1]->holds.count > 0;
}

static void check_nothing_lost(const struct stage *s)
{
    check(s,
          s->run->lock_clients.ledger.lost == 0,
          "a holder that kept renewing has lost its lock");
    check(s, s->run->lock_clients.ledger.left == 0, "a waiter has lost its place");
}

static void serve_waiters(struct stage *s, uint64_t waited_us)
{
    s->holders[0]->role.is_done = true;
    await(s, is_first_served, "the first waiter is not served");
    s->waiters[0]->role.is_done = true;
    await(s, is_second_served, "the second waiter is not served");
    for (unsigned i = 0; i < 2; i++) {
        check(s, s->waiters[i]->waited_ms * MS_US >= waited_us, "a wait was interrupted");
    }
    check_nothing_lost(s);
}

/* ---- stories --------------------------------------------------------------------------------- */

/* A gateway that dies would end its waits, so that one is only paused until it is replaced. */
static void change_leader(struct stage *s, const struct sim_env *spared)
{
    struct sim_env *leader = await_leader(s);
    uint64_t term = watch_seen(&s->run->watch, GROUP, leader->index)->term;
    if (leader == spared) {
        sim_env_pause(leader, STORM_TTL_MS * MS_US / 3);
    } else if (is_running(s)) {
        world_fault(&s->run->world, SIM_FAULT_KILL_LEADER);
        sim_env_crash(leader, SIM_CRASH_KILL);
    }
    run_for(s->run, STORM_TTL_MS * MS_US / 2);
    leader = await_leader(s);
    check(s,
          watch_seen(&s->run->watch, GROUP, leader->index)->term > term,
          "the leader has stayed");
}

static void tell_long_wait(struct stage *s)
{
    cast_holders(s, STORM_TTL_MS);
    cast_waiters(s, 0);
    for (unsigned i = 0; i < 2; i++) {
        run_for(s->run, LONG_WAIT_US / 3);
        change_leader(s, &s->run->nodes[0]);
    }
    run_for(s->run, LONG_WAIT_US / 3);
    serve_waiters(s, LONG_WAIT_US);
}

static void tell_storm(struct stage *s)
{
    cast_holders(s, STORM_TTL_MS);
    for (unsigned i = 0; i < STORM_CHANGES; i++) {
        change_leader(s, NULL);
    }
    run_for(s->run, STORM_TTL_MS * MS_US);
    check_nothing_lost(s);
}

/* Each job of the stalled disk takes the whole time. */
static void tell_stalls(struct stage *s)
{
    cast_holders(s, STALL_TTL_MS);
    for (unsigned i = 0; i < 4; i++) {
        struct sim_env *leader = await_leader(s);
        if (i % 2 == 0) {
            sim_env_slow_disk(leader, SECOND_US, STALL_US);
            leader->slow_job_us_min = STALL_US;
        } else {
            sim_env_pause(leader, STALL_US);
        }
        run_for(s->run, 2 * STALL_US);
    }
    check_nothing_lost(s);
}

static bool has_handed_over(const struct stage *s)
{
    uint32_t leader = watch_leader(&s->run->watch, GROUP);
    return leader != WATCH_NOBODY && leader != s->drained->index;
}

static bool is_placed(const struct stage *s)
{
    return orders_are_done(&s->run->admin.orders) && watch_is_placed(&s->run->watch);
}

static void wish(const struct stage *s, enum map_state state)
{
    orders_wish(&s->run->admin.orders, s->drained->number, state, false);
    await(s, is_placed, "the replicas do not move");
}

/* Drains the leader, which moves its replica to the spare node, and takes it back as the spare. */
static void move_leader(struct stage *s)
{
    s->drained = await_leader(s);
    wish(s, MAP_DRAINING);
    await(s, has_handed_over, "a drained leader does not hand over");
    wish(s, MAP_MEMBER);
}

static void tell_dead_holders(struct stage *s)
{
    const struct run *r = s->run;
    unsigned transfers = 0;
    cast_holders(s, DEAD_TTL_MS);
    s->holders[0]->role.is_dead = s->holders[1]->role.is_dead = true;
    uint64_t until_us = r->world.now_us + DEAD_TTL_MS * MS_US + DEAD_SLACK_US;
    for (; is_running(s) && r->world.now_us < until_us; transfers++) {
        move_leader(s);
    }
    check(s, transfers > DEAD_TRANSFERS_MIN, "the transfers are too slow to show anything");
    for (unsigned i = 0; is_running(s) && i < 2; i++) {
        check(s,
              s->holders[i]->holds.claims[0]->ended_us <= until_us,
              "transfers keep the lock of a dead holder alive");
    }
}

static void tell_moves(struct stage *s)
{
    cast_holders(s, STORM_TTL_MS);
    cast_waiters(s, 0);
    uint64_t from_us = s->run->world.now_us;
    for (unsigned i = 0; i < 4; i++) {
        move_leader(s);
    }
    serve_waiters(s, s->run->world.now_us - from_us);
}

static const struct node_group *seen_at(const struct stage *s, const struct sim_env *e)
{
    return watch_seen(&s->run->watch, GROUP, e->index);
}

static bool is_former_ahead(const struct stage *s)
{
    return seen_at(s, s->former)->last_index > seen_at(s, s->rival)->last_index;
}

static struct sim_env *find_rival(const struct stage *s, const struct sim_env *leader)
{
    for (struct sim_env *e = s->run->nodes; e < s->run->nodes + s->run->plan.nodes; e++) {
        if (e != leader && e != s->former && seen_at(s, e)->is_voter) {
            return e;
        }
    }
    check(s, false, "the group has no third voter");
    return s->former;
}

/* The third voter misses a grant before the leader dies, so only the former leader can win. */
static void elect_former(struct stage *s)
{
    struct sim_network *n = &s->run->network;
    struct sim_env *leader = await_leader(s);
    check(s, leader != s->former, "the former leader is back too soon");
    s->rival = find_rival(s, leader);
    world_fault(n->world, SIM_FAULT_CUT);
    sim_network_cut(n, leader->index, s->rival->index);
    struct role role = {.name = 2, .ttl_ms = STORM_TTL_MS};
    lock_clients_cast(&s->run->lock_clients, &role)->main.node = leader->index;
    await(s, is_former_ahead, "the former leader gets no entries");
    if (is_running(s)) {
        world_fault(n->world, SIM_FAULT_KILL_LEADER);
        leader->is_kept_down = true;
        sim_env_crash(leader, SIM_CRASH_KILL);
        check(s, await_leader(s) == s->former, "the former leader is not elected again");
        sim_network_uncut(n, leader->index, s->rival->index);
        sim_env_release(leader);
    }
}

static void rest_holders(struct stage *s, bool are_resting)
{
    for (unsigned i = 0; i < 2; i++) {
        s->holders[i]->role.is_dead = are_resting;
        lock_client_beat_later(s->holders[i], STORM_TTL_MS);
    }
}

/*
 * The process lives on, so it still has the deadlines of its first term, which pass meanwhile. The
 * holders rest during the election, or a renewal that waits for its end would replace those.
 */
static void tell_return(struct stage *s)
{
    cast_holders(s, STORM_TTL_MS);
    s->former = await_leader(s);
    uint64_t boot = s->former->boot;
    change_leader(s, s->former);
    run_for(s->run, STORM_TTL_MS * MS_US);
    rest_holders(s, true);
    elect_former(s);
    rest_holders(s, false);
    check(s, s->former->boot == boot, "the former leader has restarted");
    run_for(s->run, STORM_TTL_MS * MS_US);
    check_nothing_lost(s);
}

void run_leases(struct run *r)
{
    static void (*const stories[])(struct stage * s) = {
        tell_moves,
        tell_long_wait,
        tell_storm,
        tell_stalls,
        tell_dead_holders,
        tell_return,
    };
    stories[r->plan.story % COUNT_OF(stories)](&(struct stage){.run = r});
}
