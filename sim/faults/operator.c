#include "sim/faults/operator.h"

#include "base/assert.h"
#include "planning/placement/map_edit.h"
#include "planning/placement/planner.h"

#define PURPOSE_OPERATOR 941u
#define TICK_US (50 * MS_US)
#define WAIT_US (4 * SECOND_US) /* for a change to end before the next action */
#define GENTLE_GAP_US (2 * SECOND_US)
#define VACANCY_WAIT_US (10 * SECOND_US) /* for a removal to free a machine without force */
/* This leaves room for guests that are admitted after they have died. */
#define NUMBERS_MAX (ROSTER_NUMBERS_MAX / 2)

static const struct map *map_of(const struct admin *o)
{
    return o->watch->roster.map;
}

/* ---- what the operator sees ------------------------------------------------------------------ */

static bool is_listed(const struct admin *o, const struct sim_env *e)
{
    return !e->is_vacant && !e->is_removed && map_has_node(map_of(o), e->number);
}

static bool is_drained(const struct admin *o, const struct sim_env *e)
{
    return is_listed(o, e) && o->orders.wishes[e->number].state == MAP_DRAINING;
}

static bool is_staying(const struct admin *o, const struct sim_env *e)
{
    return !e->is_vacant && !e->is_removed && !is_drained(o, e);
}

static bool is_guest(const struct admin *o, const struct sim_env *e)
{
    (void)o;
    return !e->is_vacant && e->number == 0;
}

static unsigned count(const struct admin *o,
                      bool (*is)(const struct admin *o, const struct sim_env *e))
{
    unsigned found = 0;
    for (unsigned i = 0; i < o->network->machine_count; i++) {
        found += is(o, o->network->machines[i]) ? 1 : 0;
    }
    return found;
}

/* A number without a machine may be that of a guest which has yet to hear of it. */
static bool is_dead(const struct admin *o, uint32_t number)
{
    const struct sim_env *e = roster_machine(&o->watch->roster, number);
    return e != NULL ? e->is_vacant : count(o, is_guest) == 0;
}

/* Returns a dead node that nobody has asked to remove, or 0. */
static uint32_t find_unburied(const struct admin *o)
{
    for (uint32_t n = 1; n <= map_of(o)->node_count; n++) {
        if (o->orders.wishes[n].state != MAP_REMOVING && is_dead(o, n)) {
            return n;
        }
    }
    return 0;
}

/* Returns whether some group still counts on a replica whose data is lost. */
static bool has_loss(const struct admin *o)
{
    for (uint32_t n = 1; n <= map_of(o)->node_count; n++) {
        const struct sim_env *e = roster_machine(&o->watch->roster, n);
        bool is_lost = e == NULL || e->is_vacant || e->is_waiting_for_operator ||
                       !watch_is_whole(o->watch, e->index);
        if (is_lost && map_count_replicas(map_of(o), n) > 0) {
            return true;
        }
    }
    return false;
}

static bool has_spare(const struct admin *o)
{
    return !o->has_forced && !has_loss(o) &&
           roster_voters_least(&o->watch->roster) >= PLANNER_COPIES;
}

static bool is_restarting(const struct admin *o, const struct sim_env *e)
{
    (void)o;
    return !e->is_vacant && !e->is_up;
}

bool admin_may_kill(const struct admin *o, const struct sim_env *e)
{
    return !o->options.is_gentle || e->number == 0 ||
           (o->world->now_us >= o->killed_us + world_paced(o->world, GENTLE_GAP_US) &&
            count(o, is_restarting) == 0 && has_spare(o) && watch_can_spare(o->watch, e->index));
}

static bool has_old_address(const struct admin *o, const struct sim_env *e)
{
    return !e->is_vacant &&
           (!map_has_node(map_of(o), e->number) ||
            strcmp(map_node(map_of(o), e->number)->profile.peer, e->addresses[SIM_PORT_PEER]) != 0);
}

/* ---- actions; each returns false if it does not suit this machine now ------------------------ */

static enum sim_crash pick_crash(struct admin *o)
{
    return prng_chance(&o->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS;
}

/* Some new machines take over the address of the one that they replace. */
static void set_up(struct admin *o, struct sim_env *e)
{
    sim_env_renew(e);
    if (prng_chance(&o->prng, 500)) {
        sim_env_move(e);
    }
    sim_env_set_seeds(e, prng_chance(&o->prng, 200) ? SIM_PORT_CLIENT : SIM_PORT_PEER);
    sim_env_release(e);
}

void admin_replace(struct admin *o, unsigned machines)
{
    for (unsigned i = 0; i < o->network->machine_count; i++) {
        if ((machines >> i & 1) != 0) {
            set_up(o, o->network->machines[i]);
        }
    }
}

static bool join(struct admin *o, struct sim_env *e)
{
    if (!e->is_vacant || (o->unreachable >> e->index & 1) != 0 ||
        (map_of(o)->node_count >= NUMBERS_MAX && !o->is_finishing)) {
        return false;
    }
    set_up(o, e);
    return true;
}

static bool is_member(const struct admin *o, const struct sim_env *e)
{
    return is_listed(o, e) && !is_drained(o, e) &&
           map_node(map_of(o), e->number)->state == MAP_MEMBER;
}

static bool is_needed(const struct admin *o, const struct sim_env *e)
{
    bool has_heir = e->options.host == 0;
    for (unsigned i = 0; i < o->network->machine_count; i++) {
        const struct sim_env *other = o->network->machines[i];
        has_heir |= other != e && sim_env_shares_host(e, other) && is_member(o, other);
    }
    return o->options.nodes_min > 0 && !is_drained(o, e) &&
           (!has_heir || count(o, is_member) <= o->options.nodes_min);
}

static bool drain(struct admin *o, struct sim_env *e)
{
    if (!is_listed(o, e) || is_drained(o, e) || is_needed(o, e)) {
        return false;
    }
    orders_wish(&o->orders, e->number, MAP_DRAINING, false);
    return true;
}

static bool undrain(struct admin *o, struct sim_env *e)
{
    if (!is_drained(o, e)) {
        return false;
    }
    orders_wish(&o->orders, e->number, MAP_MEMBER, false);
    return true;
}

static bool remove_live(struct admin *o, struct sim_env *e)
{
    if (!is_listed(o, e) || is_needed(o, e) ||
        count(o, is_staying) < map_copies(map_of(o)) + (is_drained(o, e) ? 0 : 1)) {
        return false;
    }
    orders_wish(&o->orders, e->number, MAP_REMOVING, false);
    return true;
}

static bool remove_dead(struct admin *o, struct sim_env *e)
{
    uint32_t number = find_unburied(o);
    (void)e;
    if (number != 0) {
        orders_wish(&o->orders, number, MAP_REMOVING, false);
    }
    return number != 0;
}

/* It forces out a dead node if there is one. Otherwise it needs a cluster that has lost nothing. */
static bool force(struct admin *o, struct sim_env *e)
{
    uint32_t dead = find_unburied(o);
    bool is_live = dead == 0 && is_listed(o, e) && has_spare(o);
    if (!o->options.may_force || count(o, is_staying) < PLANNER_COPIES - (dead != 0 ? 1 : 0) ||
        (dead == 0 && !is_live)) {
        return false;
    }
    bool is_drain = is_live && prng_chance(&o->prng, 500);
    o->has_forced = true;
    orders_wish(&o->orders,
                is_live ? e->number : dead,
                is_drain ? MAP_DRAINING : MAP_REMOVING,
                true);
    return true;
}

static bool leave_one(struct admin *o, struct sim_env *e)
{
    if (!o->options.may_force || !is_listed(o, e) || has_loss(o) || count(o, is_staying) != 2 ||
        !orders_are_done(&o->orders) || !map_would_leave_one(map_of(o), e->number)) {
        return false;
    }
    o->has_forced = true;
    orders_wish(&o->orders, e->number, MAP_REMOVING, true);
    return true;
}

bool admin_lose(struct admin *o, struct sim_env *e)
{
    if (!e->is_up || !(e->number == 0 || (has_spare(o) && admin_may_kill(o, e)))) {
        return false;
    }
    world_trace(o->world, "%s dies for good", e->name);
    sim_env_vacate(e, pick_crash(o));
    if (o->first_dead == 0 && map_count_replicas(map_of(o), e->number) > 0) {
        o->first_dead = e->number;
        o->nodes_then = map_of(o)->node_count;
        o->changes.has_death = true;
    }
    return true;
}

/* The node may have been declared out, or removed, meanwhile. */
static bool revive(struct admin *o, struct sim_env *e)
{
    if (!e->is_vacant || e->number == 0) {
        return false;
    }
    world_trace(o->world, "%s comes back after all", e->name);
    if (map_has_node(map_of(o), e->number) && map_node(map_of(o), e->number)->health == MAP_OUT) {
        reached("sim: a node comes back after --down-out");
    }
    e->is_vacant = false;
    sim_env_release(e);
    return true;
}

static bool rebuild(struct admin *o, struct sim_env *e)
{
    if (!is_listed(o, e) || !e->is_up || !has_spare(o) || !admin_may_kill(o, e) ||
        !watch_is_placed(o->watch)) {
        return false;
    }
    if (e->has_joined) {
        reached("sim: a node that has joined is rebuilt");
    }
    o->killed_us = o->world->now_us;
    sim_env_rebuild(e);
    return true;
}

/* A node finds the others through its map, or through seeds if those may have moved as well. */
static bool move(struct admin *o, struct sim_env *e)
{
    unsigned voters = roster_voters_least(&o->watch->roster);
    if (!is_listed(o, e) || !e->is_up || voters < PLANNER_VOTERS_MIN ||
        count(o, has_old_address) > 0 || node_map(e->node)->epoch != map_of(o)->epoch ||
        !admin_may_kill(o, e)) {
        return false;
    }
    sim_env_crash(e, pick_crash(o));
    sim_env_move(e);
    if (!has_spare(o) || prng_chance(&o->prng, 300)) {
        sim_env_set_seeds(e, SIM_PORT_PEER);
    }
    return true;
}

typedef bool (*action_fn)(struct admin *o, struct sim_env *e);

static bool act_anywhere(struct admin *o, action_fn action)
{
    unsigned machines = o->network->machine_count;
    unsigned first = (unsigned)prng_below(&o->prng, machines);
    for (unsigned i = 0; i < machines; i++) {
        if (action(o, o->network->machines[(first + i) % machines])) {
            return true;
        }
    }
    return false;
}

static void act(struct admin *o)
{
    static const action_fn actions[] = {
        join,       join,       join,        drain,       drain,       drain,       undrain,
        undrain,    undrain,    remove_live, remove_live, remove_dead, remove_dead, force,
        admin_lose, admin_lose, admin_lose,  revive,      rebuild,     move,
    };
    static const action_fn harmless[] =
        {join, join, join, drain, undrain, remove_live, remove_dead};
    bool is_short = count(o, is_staying) < PLANNER_COPIES && prng_chance(&o->prng, 300);
    action_fn action = o->options.nodes_min > 0 ? harmless[prng_below(&o->prng, COUNT_OF(harmless))]
                                                : actions[prng_below(&o->prng, COUNT_OF(actions))];
    bool is_pair = o->options.may_force && map_count_nodes(map_of(o)) == 2;
    if ((is_pair && prng_chance(&o->prng, 500) && act_anywhere(o, leave_one)) ||
        act_anywhere(o, is_short ? join : action)) {
        o->is_waiting = prng_chance(&o->prng, 400);
        uint64_t gap_us = o->is_waiting ? world_paced(o->world, WAIT_US)
                                        : prng_below(&o->prng, o->options.gap_us_max);
        o->act_us = o->world->now_us + gap_us;
    }
}

/* ---- finishing ------------------------------------------------------------------------------- */

/* A removed node cannot hear of that if none of the nodes that it knows is where it was. */
static bool switch_off(struct admin *o, struct sim_env *e)
{
    if (!e->is_removed || !sim_env_is_running(e) || map_has_node(map_of(o), e->number)) {
        return false;
    }
    const struct map *known = node_map(e->node);
    for (uint32_t n = 1; n <= known->node_count; n++) {
        const struct sim_env *other = roster_machine(&o->watch->roster, n);
        if (other != NULL && is_listed(o, other) &&
            strcmp(map_node(known, n)->profile.peer, other->addresses[SIM_PORT_PEER]) == 0) {
            return false;
        }
    }
    sim_env_vacate(e, SIM_CRASH_KILL);
    return true;
}

/* A drained third host keeps its votes, so a removal there waits for a sibling (MOVE-16). */
static void undrain_hosts(struct admin *o)
{
    struct sim_env *const *machines = o->network->machines;
    for (unsigned i = 0; i < o->network->machine_count; i++) {
        bool has_member = machines[i]->options.host == 0;
        for (unsigned j = 0; j < o->network->machine_count; j++) {
            has_member |=
                sim_env_shares_host(machines[i], machines[j]) && is_staying(o, machines[j]);
        }
        if (!has_member) {
            (void)undrain(o, machines[i]);
        }
    }
}

/*
 * Nodes that are being removed keep their votes until an heir has joined. If they are on all the
 * machines that could take one, only force ends the wait. A real operator would get another
 * machine.
 */
static bool force_vacancy(struct admin *o, struct sim_env *e)
{
    if (e->is_vacant || !e->is_removed || !map_has_node(map_of(o), e->number) ||
        o->orders.wishes[e->number].is_forced) {
        return false;
    }
    o->has_forced = true;
    o->crowded_us = 0;
    orders_wish(&o->orders, e->number, MAP_REMOVING, true);
    return true;
}

static void tidy(struct admin *o)
{
    undrain_hosts(o);
    bool is_crowded = count(o, is_staying) < map_copies(map_of(o)) && !act_anywhere(o, undrain) &&
                      !act_anywhere(o, join);
    o->crowded_us = is_crowded ? o->crowded_us + TICK_US : 0;
    if (o->crowded_us >= world_paced(o->world, VACANCY_WAIT_US)) {
        (void)act_anywhere(o, force_vacancy);
    }
    (void)remove_dead(o, NULL);
    (void)act_anywhere(o, switch_off);
}

void admin_finish(struct admin *o)
{
    o->is_finishing = true;
}

bool admin_is_done(const struct admin *o)
{
    return !o->options.is_on ||
           (count(o, is_staying) >= map_copies(map_of(o)) && find_unburied(o) == 0 &&
            orders_are_done(&o->orders) && watch_is_placed(o->watch));
}

/* ---- time ------------------------------------------------------------------------------------ */

static void note_changes(struct admin *o)
{
    const struct map *map = map_of(o);
    struct admin_changes *c = &o->changes;
    bool is_dead_gone = o->first_dead != 0 && map_node(map, o->first_dead)->state == MAP_GONE;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        const struct map_replica *r = map_replica(map, 0, n);
        const struct sim_env *e = roster_machine(&o->watch->roster, n);
        bool is_new = e != NULL && e->has_joined && r != NULL && r->role != MAP_NONE;
        c->has_joined |= is_new;
        c->has_replaced |= is_new && is_dead_gone && n > o->nodes_then;
        c->has_drained |=
            map_node(map, n)->state == MAP_DRAINING && map_count_replicas(map, n) == 0;
    }
}

static void fire_tick(void *owner, void *item, uint64_t tag)
{
    struct admin *o = owner;
    (void)item;
    (void)tag;
    bool is_quiet = orders_are_done(&o->orders) && watch_is_placed(o->watch);
    if (!is_quiet && !o->is_finishing) {
        tally_add(&o->amid, o->world, o->workload->operations - o->operations_seen);
    }
    o->operations_seen = o->workload->operations;
    note_changes(o);
    if (o->is_finishing) {
        tidy(o);
    } else if (o->options.gap_us_max > 0 &&
               (o->world->now_us >= o->act_us || (o->is_waiting && is_quiet))) {
        act(o);
    }
    orders_tick(&o->orders);
    world_schedule(o->world, TICK_US, fire_tick, o, NULL, 0);
}

void admin_init(struct admin *o,
                const struct workload *workload,
                const struct watch *watch,
                const struct admin_options *options)
{
    *o = (struct admin){
        .world = workload->world,
        .network = workload->network,
        .watch = watch,
        .workload = workload,
        .options = *options,
    };
    o->prng = world_prng(o->world, PURPOSE_OPERATOR);
    orders_init(&o->orders, &watch->roster);
}

void admin_deinit(struct admin *o)
{
    orders_deinit(&o->orders);
}

void admin_start(struct admin *o)
{
    if (o->options.is_on) {
        world_schedule(o->world, 4 * TICK_US, fire_tick, o, NULL, 0);
    }
}
