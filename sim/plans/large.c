/* This file makes the plan for scripts on whole databases, and for transactions in pieces. */
#include "base/limits.h"
#include "cluster/identity/bootstrap.h"
#include "sim/plans/plan.h"

#define FAULTS_US (15 * SECOND_US)

/* Odd seeds have one group. Every fourth has sixteen, whose locks take a round each. */
void plan_pick_large(struct plan *plan, uint64_t seed, struct prng *p)
{
    bool has_many = seed % 4 == 0;
    uint32_t few = (uint32_t)prng_between(p, 2, 4);
    plan->faults_us = FAULTS_US;
    plan->env.groups = has_many ? BOOTSTRAP_GROUPS : seed % 2 == 1 ? 1 : few;
    plan->env.piece_keys = (uint32_t)prng_between(p, has_many ? 2 : 1, 4);
    plan->env.has_small_steps = prng_chance(p, 500);
    plan->env.store_write_back_rows += 16;
    plan->env.log_segment_bytes = 32 * KIB;
    plan->env.job_delay_us_max /= 4;
    plan->env.down_us_max /= 2;
    plan->network.latency_us_max = 100 + plan->network.latency_us_max / 4;
    plan->network.tiny_chunk_per_mille /= 8;
    plan->network.slow_write_per_mille /= !has_many && prng_chance(p, 150) ? 1 : 50;
    plan->faults.gap_us_max = prng_between(p, 2000, has_many ? 9000 : 5000) * MS_US;
    plan->faults.deal_per_mille = (unsigned)prng_between(p, 2, has_many ? 10 : 30);
    plan->faults.cut_pause_per_mille = 500;
    plan->workload.clients = 1;
    plan->workload.pipeline_max = 4;
    plan->workload.think_us_max = SECOND_US / 2;
    plan->workload.has_scripts = true;
    plan->has_objects = !has_many && prng_chance(p, 400);
    plan->has_sets = plan->has_objects && prng_chance(p, 500);
    plan->env.snapshot_rate += plan->has_objects ? 512u * KIB : 0;
    plan->deals = (struct deals_options){
        .clients = 4,
        .lists = 4,
        .accounts = 4,
        .groups = plan->env.groups,
        .think_us_max = 250 * MS_US,
        .has_real_lists = plan->has_objects,
        .has_sets = plan->has_sets,
        .has_listings = true,
    };
}
