#include "sim/plans/goals.h"

#include "sim/run_internal.h"

#define PURSUIT_US (60 * SECOND_US)
/* Nearly all runs of the plan `spread` must be gentle. Exactly one in so many is not. */
#define ROUGH_SPREAD_PERIOD 16u

/* No seed matches two rows. */
static const struct {
    enum plan_kind kind;
    unsigned period;
    unsigned remainder;
    enum run_content goal;
} goals[] = {
    {PLAN_BACKUPS, 10, 0, RUN_INTO_ONE},
    {PLAN_BACKUPS, 10, 1, RUN_INTO_THREE},
    {PLAN_BACKUPS, 10, 3, RUN_INTO_SIX},
    {PLAN_BACKUPS, 10, 5, RUN_ABORTED},
    {PLAN_BACKUPS, 10, 6, RUN_RESUMED},
    {PLAN_BACKUPS, 5, 2, RUN_BACKUPS},
    {PLAN_BACKUPS, 10, 8, RUN_BACKUPS},
    {PLAN_BACKUPS, 10, 9, RUN_BACKUPS},
    {PLAN_COMBINED, 5, 0, RUN_SEQUENCED},
    {PLAN_COMBINED, 10, 7, RUN_CARRIER_KILLED + DEATH_GATEWAY_COMMITTED},
    {PLAN_COMBINED, 10, 9, RUN_CARRIER_KILLED + DEATH_GATEWAY_SOME_YES},
    {PLAN_COPIES, 2, 1, RUN_CLONES},
    {PLAN_EVICTIONS, 10, 3, RUN_EVICTIONS_FULL},
    {PLAN_EVICTIONS, 20, 5, RUN_EVICTIONS_MOVED},
    {PLAN_EVICTIONS, 20, 15, RUN_EVICTIONS_UPGRADED},
    {PLAN_EVICTIONS, 4, 0, RUN_EVICTIONS},
    {PLAN_FIVE, 6, 4, RUN_OUTAGE_TO_THREE},
    {PLAN_FIVE, 2, 1, RUN_OUTAGE_OF_PAIR},
    {PLAN_HOSTS, 2, 1, RUN_OUTAGE_OF_HOST},
    {PLAN_HOSTS, 10, 8, RUN_OUTAGE_OF_ZONE},
    {PLAN_LARGE, 4, 0, RUN_LISTINGS_IN_SIXTEEN},
    {PLAN_RECOVERY, 8, 5, RUN_RECOVERY_SPLIT},
    {PLAN_SPREAD, 12, 5, RUN_ZONES},
    {PLAN_SPREAD, 12, 6, RUN_WEIGHTS},
    {PLAN_SPREAD, 12, 7, RUN_REWEIGHED},
    {PLAN_SPREAD, 12, 9, RUN_BURIED},
    {PLAN_SPREAD, 12, 11, RUN_SKEWED},
    {PLAN_SUBSCRIBERS, 5, 0, RUN_SPARED},
    {PLAN_VOLUMES, 10, 3, RUN_GAVE_WAY},
    {PLAN_VOLUMES, 10, 7, RUN_VOLUME_LATE},
    {PLAN_ZNODES, 20, 10, RUN_ZNODES_ELECTIONS},
    {PLAN_ZNODES, 20, 13, RUN_ZNODES_FULL},
    {PLAN_ZNODES, 20, 16, RUN_ZNODES_UPGRADED},
};

enum run_content goal_pick(enum plan_kind forced, const struct plan *plan, uint64_t seed)
{
    if (forced == PLAN_COMBINED && plan->cache.is_on) {
        return RUN_EVICTIONS;
    }
    for (size_t i = 0; i < COUNT_OF(goals); i++) {
        if (goals[i].kind == forced && seed % goals[i].period == goals[i].remainder) {
            return goals[i].goal;
        }
    }
    return GOAL_NONE;
}

bool goal_fits(enum run_content goal, const struct plan *plan, uint64_t seed)
{
    if (plan->kind == PLAN_SPREAD && plan->admin.is_gentle == (seed % ROUGH_SPREAD_PERIOD == 0)) {
        return false;
    }
    switch ((unsigned)goal) {
    case RUN_EVICTIONS_FULL:
    case RUN_ZNODES_FULL:
        return plan->faults.weight[SIM_FAULT_FILL] > 0 && !plan->admin.is_on;
    case RUN_EVICTIONS_UPGRADED:
    case RUN_ZNODES_UPGRADED:
        return plan->env.older_build_per_mille > 0;
    case RUN_EVICTIONS_MOVED:
        return plan->admin.is_on;
    case RUN_ZNODES_ELECTIONS:
        return plan->znodes.has_elections;
    case RUN_ZONES:
        return plan->spread.has_zones;
    case RUN_WEIGHTS:
        return plan->spread.has_weights;
    case RUN_REWEIGHED:
        return plan->spread.has_reweighing;
    case RUN_BURIED:
        return plan->spread.has_death;
    case RUN_SKEWED:
        return plan->spread.has_skew;
    case RUN_OUTAGE_OF_ZONE:
        return plan->zones[0] != NULL && plan->founders == plan->nodes;
    case RUN_SPARED:
        return plan->story == STORY_SPARED;
    case RUN_GAVE_WAY:
        return !plan->env.awaits_init && plan->nodes > plan->founders;
    default:
        return true;
    }
}

bool goal_fits_restore(enum run_content goal, const struct plan *plan)
{
    return (goal != RUN_INTO_ONE || plan->founders == 1) &&
           (goal != RUN_INTO_THREE || plan->founders == 3) &&
           (goal != RUN_INTO_SIX || plan->founders == PLAN_NODES_MAX);
}

void goal_pursue(struct run *r)
{
    bool is_of_restore = r->plan.kind == PLAN_BACKUPS && r->goal != RUN_BACKUPS;
    if (is_of_restore || r->plan.faults_us == 0) {
        return;
    }
    uint64_t until_us = r->world.now_us + world_paced(&r->world, PURSUIT_US);
    while (run_lacks_goal(r) && r->world.now_us < until_us) {
        /* Nodes restart with the newest build from now on, because the goal may need its level. */
        for (unsigned i = 0; i < r->plan.nodes; i++) {
            r->nodes[i].options.older_build_per_mille = 0;
        }
        run_for(r, SECOND_US);
    }
}
