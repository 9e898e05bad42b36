/* This file picks the plan `copies`, whose stories are in copies_stories.c. */
#include "base/level.h"
#include "base/limits.h"
#include "sim/plans/plan.h"

void plan_pick_copies(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    /* That story repeats a start number, which a cluster with lineages refuses. */
    bool is_older = prng_chance(p, 170) && !plan_has(plan, rows_of_kind(SWARM_CLIENT));
    o->older_level = prng_chance(p, 500) ? LEVEL_FIRST : LEVEL_LINEAGE - 1;
    plan_set_founders(plan, prng_chance(p, 200) ? PLAN_FOUNDERS_MAX : 3);
    plan->nodes = is_older              ? plan->founders
                  : prng_chance(p, 500) ? PLAN_NODES_MAX
                                        : plan->founders + 1;
    plan->faults.gap_us_max = prng_between(p, 300, 1500) * MS_US;
    plan->network.connect_timeout_us_max += 2 * SECOND_US; /* A late node is not given up. */
    o->may_grow = true;
    o->older_build_per_mille = is_older ? 1000 : 0;
    o->election_timeout_ms = 0;
    o->down_us_max /= 2;
    o->store_write_back_rows += 16;
    o->snapshot_rate += 100 * KIB;
    plan->workload.has_order = true;
    plan->workload.think_us_max = prng_between(p, 100, 600) * MS_US;
    plan->deals.clients = 1;
    /* These must not get an honest node taken for a copy, nor hide a copy. */
    PLAN_FAULTS(plan, p, ALWAYS(POWER_LOSS, 5), ALWAYS(KILL, 3), ALWAYS(CLEAN_STOP, 3));
    PLAN_FAULTS(plan, p, OFTEN(LATE, 3), OFTEN(CUT, 2), OFTEN(BREAK, 2), OFTEN(PARTITION, 2));
    PLAN_FAULTS(plan,
                p,
                OFTEN(KILL_ALL, 2),
                OFTEN(PAUSE, 2),
                OFTEN(IO_ERROR, 1),
                OFTEN(CLOCK_JUMP, 1));
}
