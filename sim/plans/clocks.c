/* This file makes the plan `clocks`: that of `locks`, with what expires, and with wild clocks. */
#include "sim/plans/plan.h"

#define FAULTS_US (10 * SECOND_US)

void plan_pick_clocks(struct plan *plan, uint64_t seed, struct prng *p)
{
    static const enum clock_faults kinds[] = {CLOCKS_ALL_AHEAD,
                                              CLOCKS_MINORITY,
                                              CLOCKS_MINORITY,
                                              CLOCKS_MINORITY_ALIKE,
                                              CLOCKS_MINORITY};
    struct faults_options *f = &plan->faults;
    plan_pick_locks(plan, p);
    plan->faults_us = FAULTS_US;
    f->clocks = kinds[seed % COUNT_OF(kinds)];
    if (prng_chance(p, f->clocks == CLOCKS_MINORITY_ALIKE ? 700 : 200)) {
        plan->nodes = PLAN_FOUNDERS_MAX;
        plan_set_founders(plan, plan->nodes);
    }
    plan->lock_clients.groups = plan->env.groups = 1 + plan->env.groups % 2;
    plan->lock_clients.count = 2;
    plan->lock_clients.may_cut = false;
    plan->env.is_expiry_off = prng_chance(p, 400);
    plan->env.has_small_steps = prng_chance(p, 500);
    plan->env.store_write_back_rows += 64;
    plan->env.buffer_memory = 0;
    plan->workload.has_tight_memory = false;
    plan->workload.clients = 2;
    plan->workload.expiring_keys = 4;
    plan->workload.brief_per_mille = 900;
    f->gap_us_max = prng_between(p, 500, 1500) * MS_US;
    f->end_per_mille = (unsigned)prng_below(p, 200);
    f->weight[SIM_FAULT_CLOCK_JUMP] = 30;
    f->weight[SIM_FAULT_KILL_ALL] += f->clocks == CLOCKS_MINORITY_ALIKE ? 6 : 0;
}
