/*
 * This file makes the plan `mixes`, for joined requests. Pipelines have many scripts, and mostly
 * stay in one group. Of five nodes, some have no replica of it.
 */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define FAULTS_US (5 * SECOND_US)

void plan_pick_mixes(struct plan *plan, uint64_t seed, struct prng *p)
{
    plan->nodes = prng_chance(p, 400) ? 5 : 3;
    plan_set_founders(plan, plan->nodes);
    plan->faults_us = FAULTS_US;
    plan->faults.gap_us_max = prng_between(p, 700, 2500) * MS_US;
    plan->env.groups = seed % 4 == 0 ? 2 : 1; /* Votes then lock the keys of joined requests. */
    plan->env.request_timeout_ms = (uint32_t)prng_between(p, 500, 2500);
    plan->env.has_small_steps = prng_chance(p, 300);
    plan->env.store_write_back_rows += 64;
    plan->env.log_segment_bytes = 64 * KIB;
    plan->env.job_delay_us_max /= 4;
    plan->env.down_us_max /= 3;
    plan->network.tiny_chunk_per_mille /= 16;
    plan->workload.clients = 2;
    plan->workload.more_order_readers = 1;
    plan->workload.pipeliners = 2;
    plan->workload.think_us_max = 300 * MS_US;
    plan->workload.has_scripts = true;
    plan->workload.has_many_scripts = true;
    plan->deals = (struct deals_options){
        .clients = 2,
        .accounts = 3,
        .lists = 4,
        .groups = plan->env.groups,
        .think_us_max = 500 * MS_US,
        .pipelines = 3,
        .pipeline_period_us = 400 * MS_US,
    };
}
