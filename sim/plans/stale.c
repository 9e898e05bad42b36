/*
 * This file makes the plan `stale`, and adds its clients to other plans. Replicas are most behind
 * while they are cut off or paused. Of five nodes, some have no replica of a group.
 */
#include "sim/plans/plan.h"

#define FAULTS_US (4 * SECOND_US)
#define OTHER_SEEDS_EVERY 4u

void plan_pick_stale(struct plan *plan, struct prng *p)
{
    plan_pick_spans(plan, p);
    plan->faults_us = FAULTS_US;
    plan->env.groups = (uint32_t)prng_between(p, 1, 4);
    plan->env.down_us_max /= 3;
    plan->workload.more_order_readers = 0;
    plan->workload.think_us_max = 200 * MS_US;
    plan->workload.has_scripts = true;
    plan->stale = (struct stale_options){
        .clients = STALE_CLIENTS_MAX,
        .bound_ms_min = prng_chance(p, 150) ? 1 : 128,
        .think_us_max = 60 * MS_US,
    };
}

/* The plans that measure pauses are left alone, and so are those that evict keys. */
void plan_add_stale_clients(struct plan *plan, uint64_t seed)
{
    bool is_ordinary =
        !plan_is_short(plan) && plan->kind != PLAN_FAILOVER && plan->kind != PLAN_GATEWAYS;
    if ((is_ordinary || plan->kind == PLAN_MEMBERS) && !plan->workload.has_limit &&
        seed % OTHER_SEEDS_EVERY == 1) {
        plan->stale =
            (struct stale_options){.clients = 3, .bound_ms_min = 512, .think_us_max = SECOND_US};
    }
}
