/* This file drives the rows `backups` and `deltas`, and plans the cluster that gets their files. */
#include "base/limits.h"
#include "sim/run_internal.h"

/* The new cluster begins so much later that no jump of a clock matters, or else much earlier. */
#define LATER_MS 10000
#define BEHIND_MS 3600000

void plan_init_restore(struct plan *plan, const struct plan *old, uint64_t old_us, struct prng *p)
{
    static const unsigned sizes[] = {1, 3, PLAN_NODES_MAX};
    *plan = (struct plan){
        .kind = old->kind,
        .rows = old->rows & (WITH(BACKUPS) | WITH(DELTAS) | WITH(SERIES)),
        .nodes = sizes[prng_below(p, COUNT_OF(sizes))],
        .faults_us = 8 * SECOND_US,
        .has_faults = true,
        .network = old->network,
        .layout = old->layout,
        .env = old->env,
        .faults = old->faults,
    };
    plan_set_founders(plan, plan->nodes);
    plan->env.groups = (uint32_t)prng_between(p, 1, 4);
    plan->env.copies = plan->nodes > MAP_COPIES_MAX ? plan->env.copies : 0;
    plan->env.older_build_per_mille = 0;
    plan->env.has_cluster_port = false;
    /* A restore is refused without all nodes, room and a time near that of the tool. */
    plan->faults.weight[SIM_FAULT_WIPE] = plan->faults.weight[SIM_FAULT_FILL] = 0;
    plan->faults.clocks = CLOCKS_NEAR;
    plan->env.awaits_restore = prng_chance(p, 300);
    plan->is_clock_behind = prng_chance(p, 200);
    plan->env.wall_offset_ms +=
        plan->is_clock_behind ? -BEHIND_MS : (int64_t)(old_us / MS_US) + LATER_MS;
    plan->is_clock_behind |= old->faults.clocks == CLOCKS_ALL_AHEAD;
    plan->faults.gap_us_max = prng_between(p, 500, 2500) * MS_US;
    if (plan_has(plan, WITH(DELTAS))) { /* A replay has many more steps than a restore. */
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

void run_start_backups(struct run *r)
{
    if (plan_has(&r->plan, WITH(BACKUPS))) {
        backups_start(&r->backups);
    } else if (plan_has(&r->plan, WITH(DELTAS))) {
        r->archiver = archiver_create(&r->backups, &r->znodes.history);
        archiver_start(r->archiver);
    }
}

void run_finish_backups(struct run *r)
{
    r->network.lock_seen = NULL; /* The ledger knows only the lock clients' locks. */
    if (plan_has(&r->plan, WITH(BACKUPS))) {
        backups_finish(&r->backups);
    } else {
        run_deltas_finish(r);
    }
    run_await_backups(r);
}

void run_start_restore(struct run *r, struct run *old)
{
    r->network.zk_applied = NULL; /* The model of the tree is that of the old run. */
    if (plan_has(&r->plan, WITH(BACKUPS))) {
        r->restorer.keeps_settings = old->plan.cache.is_on;
        r->restorer.tree = &old->znodes.history.tree;
        restorer_start(&r->restorer, &old->backups, r->plan.is_clock_behind);
    } else {
        run_deltas_replay(r, old);
    }
}

void run_finish_restore(struct run *r)
{
    if (plan_has(&r->plan, WITH(BACKUPS))) {
        restorer_finish(&r->restorer);
    } else {
        replayer_finish(r->replayer);
    }
}
