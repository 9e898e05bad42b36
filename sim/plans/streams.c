/* This file makes the plan `streams`. All else is cut down, so that its runs are short. */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define FAULTS_US (10 * SECOND_US)
#define MEMBERS_PER_MILLE 150

static void pick_changing_members(struct plan *plan, struct prng *p)
{
    plan_pick_members(plan, p);
    plan->deals.clients = 0;
    plan->has_objects = plan->has_sets = plan->has_large = plan->has_writers = false;
    plan->waiters.is_on = false;
    plan->workload.pipeliners = 0;
}

static void pick_fixed_members(struct plan *plan, struct prng *p)
{
    plan->env.groups = prng_chance(p, 600) ? 1 : 2;
    plan->env.election_timeout_ms = (uint32_t)prng_between(p, 600, 1200);
    plan->env.down_us_max /= 2;
    plan->env.start_crash_per_mille /= 2;
    plan->faults.gap_us_max = prng_between(p, 1000, 4000) * MS_US;
}

void plan_pick_streams(struct plan *plan, struct prng *p)
{
    if (prng_chance(p, MEMBERS_PER_MILLE)) {
        pick_changing_members(plan, p);
    } else {
        pick_fixed_members(plan, p);
    }
    plan->has_streams = true;
    plan->env.is_expiry_off = prng_chance(p, 300);
    plan->faults.end_per_mille = (unsigned)prng_below(p, 40);
    plan->faults_us = FAULTS_US;
    plan->env.has_small_steps = prng_chance(p, 500);
    plan->env.store_write_back_rows += 32;
    plan->env.log_segment_bytes = 32 * KIB;
    plan->env.snapshot_rate += 512 * KIB;
    plan->env.buffer_memory = 0;
    plan->network.tiny_chunk_per_mille /= 8;
    /* Promptness can be judged more often if no write is slow. */
    plan->network.slow_write_per_mille /= prng_chance(p, 150) ? 1 : 100;
    plan->workload.has_tight_memory = plan->workload.has_order = false;
    plan->workload.clients = 1;
    plan->workload.pipeline_max = 4;
    plan->workload.think_us_max = SECOND_US / 2;
}
