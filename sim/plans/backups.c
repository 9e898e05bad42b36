/* This file makes the plan `backups`, and that of the new cluster into which one is restored. */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define FAULTS_US (8 * SECOND_US)
#define MEMBERS_PER_MILLE 350

/* Backups carry all data many times, so the nodes' other work is made cheap. */
static void pick_nodes(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    o->election_timeout_ms = (uint32_t)prng_between(p, 500, 1000);
    o->piece_keys = prng_chance(p, 400) ? (uint32_t)prng_between(p, 1, 4) : 0;
    o->has_small_steps = prng_chance(p, 500);
    o->store_write_back_rows += 32;
    o->log_segment_bytes = 32 * KIB;
    o->snapshot_rate += MIB;
    o->buffer_memory = 0;
    o->job_delay_us_max /= 2;
    o->down_us_max /= 2;
    o->start_crash_per_mille /= 2;
    plan->network.latency_us_max = 100 + plan->network.latency_us_max / 3;
    plan->network.tiny_chunk_per_mille /= 8;
    plan->network.slow_write_per_mille /= prng_chance(p, 100) ? 1 : 100;
    plan->faults.gap_us_max = prng_between(p, 1500, 5000) * MS_US;
    plan->faults.weight[SIM_FAULT_FILL] = 0;
    plan->faults_us = FAULTS_US;
}

static void pick_clients(struct plan *plan, struct prng *p)
{
    struct workload_options *w = &plan->workload;
    w->clients = 2;
    w->pipeline_max = 4;
    w->pipeliners = 0;
    w->think_us_max = SECOND_US / 2;
    w->has_tight_memory = w->has_full_disks = false;
    w->has_order = prng_chance(p, 300);
    w->has_scripts = prng_chance(p, 300);
    w->has_users = prng_chance(p, 500);
    plan->has_objects = prng_chance(p, 500);
    plan->has_sets = plan->has_objects && prng_chance(p, 600);
    plan->has_large = plan->has_writers = plan->waiters.is_on = false;
    plan->has_streams = !plan->has_objects && !w->has_users && prng_chance(p, 500);
    plan->deals = (struct deals_options){
        .clients = 3,
        .lists = 4,
        .accounts = 4,
        .groups = plan->env.groups,
        .think_us_max = 200 * MS_US,
        .has_real_lists = plan->has_objects,
        .has_sets = plan->has_sets,
        .has_listings = w->has_scripts,
    };
    bool has_locks = !w->has_users && !plan->has_streams;
    plan->tenants = (struct tenants_options){
        .is_on = has_locks,
        .count = has_locks ? 2 : 0,
        .groups = plan->env.groups,
        .think_us_max = 400 * MS_US,
    };
}

void plan_pick_backups(struct plan *plan, struct prng *p)
{
    if (prng_chance(p, MEMBERS_PER_MILLE)) {
        struct plan fixed = *plan;
        do { /* A gentle run would allow no faults. */
            *plan = fixed;
            plan_pick_members(plan, p);
        } while (plan->admin.is_gentle);
    }
    plan->env.groups = (uint32_t)prng_between(p, 1, 4);
    pick_nodes(plan, p);
    pick_clients(plan, p);
}
