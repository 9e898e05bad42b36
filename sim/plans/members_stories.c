#include "sim/plans/members_stories.h"

#include "base/assert.h"
#include "replication/peer/peers.h"

#define PURPOSE_SCENARIOS 943u
#define TICK_US (20 * MS_US)
#define GROUP 1u
#define REJOINS 100u
/* Data that waits for less than PEER_SILENCE_MS still arrives on its connection. */
#define LATE_US_MAX (2500 * MS_US)
#define HEIRS 4u
/* By then the heir's connections have ended, and with them the votes that it first asked for. */
#define CUT_US ((PEER_SILENCE_MS + 2 * PEER_KEEPALIVE_MS) * MS_US)
#define NEWS_US_MAX (600 * MS_US)
#define RETURN_US (3 * SECOND_US)
#define HAND_OVER_US (5 * SECOND_US)
#define LEARNERS 4u
#define VOTERS 3u
/* This is time enough for a learner to get an entry and sync it. */
#define CONFIDE_US (500 * MS_US)
#define ELECTION_US (15 * SECOND_US)

void scenario_init(struct scenario *s,
                   enum scenario_kind kind,
                   struct admin *admin,
                   struct links *links)
{
    *s = (struct scenario){.kind = kind, .admin = admin, .links = links};
    s->prng = world_prng(admin->world, PURPOSE_SCENARIOS);
}

bool scenario_is_done(const struct scenario *s)
{
    static const unsigned rounds[] = {
        [SCENARIO_REJOINS] = REJOINS,
        [SCENARIO_HEIRS] = HEIRS,
        [SCENARIO_LEARNERS] = LEARNERS,
    };
    return s->rounds >= rounds[s->kind];
}

static void enter(struct scenario *s, enum scenario_phase phase)
{
    s->phase = phase;
    s->since_us = s->admin->world->now_us;
}

static bool has_lasted(const struct scenario *s, uint64_t us)
{
    return s->admin->world->now_us >= s->since_us + us;
}

static bool is_whole(const struct scenario *s)
{
    return orders_are_done(&s->admin->orders) && watch_is_placed(s->admin->watch) &&
           watch_is_led(s->admin->watch);
}

static bool has_left(const struct scenario *s)
{
    return map_count_replicas(s->admin->watch->roster.map, s->member->number) == 0;
}

static struct node_group group_at(const struct sim_env *e)
{
    struct node_group group;
    node_group(e->node, GROUP, &group);
    return group;
}

/* Calls fn for both directions of each link of `e`, except the one to `spared`, which may be NULL.
 */
static void each_link(const struct sim_env *e,
                      const struct sim_env *spared,
                      void (*fn)(struct sim_network *n, unsigned from, unsigned to))
{
    struct sim_network *n = e->network;
    for (unsigned i = 0; i < n->machine_count; i++) {
        if (i != e->index && n->machines[i] != spared) {
            fn(n, i, e->index);
            fn(n, e->index, i);
        }
    }
}

/* Ends a round: the member that has left is wished back, until all is in place again. */
static void take_back(struct scenario *s)
{
    if (s->phase == SCENARIO_LEAVING && has_left(s)) {
        orders_wish(&s->admin->orders, s->member->number, MAP_MEMBER, false);
        enter(s, SCENARIO_RETURNING);
    } else if (s->phase == SCENARIO_RETURNING && is_whole(s)) {
        s->rounds++;
        enter(s, SCENARIO_WHOLE);
    }
}

/* ---- rejoins --------------------------------------------------------------------------------- */

/* The member gets its maps from the third node, so what waits here may meet its next replica. */
static void hold_messages(struct scenario *s)
{
    struct sim_network *n = s->admin->network;
    unsigned other = (s->member->index + 1 + (unsigned)prng_below(&s->prng, 2)) % n->machine_count;
    if (prng_chance(&s->prng, 300)) {
        (void)sim_network_delay_last_bytes(n);
        return;
    }
    world_fault(n->world, SIM_FAULT_CUT);
    links_cut_between(s->links, s->member->index, other, prng_below(&s->prng, LATE_US_MAX));
}

static void tick_rejoins(struct scenario *s)
{
    if (s->phase == SCENARIO_WHOLE) {
        hold_messages(s);
        orders_wish(&s->admin->orders, s->member->number, MAP_DRAINING, true);
        enter(s, SCENARIO_LEAVING);
    } else {
        take_back(s);
    }
}

/* ---- heirs ----------------------------------------------------------------------------------- */

/* What the heir hears comes late, or it would learn the map and be gone before it campaigns. */
static void delay_news(struct scenario *s, uint64_t us_max)
{
    struct sim_network *n = s->admin->network;
    for (unsigned i = 0; i < n->machine_count; i++) {
        n->links[i][s->member->index].delay_us_max = us_max;
    }
}

/* The heir is the first to raise its term, and nobody has heard of that yet. */
static void heir_turned(struct scenario *s, struct sim_env *e)
{
    s->has_handed_back = s->has_handed_back || (e == s->leader && group_at(e).is_transferring);
    if (s->phase != SCENARIO_HANDING_OVER || group_at(e).term <= s->term ||
        !group_at(s->leader).is_transferring) {
        return;
    }
    world_trace(e->world, "%s is cut off as it takes over", e->name);
    world_fault(e->world, SIM_FAULT_ISOLATE);
    s->member = e;
    each_link(e, NULL, sim_network_cut);
    orders_wish(&s->admin->orders, s->leader->number, MAP_MEMBER, false);
    orders_wish(&s->admin->orders, e->number, MAP_DRAINING, false);
    enter(s, SCENARIO_LEAVING);
}

static void watch_return(struct scenario *s)
{
    if (!s->has_handed_back && (watch_leader(s->admin->watch, GROUP) != s->leader->index ||
                                group_at(s->leader).term != s->term)) {
        world_fail(s->admin->world, "%s has come back and deposed the leader", s->member->name);
    } else if (has_lasted(s, RETURN_US) && is_whole(s)) {
        delay_news(s, 0);
        orders_wish(&s->admin->orders, s->member->number, MAP_MEMBER, false);
        s->rounds++;
        enter(s, SCENARIO_WHOLE);
    }
}

static void note_leader(struct scenario *s)
{
    uint32_t leader = watch_leader(s->admin->watch, GROUP);
    ensure(leader != WATCH_NOBODY);
    s->leader = s->admin->network->machines[leader];
    s->term = group_at(s->leader).term;
}

static void tick_heirs(struct scenario *s)
{
    if (s->phase == SCENARIO_WHOLE && is_whole(s)) {
        note_leader(s);
        orders_wish(&s->admin->orders, s->leader->number, MAP_DRAINING, false);
        enter(s, SCENARIO_HANDING_OVER);
    } else if (s->phase == SCENARIO_HANDING_OVER && has_lasted(s, HAND_OVER_US)) {
        world_fail(s->admin->world, "%s is drained, and does not hand over", s->leader->name);
    } else if (s->phase == SCENARIO_LEAVING && has_left(s) && has_lasted(s, CUT_US) &&
               watch_is_led(s->admin->watch)) {
        world_trace(s->admin->world, "%s is reconnected", s->member->name);
        note_leader(s);
        s->has_handed_back = group_at(s->leader).is_transferring;
        delay_news(s, NEWS_US_MAX);
        each_link(s->member, NULL, sim_network_uncut);
        enter(s, SCENARIO_RETURNING);
    } else if (s->phase == SCENARIO_RETURNING) {
        watch_return(s);
    }
}

/* ---- learners -------------------------------------------------------------------------------- */

static void drain_follower(struct scenario *s)
{
    struct sim_network *n = s->admin->network;
    note_leader(s);
    for (unsigned i = 0; i < n->machine_count; i++) {
        struct sim_env *e = n->machines[i];
        if (e != s->leader && group_at(e).is_voter) {
            s->member = e;
        }
        if (!group_at(e).is_voter) {
            s->learner = e;
        }
    }
    orders_wish(&s->admin->orders, s->member->number, MAP_DRAINING, false);
    enter(s, SCENARIO_PROMOTING);
}

/* A cut also holds back what the leader has sent in the turn that has just ended. */
static void confide(struct scenario *s, struct sim_env *leader)
{
    world_trace(leader->world, "%s reaches only %s", leader->name, s->learner->name);
    world_fault(leader->world, SIM_FAULT_LONE);
    s->leader = leader;
    s->term = group_at(leader).term;
    each_link(leader, s->learner, sim_network_cut);
    enter(s, SCENARIO_CONFIDING);
}

static void depose(struct scenario *s, struct sim_env *leader)
{
    world_trace(leader->world, "%s is cut off with a promotion", leader->name);
    world_fault(leader->world, SIM_FAULT_ISOLATE);
    s->deposed = leader;
    each_link(leader, NULL, sim_network_cut);
    enter(s, SCENARIO_SUCCEEDING);
}

/*
 * The rounds take turns at the two cases of G14. The learner is offered its own demotion, or the
 * first entry of a term while a deposed leader counts it as a voter.
 */
static void learner_turned(struct scenario *s, struct sim_env *e)
{
    struct node_group group = group_at(e);
    if (!group.is_leader) {
        return;
    }
    if (s->phase == SCENARIO_PROMOTING && group.voters > VOTERS && s->rounds % 2 == 0) {
        s->learner = s->member;
        s->promoted_index = group.last_index;
        enter(s, SCENARIO_DEMOTING);
    } else if (s->phase == SCENARIO_PROMOTING && group.voters > VOTERS) {
        depose(s, e);
    } else if ((s->phase == SCENARIO_DEMOTING && group.voters == VOTERS) ||
               (s->phase == SCENARIO_SUCCEEDING && e != s->deposed)) {
        confide(s, e);
    }
}

/* Without this, a fault that comes too late would let the scenario pass and show nothing. */
static void check_nobody_else_heard(const struct scenario *s)
{
    const struct sim_network *n = s->admin->network;
    uint32_t voters = group_at(s->leader).voters;
    for (unsigned i = 0; i < n->machine_count; i++) {
        const struct sim_env *e = n->machines[i];
        bool has_heard = s->deposed != NULL
                             ? e != s->deposed && group_at(e).voters > VOTERS
                             : e != s->leader && e != s->learner && group_at(e).voters == voters &&
                                   group_at(e).last_index > s->promoted_index;
        if (has_heard) {
            world_fail(n->world, "%s has a change of members that was kept from it", e->name);
        }
    }
}

static void kill_leader(struct scenario *s)
{
    check_nobody_else_heard(s);
    world_fault(s->admin->world, SIM_FAULT_KILL_LEADER);
    s->leader->is_kept_down = true;
    sim_env_crash(s->leader, SIM_CRASH_KILL);
    if (s->deposed != NULL) {
        each_link(s->deposed, NULL, sim_network_uncut);
        s->deposed = NULL;
    }
    enter(s, SCENARIO_ELECTING);
}

static void watch_election(struct scenario *s)
{
    uint32_t leader = watch_leader(s->admin->watch, GROUP);
    if (leader != WATCH_NOBODY && watch_seen(s->admin->watch, GROUP, leader)->term > s->term) {
        each_link(s->leader, s->learner, sim_network_uncut);
        sim_env_release(s->leader);
        enter(s, SCENARIO_LEAVING);
    } else if (has_lasted(s, ELECTION_US)) {
        world_fail(s->admin->world,
                   "no leader follows %s, which reached only %s (G14)",
                   s->leader->name,
                   s->learner->name);
    }
}

static void tick_learners(struct scenario *s)
{
    if (s->phase == SCENARIO_WHOLE && is_whole(s)) {
        drain_follower(s);
    } else if (s->phase == SCENARIO_CONFIDING && has_lasted(s, CONFIDE_US)) {
        kill_leader(s);
    } else if (s->phase == SCENARIO_ELECTING) {
        watch_election(s);
    } else {
        take_back(s);
    }
}

/* ---- time ------------------------------------------------------------------------------------ */

void scenario_turned(struct scenario *s, struct sim_env *e)
{
    if (s->kind == SCENARIO_HEIRS) {
        heir_turned(s, e);
    } else if (s->kind == SCENARIO_LEARNERS) {
        learner_turned(s, e);
    }
}

static void fire_tick(void *owner, void *item, uint64_t tag)
{
    static void (*const ticks[])(struct scenario * s) = {
        [SCENARIO_REJOINS] = tick_rejoins,
        [SCENARIO_HEIRS] = tick_heirs,
        [SCENARIO_LEARNERS] = tick_learners,
    };
    struct scenario *s = owner;
    (void)item;
    (void)tag;
    if (!scenario_is_done(s)) {
        ticks[s->kind](s);
        world_schedule(s->admin->world, TICK_US, fire_tick, s, NULL, 0);
    }
}

void scenario_start(struct scenario *s)
{
    struct sim_network *n = s->admin->network;
    s->member = n->machines[prng_below(&s->prng, n->machine_count)];
    fire_tick(s, NULL, 0);
}
