/*
 * This file makes the plan `orders`. Connections with order by key share a gateway with strict
 * ones, while leaders die, disks fill up and groups split. Their own MSETs fill the lock queues.
 */
#include "sim/plans/plan.h"

#define FAULTS_US (4 * SECOND_US)

void plan_pick_orders(struct plan *plan, struct prng *p)
{
    plan_pick_spans(plan, p);
    plan->faults_us = FAULTS_US;
    plan->env.groups = (uint32_t)prng_between(p, 2, 4);
    plan->env.down_us_max /= 3;
    plan->network.latency_us_max = 100 + plan->network.latency_us_max / 4;
    plan->workload.more_order_readers = 1;
    plan->workload.pipeliners = 4;
    plan->workload.think_us_max = 100 * MS_US;
}
