/* These are the stories of the plans `spared` and `apart`. */
#include "base/level.h"
#include "sim/run_internal.h"

#define TICK_US (20 * MS_US)
#define PATIENCE_US (30 * SECOND_US)
/* In this time the last messages of a publisher arrive, and nodes that have met exchange a poll. */
#define REST_US (200 * MS_US)
#define PAUSE_US_MAX (7 * SECOND_US)
#define LASTING_CUT_US (18 * SECOND_US)
#define ACTS 3u

static bool is_whole(const struct run *r)
{
    for (unsigned a = 0; a < r->plan.nodes; a++) {
        const struct sim_env *e = &r->nodes[a];
        if (e->is_vacant) {
            continue;
        }
        if (e->is_stopping || e->number == 0 || !sim_env_has_level(e, LEVEL_NEWEST)) {
            return false;
        }
        for (unsigned b = 0; b < a; b++) {
            if (!r->nodes[b].is_vacant && !sim_network_is_linked(&r->network, a, b)) {
                return false;
            }
        }
    }
    return orders_are_done(&r->admin.orders) && watch_is_placed(&r->watch) &&
           watch_can_commit(&r->watch);
}

/* Returns a bit for each group of which the machine has a replica. */
static uint64_t copies_of(const struct run *r, unsigned machine)
{
    uint64_t copies = 0;
    for (uint32_t g = 1; g < r->watch.group_count; g++) {
        copies |= watch_seen(&r->watch, g, machine)->is_here ? (uint64_t)1 << g : 0;
    }
    return copies;
}

static void await_whole(struct run *r)
{
    uint64_t until_us = r->world.now_us + world_paced(&r->world, PATIENCE_US);
    for (unsigned ticks = 0;
         !r->world.is_failed && ticks < world_paced(&r->world, REST_US) / TICK_US;) {
        run_for(r, TICK_US);
        for (unsigned m = 0; m < r->plan.nodes; m++) {
            r->subscribers.copies_had[m] |= copies_of(r, m);
        }
        ticks = is_whole(r) ? ticks + 1 : 0;
        if (r->world.now_us > until_us) {
            world_fail(&r->world, "the cluster does not become whole again");
        }
    }
}

static struct sim_env *pick_member(struct run *r)
{
    unsigned machine = (unsigned)prng_below(&r->prng, r->plan.nodes);
    while (r->nodes[machine].is_vacant) {
        machine = (machine + 1) % r->plan.nodes;
    }
    return &r->nodes[machine];
}

/* Its publisher goes on as soon as the node is back, perhaps before that is linked to all. */
static void strike_idle(struct run *r, struct sim_env *e)
{
    struct sim_publisher *p = &r->subscribers.publishers[e->index];
    p->is_quiet = true;
    while (p->asker.is_busy && !r->world.is_failed) {
        run_for(r, TICK_US);
    }
    run_for(r, world_paced(&r->world, REST_US));
    uint64_t way = prng_below(&r->prng, 3);
    if (way == 0) {
        uint64_t us = prng_between(&r->prng, REST_US, PAUSE_US_MAX);
        sim_env_pause(e, us);
        run_for(r, us);
    } else {
        sim_env_crash(e, way == 1 ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS);
    }
    p->is_quiet = false;
}

/* One machine is spare, so joins and removals take turns. */
static void change_member(struct run *r, struct sim_env *e)
{
    for (struct sim_env *spare = r->nodes; spare < r->nodes + r->plan.nodes; spare++) {
        if (spare->is_vacant) {
            r->subscribers.victim = spare;
            sim_env_renew(spare);
            sim_env_set_seeds(spare, SIM_PORT_PEER);
            sim_env_release(spare);
            return;
        }
    }
    orders_wish(&r->admin.orders, e->number, MAP_REMOVING, false);
}

static void act(struct run *r)
{
    struct sim_env *e = pick_member(r);
    r->subscribers.victim = e;
    if (r->plan.admin.is_on && prng_chance(&r->prng, 600)) {
        change_member(r, e);
    } else if (prng_chance(&r->prng, 500)) {
        sim_env_stop(e);
    } else {
        strike_idle(r, e);
    }
}

/* Only a node that loses a copy may disconnect its subscribers of key events. */
static void tell_spared(struct run *r)
{
    struct subscribers *s = &r->subscribers;
    await_whole(r);
    s->must_stay = true;
    for (unsigned i = 0; i < ACTS && !r->world.is_failed; i++) {
        for (unsigned m = 0; m < r->plan.nodes; m++) {
            s->copies_had[m] = copies_of(r, m);
            s->dropped_from_keys[m] = 0;
        }
        act(r);
        await_whole(r);
        for (unsigned m = 0; m < r->plan.nodes; m++) {
            bool has_lost_copy = (s->copies_had[m] & ~copies_of(r, m)) != 0;
            if (s->dropped_from_keys[m] > 0 && !has_lost_copy && &r->nodes[m] != s->victim) {
                world_fail(&r->world,
                           "%s drops a subscriber of key events without need",
                           r->nodes[m].name);
            }
        }
    }
}

/* Healing would reveal every gap, so two nodes stay apart for longer than a subscriber waits. */
static void tell_lasting_cut(struct run *r)
{
    unsigned a = (unsigned)prng_below(&r->prng, r->plan.nodes);
    unsigned b = (a + 1 + (unsigned)prng_below(&r->prng, r->plan.nodes - 1)) % r->plan.nodes;
    faults_start(&r->faults);
    run_for(r, SECOND_US);
    world_fault(&r->world, SIM_FAULT_CUT);
    links_cut_between(&r->faults.links, a, b, world_paced(&r->world, LASTING_CUT_US));
    run_for(r, world_paced(&r->world, LASTING_CUT_US) - r->plan.faults_us);
}

void run_subscribers(struct run *r)
{
    if (r->plan.kind == PLAN_SPARED) {
        tell_spared(r);
    } else {
        tell_lasting_cut(r);
    }
}
