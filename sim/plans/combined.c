/* This file makes the plan `combined`. All else is cut down, so that a soak takes minutes. */
#include "base/limits.h"
#include "cluster/identity/bootstrap.h"
#include "sim/plans/plan.h"

#define FAULTS_US (5 * SECOND_US)

static void pick_clients(struct plan *plan, struct prng *p)
{
    plan->workload.clients = 1;
    plan->workload.think_us_max = SECOND_US;
    plan->workload.has_order = false; /* The pipelines of deals show more. */
    plan->workload.has_scripts = true;
    plan->deals = (struct deals_options){
        .clients = 2,
        .accounts = 3,
        .groups = plan->env.groups,
        .think_us_max = 500 * MS_US,
        .pipelines = 7,
        .pipeline_period_us = 400 * MS_US,
    };
    plan->deals.lists = (unsigned)prng_between(p, 4, DEALS_LISTS_MAX);
    plan->waiters = (struct waiters_options){
        .is_on = prng_chance(p, 200),
        .think_us_max = SECOND_US / 2,
        .dwell_us_max = SECOND_US / 2,
    };
}

/* Every eighth seed has sixteen groups. The others have fewer, which costs less. */
void plan_pick_combined(struct plan *plan, uint64_t seed, struct prng *p)
{
    uint32_t few = (uint32_t)prng_between(p, 3, 6);
    plan->faults_us = FAULTS_US;
    plan->env.groups = seed % 8 == 0 ? BOOTSTRAP_GROUPS : few;
    plan->env.request_timeout_ms = (uint32_t)prng_between(p, 500, 2500);
    plan->env.has_small_steps = prng_chance(p, 200);
    plan->env.store_write_back_rows += 64;
    plan->env.log_segment_bytes = 32 * KIB;
    plan->env.job_delay_us_max /= 4;
    plan->env.down_us_max /= 3;
    plan->env.start_crash_per_mille /= 4;
    plan->network.latency_us_max = 100 + plan->network.latency_us_max / 4;
    plan->network.tiny_chunk_per_mille /= 16;
    plan->network.slow_write_per_mille /= prng_chance(p, 100) ? 1 : 50;
    plan->faults.gap_us_max = prng_between(p, 1500, 4000) * MS_US;
    pick_clients(plan, p);
}
