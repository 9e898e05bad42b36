#include "sim/scenarios.h"

#include "base/assert.h"
#include "peer/peers.h"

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
    return s->kind == SCENARIO_NONE || s->rounds >= (s->kind == SCENARIO_REJOINS ? REJOINS : HEIRS);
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
    if (s->phase == SCENARIO_LEAVING && has_left(s)) {
        orders_wish(&s->admin->orders, s->member->number, MAP_MEMBER, false);
        enter(s, SCENARIO_RETURNING);
    } else if (s->phase == SCENARIO_RETURNING && is_whole(s)) {
        s->rounds++;
        enter(s, SCENARIO_WHOLE);
    } else if (s->phase == SCENARIO_WHOLE) {
        hold_messages(s);
        orders_wish(&s->admin->orders, s->member->number, MAP_DRAINING, true);
        enter(s, SCENARIO_LEAVING);
    }
}

/* ---- heirs ----------------------------------------------------------------------------------- */

static void each_link(struct scenario *s,
                      void (*fn)(struct sim_network *n, unsigned from, unsigned to))
{
    struct sim_network *n = s->admin->network;
    for (unsigned i = 0; i < n->machine_count; i++) {
        if (i != s->member->index) {
            fn(n, i, s->member->index);
            fn(n, s->member->index, i);
        }
    }
}

/* What the heir hears comes late, or it would learn the map and be gone before it campaigns. */
static void delay_news(struct scenario *s, uint64_t us_max)
{
    struct sim_network *n = s->admin->network;
    for (unsigned i = 0; i < n->machine_count; i++) {
        n->links[i][s->member->index].delay_us_max = us_max;
    }
}

/* The heir is the first to raise its term, and nobody has heard of that yet. */
void scenario_turned(struct scenario *s, struct sim_env *e)
{
    if (s->phase != SCENARIO_HANDING_OVER || group_at(e).term <= s->term ||
        !group_at(s->leader).is_transferring) {
        return;
    }
    world_trace(e->world, "%s is cut off as it takes over", e->name);
    world_fault(e->world, SIM_FAULT_ISOLATE);
    s->member = e;
    each_link(s, sim_network_cut);
    orders_wish(&s->admin->orders, s->leader->number, MAP_MEMBER, false);
    orders_wish(&s->admin->orders, e->number, MAP_DRAINING, false);
    enter(s, SCENARIO_LEAVING);
}

static void watch_return(struct scenario *s)
{
    if (watch_leader(s->admin->watch, GROUP) != s->leader->index ||
        group_at(s->leader).term != s->term) {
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
        delay_news(s, NEWS_US_MAX);
        each_link(s, sim_network_uncut);
        enter(s, SCENARIO_RETURNING);
    } else if (s->phase == SCENARIO_RETURNING) {
        watch_return(s);
    }
}

/* ---- time ------------------------------------------------------------------------------------ */

static void fire_tick(void *owner, void *item, uint64_t tag)
{
    struct scenario *s = owner;
    (void)item;
    (void)tag;
    if (!scenario_is_done(s)) {
        (s->kind == SCENARIO_REJOINS ? tick_rejoins : tick_heirs)(s);
        world_schedule(s->admin->world, TICK_US, fire_tick, s, NULL, 0);
    }
}

void scenario_start(struct scenario *s)
{
    struct sim_network *n = s->admin->network;
    s->member = n->machines[prng_below(&s->prng, n->machine_count)];
    fire_tick(s, NULL, 0);
}
