/* This file makes the plan `users`. All else is cut down, so that thousands of runs take minutes.
 */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define FAULTS_US (16 * SECOND_US)
#define MEMBERS_PER_MILLE 250
#define SKEW_PPM_MAX 5000

static void pick_fixed_members(struct plan *plan, struct prng *p)
{
    plan->faults_us = FAULTS_US;
    plan->env.groups = (uint32_t)prng_between(p, 1, 2);
    plan->env.store_write_back_rows += 16;
    plan->env.log_segment_bytes = 16 * KIB;
    plan->env.trailing_bytes = prng_between(p, 1, 8) * KIB;
    plan->env.payload_bytes = 0;
    plan->env.down_us_max /= 2;
    plan->env.start_crash_per_mille /= 2;
    plan->network.tiny_chunk_per_mille /= 8;
    plan->network.slow_write_per_mille /= prng_chance(p, 150) ? 1 : 25;
    plan->faults.gap_us_max = prng_between(p, 2000, 5000) * MS_US;
    plan->faults.cut_pause_per_mille = 500;
    plan->workload.clients = 1;
    plan->workload.pipeline_max = 4;
    plan->workload.has_order = prng_chance(p, 500);
    plan->workload.think_us_max = SECOND_US / 2;
    for (unsigned i = 0; i < plan->nodes; i++) {
        plan->skew_ppm[i] = (int64_t)prng_below(p, 2 * SKEW_PPM_MAX + 1) - SKEW_PPM_MAX;
    }
}

void plan_pick_users(struct plan *plan, struct prng *p)
{
    if (prng_chance(p, MEMBERS_PER_MILLE)) {
        plan_pick_members(plan, p);
        /* These expect that ECHO never fails, and that a change of rights aborts no EXEC. */
        plan->has_writers = plan->workload.has_scripts = false;
    } else {
        pick_fixed_members(plan, p);
    }
    plan->workload.has_users = true;
    plan->acl_clients = (struct acl_clients_options){.is_on = true, .think_us_max = 200 * MS_US};
    plan->acl_clients.change_gap_us_max = prng_between(p, 500, 4000) * MS_US;
    /* In these runs even the very first change meets faults. */
    plan->acl_clients.begin_us = prng_chance(p, 400) ? prng_below(p, FAULTS_US / 4) : 0;
    plan->env.has_zookeeper = plan->acl_clients.has_sasl = prng_chance(p, 330);
}
