/* This file makes the plan `backups`, and that of the new cluster into which one is restored. */
#include "base/limits.h"
#include "sim/run_internal.h"

#define FAULTS_US (8 * SECOND_US)
#define MEMBERS_PER_MILLE 350
/* The new cluster begins so much later that no jump of a clock matters, or else much earlier. */
#define LATER_MS 10000
#define BEHIND_MS 3600000

void plan_pick_cheap_nodes(struct plan *plan, struct prng *p)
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
    plan->lock_clients = (struct lock_clients_options){
        .is_on = has_locks,
        .count = has_locks ? 2 : 0,
        .groups = plan->env.groups,
        .think_us_max = 400 * MS_US,
    };
}

void plan_pick_backups(struct plan *plan, struct prng *p)
{
    if (prng_chance(p, MEMBERS_PER_MILLE)) {
        plan_pick_members_with_faults(plan, p);
    }
    plan->env.groups = (uint32_t)prng_between(p, 1, 4);
    plan_pick_cheap_nodes(plan, p);
    pick_clients(plan, p);
}

void plan_keep_faults_of_machine(struct plan *plan)
{
    struct faults_options *o = &plan->faults;
    plan->is_hard_start = true;
    memset(o->weight, 0, sizeof o->weight);
    o->weight[SIM_FAULT_KILL] = o->weight[SIM_FAULT_POWER_LOSS] = o->weight[SIM_FAULT_BREAK] = 1;
}

void plan_init_restore(struct plan *plan, const struct plan *old, uint64_t old_us, struct prng *p)
{
    static const unsigned sizes[] = {1, 3, PLAN_NODES_MAX};
    *plan = (struct plan){
        .kind = old->kind,
        .nodes = sizes[prng_below(p, COUNT_OF(sizes))],
        .faults_us = old->faults_us,
        .network = old->network,
        .layout = old->layout,
        .env = old->env,
        .faults = old->faults,
    };
    plan_set_founders(plan, plan->nodes);
    plan->env.groups = (uint32_t)prng_between(p, 1, 4);
    plan->env.awaits_restore = prng_chance(p, 300);
    plan->is_clock_behind = prng_chance(p, 200);
    plan->env.wall_offset_ms +=
        plan->is_clock_behind ? -BEHIND_MS : (int64_t)(old_us / MS_US) + LATER_MS;
    plan->faults.gap_us_max = prng_between(p, 500, 2500) * MS_US;
    if (plan->kind == PLAN_DELTAS) { /* A replay has many more steps than a restore. */
        plan->faults_us *= 2;
        plan->faults.gap_us_max = old->faults.gap_us_max;
    }
    if (plan->nodes == 1) {
        plan_keep_faults_of_machine(plan);
        return;
    }
    if (prng_chance(p, 500)) {
        plan->splitter = (struct splitter_options){.count = 2, .gap_us_max = SECOND_US};
        plan->splitter.may_crash = plan->splitter.may_cut = prng_chance(p, 500);
    }
    if (old->admin.is_on) {
        plan->admin = old->admin;
        plan->nodes += plan->nodes < PLAN_NODES_MAX ? 1 : 0;
    }
}

/* ---- the tools of this plan and of `deltas` -------------------------------------------------- */

void run_start_backups(struct run *r)
{
    if (r->plan.kind == PLAN_BACKUPS) {
        backups_start(&r->backups);
    } else if (r->plan.kind == PLAN_DELTAS) {
        r->archiver = archiver_create(&r->backups, &r->znodes.history);
        archiver_start(r->archiver);
    }
}

void run_finish_backups(struct run *r)
{
    r->network.lock_seen = NULL; /* The ledger knows only the lock clients' locks. */
    if (r->plan.kind == PLAN_BACKUPS) {
        backups_finish(&r->backups);
    } else {
        run_deltas_finish(r);
    }
    run_await_backups(r);
}

void run_start_restore(struct run *r, struct run *old)
{
    if (r->plan.kind == PLAN_BACKUPS) {
        restorer_start(&r->restorer, &old->backups, r->plan.is_clock_behind);
    } else {
        r->network.zk_applied = NULL; /* The model of the tree is that of the old run. */
        run_deltas_replay(r, old);
    }
}

void run_finish_restore(struct run *r)
{
    if (r->plan.kind == PLAN_BACKUPS) {
        restorer_finish(&r->restorer);
    } else {
        replayer_finish(r->replayer);
    }
}
