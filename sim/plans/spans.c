/*
 * This file makes the plan `spans`. Reads show a wrong order only if two writes fall between them,
 * so the clients of checkers/order.h hardly rest, and disks are fast beside the network.
 */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define FAULTS_US (3 * SECOND_US)

void plan_pick_spans(struct plan *plan, struct prng *p)
{
    plan->nodes = prng_chance(p, 500) ? 5 : 3; /* Of five, some have no replica of a group. */
    plan_set_founders(plan, plan->nodes);
    plan->faults_us = FAULTS_US;
    plan->faults.gap_us_max = prng_between(p, 500, 2000) * MS_US;
    plan->env.groups = (uint32_t)prng_between(p, 3, 6);
    plan->env.request_timeout_ms = (uint32_t)prng_between(p, 500, 2500);
    plan->env.store_write_back_rows += 64;
    plan->env.log_segment_bytes = 32 * KIB;
    plan->env.job_delay_us_max = 200;
    plan->network.tiny_chunk_per_mille /= 16;
    plan->workload.clients = 1;
    plan->workload.more_order_readers = 4;
    plan->workload.think_us_max = 40 * MS_US;
}
