/*
 * The nodes scrub all through the run, and may find nothing but damage. At its end one replica has
 * a row changed, lost or added, which the next scrub must find and heal.
 */
#include <inttypes.h>

#include "base/level.h"
#include "sim/checkers/excuses.h"
#include "sim/checkers/repeats.h"
#include "sim/machine/env_scrub.h"
#include "sim/run_internal.h"

#define HEAL_PATIENCE_US (120 * SECOND_US)
#define ORDER_US (500 * MS_US)
#define COPIES_MIN 3u

static uint64_t count_findings(void)
{
    return times_reached("scrub: a replica is outvoted") + times_reached("scrub: no majority");
}

static bool is_replaced(const struct run *r)
{
    const struct altered_replica *a = &r->altered;
    return watch_seen(&r->watch, a->group, a->machine)->replica_id != a->id;
}

static bool is_refilled(const struct run *r)
{
    return watch_is_placed(&r->watch) && watch_is_led(&r->watch);
}

/* A scrub waits for all members, and needs three of them to outvote one. */
static bool can_be_healed(const struct run *r, uint32_t group, const struct sim_env *e)
{
    if (!sim_env_is_running(e) || !watch_seen(&r->watch, group, e->index)->is_here ||
        node_level(e->node) < LEVEL_SCRUB || watch_has_refusal(&r->watch)) {
        return false;
    }
    const struct map_group *row = &node_map(e->node)->groups[group];
    for (uint32_t i = 0; i < row->count; i++) {
        if (map_node(node_map(e->node), row->replicas[i].node)->health != MAP_UP) {
            return false;
        }
    }
    return map_count_voters(row) >= COPIES_MIN;
}

static void heal_altered_replica(struct run *r)
{
    uint32_t group = 1 + (uint32_t)prng_below(&r->prng, r->watch.group_count - 1);
    uint32_t leader = watch_leader(&r->watch, group);
    bool strikes_leader = leader != WATCH_NOBODY && prng_chance(&r->prng, 300);
    struct sim_env *e = &r->nodes[strikes_leader ? leader : run_pick_node(r)];
    if (!can_be_healed(r, group, e) || !sim_env_alter_row(e, group, &r->prng)) {
        return;
    }
    uint64_t before = count_findings();
    uint64_t id = watch_seen(&r->watch, group, e->index)->replica_id;
    bool had_rotten_rows = e->has_rotten_rows;
    world_trace(&r->world, "%s: a row of group %" PRIu32 " is altered", e->name, group);
    r->altered = (struct altered_replica){id, group, e->index};
    r->watch.are_terms_fixed = false;
    e->has_rotten_rows = e->has_had_altered_row = true;
    run_expect(r, is_replaced, HEAL_PATIENCE_US, "no scrub finds an altered row");
    e->has_rotten_rows = had_rotten_rows;
    run_expect(r, is_refilled, HEAL_PATIENCE_US, "an outvoted replica is not filled anew");
    if (run_goes_on(r) && count_findings() > before + 1) {
        world_fail(&r->world, "one altered row has led to several findings");
    }
}

static bool have_scrubs_ended(const struct run *r)
{
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        if (sim_env_is_scrubbing(&r->nodes[i])) {
            return false;
        }
    }
    return true;
}

/* Returns true once the machine is rebuilt, or all its rows are read and its log is new. */
static bool is_clean(const struct sim_env *e, uint64_t order, uint64_t segment)
{
    return !e->is_rotten ||
           (sim_env_is_running(e) && !e->is_stopping && sim_env_is_scrubbed(e, order) &&
            sim_env_log_segment(e, true) > segment);
}

void run_scrub_rot(struct run *r, struct sim_env *e)
{
    if (!run_goes_on(r) || !sim_env_is_running(e) || !(e->is_rotten || e->loses_rows)) {
        return;
    }
    if (excuse_if(EXCUSE_NO_SCRUB_YET, node_level(e->node) < LEVEL_SCRUB) ||
        excuse_if(EXCUSE_NOTHING_TO_SCRUB, !sim_env_has_replicas(e))) {
        sim_env_rebuild(e);
        return;
    }
    uint64_t order = r->world.now_us;
    uint64_t segment = sim_env_log_segment(e, false);
    uint64_t patience_us = world_paced(&r->world, HEAL_PATIENCE_US);
    uint64_t until_us = r->world.now_us + patience_us;
    e->loses_rows = false;
    while (run_goes_on(r) && !is_clean(e, order, segment)) {
        for (unsigned i = 0; i < r->plan.nodes; i++) {
            sim_env_order_scrub(&r->nodes[i], order);
        }
        run_for(r, ORDER_US);
        /* A scrub waits for a member whose link cannot carry the load, so the operator eases it. */
        r->workload.is_light |= r->world.now_us > order + patience_us / 4;
        if (r->world.now_us > until_us) {
            world_fail(&r->world, "no scrub cleans %s", e->name);
        }
    }
    sim_env_forget_damage(e);
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        sim_env_order_scrub(&r->nodes[i], 0);
    }
}

void run_scrubs_stop(struct run *r)
{
    for (unsigned i = 0; r->plan.env.scrub_interval_ms > 0 && i < r->plan.nodes; i++) {
        sim_env_stop_scrubs(&r->nodes[i]);
    }
}

void run_scrubs_end(struct run *r)
{
    if (!run_goes_on(r) || r->plan.env.scrub_interval_ms == 0) {
        return;
    }
    const uint64_t *faults = r->world.fault_count;
    uint64_t harms = faults[SIM_FAULT_ROT] + faults[SIM_FAULT_LOSE_ROWS];
    if (count_findings() > 0 && harms == 0) {
        world_fail(&r->world, "a scrub reports a difference that no fault has made");
    }
    /* Evictions sample the rows, and backups that are still running would copy them. */
    if (r->watch.group_count > 1 && !r->plan.cache.is_on && !plan_has_backups(&r->plan)) {
        heal_altered_replica(r);
    }
    run_scrubs_stop(r);
    run_expect(r, have_scrubs_ended, HEAL_PATIENCE_US, "the step of a scrub does not end");
}
