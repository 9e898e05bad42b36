/* This file decides which runs have a cache with a limit, and makes the plan `evictions`. */
#include "base/limits.h"
#include "cluster/identity/bootstrap.h"
#include "sim/plans/plan.h"

#define FAULTS_US (10 * SECOND_US)
#define MEMBERS_PER_MILLE 200
/* Planted defects rely on the schedules of the seeds below this one, so those have no cache. */
#define OTHER_SEED_MIN 20000u

void plan_give_cache(struct plan *plan)
{
    plan->cache.is_on = plan->workload.has_limit = true;
    plan->cache.think_us_max = plan->faults_us / 200;
    plan->cache.change_gap_us_max = plan->faults_us / 3;
    plan->env.snapshot_rate += 512 * KIB;
    plan->env.buffer_memory = 0;
    plan->workload.has_tight_memory = false;
    /* The first of these would flush the cache, and the others expect that no write is refused. */
    plan->workload.pipeliners = 0;
    plan->dying_clients.is_on = plan->has_writers = plan->waiters.is_on = false;
    /* The scripts of the other clients catch errors and go on, so OOM would leave them half done.
     */
    plan->workload.has_scripts = plan->deals.has_auditor = false;
    plan->has_large = false; /* Beside those values, the cache would be too small to matter. */
}

static void pick_fixed_members(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    o->groups = prng_chance(p, 80) ? BOOTSTRAP_GROUPS : (uint32_t)prng_between(p, 1, 3);
    o->election_timeout_ms = (uint32_t)prng_between(p, 600, 1200);
    o->down_us_max /= 2;
    o->start_crash_per_mille /= 2;
    plan->faults.gap_us_max = prng_between(p, 1500, 4000) * MS_US;
    if (prng_chance(p, 200)) {
        plan->faults.weight[SIM_FAULT_FILL] = 12;
        plan->workload.has_full_disks = true;
    } else if (prng_chance(p, 350)) {
        o->older_build_per_mille = 300;
        plan->faults.weight[SIM_FAULT_KILL_ALL] += 12;
    }
}

/* These clients work in databases that are spared, so all their checks hold as they are. */
static void pick_neighbours(struct plan *plan, struct prng *p)
{
    bool has_locks = prng_chance(p, 500);
    plan->deals = (struct deals_options){
        .clients = 2,
        .lists = 4,
        .accounts = 3,
        .groups = plan->env.groups,
        .think_us_max = 400 * MS_US,
    };
    plan->lock_clients = (struct lock_clients_options){
        .is_on = has_locks,
        .count = has_locks ? 2 : 0,
        .groups = plan->env.groups,
        .think_us_max = 400 * MS_US,
    };
}

void plan_pick_evictions(struct plan *plan, struct prng *p)
{
    if (prng_chance(p, MEMBERS_PER_MILLE)) {
        plan_pick_members(plan, p);
        plan->workload.is_gentle = false; /* OOM is an error that needs no fault. */
    } else {
        pick_fixed_members(plan, p);
        plan->cache.may_evict_all = prng_chance(p, 500);
        plan->workload.has_order = !plan->cache.may_evict_all;
    }
    if (!plan->admin.is_on && !plan->cache.may_evict_all) {
        pick_neighbours(plan, p);
    }
    /* Nothing is evicted until the last older build has gone, which takes several restarts. */
    plan->faults_us = plan->env.older_build_per_mille > 0 ? 3 * FAULTS_US : FAULTS_US;
    plan->env.has_small_steps = prng_chance(p, 500);
    plan->env.store_write_back_rows += 32;
    plan->env.log_segment_bytes = 32 * KIB;
    plan->env.job_delay_us_max /= 2;
    plan->network.latency_us_max = 100 + plan->network.latency_us_max / 2;
    plan->network.tiny_chunk_per_mille /= 8;
    plan->network.slow_write_per_mille /= prng_chance(p, 100) ? 1 : 50;
    plan->workload.clients = 2;
    plan->workload.pipeline_max = 4;
    plan->workload.think_us_max = SECOND_US / 2;
    plan_give_cache(plan);
}

void plan_add_cache(struct plan *plan, uint64_t seed)
{
    static const bool is_fit[PLAN_KIND_COUNT] = {
        [PLAN_LEADERS] = true,
        [PLAN_MIXED] = true,
        [PLAN_NETWORK] = true,
        [PLAN_PAUSES] = true,
        [PLAN_CRASHES] = true,
        [PLAN_SNAPSHOTS] = true,
        [PLAN_GARBAGE] = true,
        [PLAN_FULL] = true,
        [PLAN_ROT] = true,
        [PLAN_EXPIRY] = true,
        [PLAN_DEALS] = true,
        [PLAN_LOCKS] = true,
        [PLAN_COMBINED] = true,
    };
    if (is_fit[plan->kind] && seed >= OTHER_SEED_MIN && seed < PLAN_SCRIPTS_SEED_MIN &&
        seed % 2 == 0) {
        plan_give_cache(plan);
    }
}
