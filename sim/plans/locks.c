/* This file decides which runs have named locks. */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define FAULTS_US (20 * SECOND_US)
#define THINK_US_MAX (200 * MS_US)
/* Planted defects rely on the schedules of the seeds below these, so those have no locks. */
#define SEED_MIN 61u
#define MEMBERS_SEED_MIN 21u
#define FORCED_SEED_MIN 4000u
#define SEED_STRIDE 3u
#define LAG_STRIDE 4u

static void add(struct plan *plan, unsigned count, uint64_t think_us_max)
{
    plan->lock_clients = (struct lock_clients_options){
        .is_on = true,
        .count = count,
        .groups = plan->env.groups,
        .think_us_max = think_us_max,
    };
}

/* All else is cut down, so that thousands of these runs take minutes. */
void plan_pick_locks(struct plan *plan, struct prng *p)
{
    plan->faults_us = FAULTS_US;
    plan->env.groups = (uint32_t)prng_between(p, 1, 4);
    plan->env.store_write_back_rows += 16;
    plan->env.log_segment_bytes = 16 * KIB;
    plan->env.trailing_bytes = prng_between(p, 1, 8) * KIB;
    plan->env.payload_bytes = 0;
    plan->env.down_us_max /= 2;
    plan->env.start_crash_per_mille /= 2;
    plan->network.tiny_chunk_per_mille /= 8;
    plan->network.slow_write_per_mille /= prng_chance(p, 150) ? 1 : 25;
    plan->faults.gap_us_max = prng_between(p, 1000, 3000) * MS_US;
    plan->faults.cut_pause_per_mille = 500;
    plan->workload.clients = 1;
    plan->workload.pipeline_max = 4;
    plan->workload.has_order = false;
    plan->workload.think_us_max = SECOND_US / 2;
    add(plan, (unsigned)prng_between(p, 4, LOCK_CLIENTS_MAX), THINK_US_MAX);
    plan->lock_clients.may_cut = true;
}

void plan_add_lock_clients(struct plan *plan, uint64_t seed, bool is_forced)
{
    bool is_fit = !plan_is_short(plan) && plan->kind != PLAN_FAILOVER &&
                  plan->kind != PLAN_GATEWAYS && !plan_is_for_scripts(seed);
    if (plan->kind == PLAN_LEASES) {
        add(plan, 0, THINK_US_MAX);
    } else if (plan->kind == PLAN_MEMBERS && seed >= MEMBERS_SEED_MIN && seed % SEED_STRIDE == 0) {
        add(plan, 4, 2 * THINK_US_MAX);
    } else if (plan_has_outages(plan) && seed % 2 == 0) {
        add(plan, 3, 2 * THINK_US_MAX);
    } else if (is_fit && seed >= (is_forced ? FORCED_SEED_MIN : SEED_MIN) &&
               seed % SEED_STRIDE == 0) {
        add(plan, 4, plan->faults_us / 60);
    }
}

void plan_add_lag(struct plan *plan, uint64_t seed)
{
    bool is_fit =
        plan->kind == PLAN_LOCKS || (plan->kind == PLAN_ZNODES && !plan->znodes.is_spared);
    plan->env.has_lag = is_fit && seed % LAG_STRIDE == LAG_STRIDE / 2;
}
