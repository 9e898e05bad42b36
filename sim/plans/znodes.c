/* This file makes the plan `znodes`. All else is cut down, so that thousands of runs take minutes.
 */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define FAULTS_US (16 * SECOND_US)
#define TIMEOUT_S 4u /* the least that a session can have */
/* A third of the timeout must be enough even for an election that takes several rounds. */
#define ELECTIONS_TIMEOUT_S 12u

/* Logs are so long that no replica needs a snapshot, which would be a gap for the watches. */
static void pick_spared(struct plan *plan, struct prng *p)
{
    plan_calm_down(plan);
    plan->env.trailing_bytes = plan->env.missed_bytes = 4 * MIB;
    plan->env.log_segment_bytes = 256 * KIB;
    plan->env.disk_reserve = 2 * MIB;
    plan->env.buffer_memory = 0;
    plan->workload.has_tight_memory = false;
    plan->znodes.is_spared = true;
    plan->znodes.has_elections = prng_chance(p, 600);
    plan->znodes.timeout_s = plan->znodes.has_elections ? ELECTIONS_TIMEOUT_S : TIMEOUT_S;
    plan->znodes.think_us_max *= 2;
}

static void pick_faulty(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    o->trailing_bytes = prng_between(p, 1, 16) * KIB;
    o->down_us_max /= 2;
    /* A successor must be elected while the clients of a paused leader still wait for it. */
    o->election_timeout_ms = o->election_timeout_ms > 0 ? (uint32_t)prng_between(p, 200, 700) : 0;
    o->start_crash_per_mille /= 2;
    plan->faults.gap_us_max = prng_between(p, 1000, 4000) * MS_US;
    plan->faults.cut_pause_per_mille = 500;
    /* A short absence then takes a snapshot, and the node's clients stay to meet the gap. */
    if (prng_chance(p, 300)) {
        o->trailing_bytes = o->payload_bytes = o->missed_bytes = 1;
        plan->znodes.timeout_s = 2 * TIMEOUT_S;
    }
    if (prng_chance(p, 200)) {
        plan->faults.weight[SIM_FAULT_FILL] = 20;
        plan->workload.has_full_disks = true;
    } else if (prng_chance(p, 150)) {
        o->older_build_per_mille = 300;
        plan->faults.weight[SIM_FAULT_KILL_ALL] += 12;
    }
}

/*
 * Flushes leave no room for other keys, whose client is the only one that older builds answer.
 * Named locks share the table of leases with the sessions.
 */
static void pick_neighbours(struct plan *plan, struct prng *p)
{
    struct workload_options *w = &plan->workload;
    plan->znodes.has_flushes = prng_chance(p, 400) && plan->env.older_build_per_mille == 0;
    w->clients = plan->znodes.has_flushes ? 0 : 1;
    w->pipeliners = 0;
    w->pipeline_max = 4;
    w->think_us_max = SECOND_US;
    w->has_order = w->has_scripts = false;
    plan->deals.clients = 0;
    plan->has_objects = plan->has_large = plan->has_writers = plan->waiters.is_on = false;
    if (!plan->znodes.has_flushes && prng_chance(p, 300)) {
        plan->lock_clients = (struct lock_clients_options){
            .is_on = true,
            .count = 2,
            .groups = plan->env.groups,
            .think_us_max = 400 * MS_US,
        };
    }
}

/* The tree is so small that it would otherwise stay in the cache, or among the unwritten rows. */
static void pick_cache(struct sim_env_options *o, struct prng *p)
{
    if (prng_chance(p, 400)) {
        o->cache_memory = prng_between(p, 1, 2) * KIB;
        o->store_write_back_rows = prng_between(p, 4, 16);
        o->miss_per_mille = (unsigned)prng_between(p, 200, 900);
    } else {
        o->store_write_back_rows += 32;
    }
}

/* Megabytes are costly, so few runs have them. Some nodes refuse them, by closing connections. */
static void pick_large(struct plan *plan)
{
    if (plan->znodes.has_pages && !plan->znodes.is_spared && !plan->workload.has_full_disks &&
        plan->env.buffer_memory == 0 && plan->env.groups == 1) {
        plan->env.has_large_znodes = true;
        plan->znodes.large_writes = 3;
        plan->network.tiny_chunk_per_mille = plan->network.slow_write_per_mille = 0;
    }
}

void plan_pick_znodes(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    plan->znodes.clients = (unsigned)prng_between(p, 4, ZNODES_CLIENTS_MAX);
    plan->znodes.think_us_max = prng_between(p, 250, 550) * MS_US;
    plan->znodes.timeout_s = TIMEOUT_S;
    plan->znodes.has_pages = prng_chance(p, 250);
    o->has_zookeeper = true;
    o->groups = (uint32_t)prng_between(p, 1, 2);
    o->payload_bytes = 0;
    o->log_segment_bytes = 32 * KIB;
    if (prng_chance(p, 250)) {
        plan_pick_members(plan, p);
    } else if (prng_chance(p, 200)) {
        pick_spared(plan, p);
    } else {
        pick_faulty(plan, p);
    }
    pick_neighbours(plan, p);
    plan->faults_us = FAULTS_US;
    o->has_small_steps = prng_chance(p, 500);
    pick_cache(o, p);
    o->snapshot_rate += 256 * KIB;
    o->job_delay_us_max /= 2;
    plan->network.tiny_chunk_per_mille /= 8;
    plan->network.slow_write_per_mille /= prng_chance(p, 100) ? 1 : 50;
    plan->znodes.has_imports = prng_chance(p, 300);
    /* Only runs with flushes have no other clients, who would mind a node that awaits the users. */
    plan->znodes.has_users =
        plan->znodes.has_flushes && !plan->znodes.is_spared && prng_chance(p, 700);
    plan->znodes.loses_users = plan->znodes.has_users && prng_chance(p, 750);
    pick_large(plan);
}

void plan_give_znodes(struct plan *plan, struct prng *p)
{
    plan->env.has_zookeeper = true;
    plan->znodes = (struct znodes_options){
        .clients = 3,
        .timeout_s = TIMEOUT_S,
        .think_us_max = 300 * MS_US,
        .has_pages = prng_chance(p, 400),
    };
}
