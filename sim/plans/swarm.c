/* This file makes the plan `swarm`, and those that have fewer faults and demand more in return. */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define FAULTS_US (8 * SECOND_US)
#define TIMED_FAULTS_US (25 * SECOND_US)
#define SUBSCRIBERS_ELECTION_MS 1500u

void plan_pick_swarm(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    bool has_company = plan_has(plan, rows_of_kind(SWARM_CLIENT));
    plan->faults_us = FAULTS_US;
    plan->faults.gap_us_max = prng_between(p, 1000, 3500) * MS_US;
    PLAN_FAULTS(plan, p, ALWAYS(KILL_LEADER, 1), ALWAYS(POWER_LOSS, 1), ALWAYS(BREAK, 1));
    plan->network.latency_us_max = 100 + plan->network.latency_us_max / 2;
    plan->network.slow_write_per_mille = 0;
    plan->workload.pipeline_max = (unsigned)prng_between(p, 2, 8);
    plan->workload.clients = has_company ? 2 : 5;
    plan->workload.idleness = plan_crowd(plan) / 3 + plan_has(plan, WITH(MANY_GROUPS));
    if (plan_has(plan, WITH(MANY_GROUPS) | WITH(FIVE_COPIES)) || plan_crowd(plan) > 3) {
        o->election_timeout_ms = (uint32_t)prng_between(p, 800, 1200); /* Heartbeats are dear. */
    }
    o->has_small_steps = prng_chance(p, 500);
    o->store_write_back_rows += 16 * plan_crowd(plan);
    o->snapshot_rate += 100 * KIB * plan_crowd(plan);
    o->job_delay_us_max /= 2;
    o->down_us_max /= 2;
    o->start_crash_per_mille = 0;
}

void plan_keep_faults_of_machine(struct plan *plan)
{
    struct faults_options *o = &plan->faults;
    plan->is_hard_start = true;
    memset(o->weight, 0, sizeof o->weight);
    o->weight[SIM_FAULT_KILL] = o->weight[SIM_FAULT_POWER_LOSS] = o->weight[SIM_FAULT_BREAK] = 5;
}

void plan_pick_sole(struct plan *plan, struct prng *p)
{
    plan_pick_swarm(plan, p);
    plan->nodes = 1;
    plan_set_founders(plan, 1);
    plan_keep_faults_of_machine(plan);
    PLAN_FAULTS(plan, p, OFTEN(IO_ERROR, 2), OFTEN(CLEAN_STOP, 2), OFTEN(SLOW_DISK, 2));
    PLAN_FAULTS(plan, p, OFTEN(PAUSE, 1), OFTEN(CLOG, 2));
    plan->faults_us *= 2;
    plan->faults.gap_us_max /= 2;
    plan->workload.pipeline_max *= 2;
    plan->env.start_crash_per_mille = (unsigned)prng_below(p, 400);
    plan->env.election_timeout_ms = plan->env.request_timeout_ms = 0;
}

void plan_calm_down(struct plan *plan)
{
    memset(plan->faults.weight, 0, sizeof plan->faults.weight);
    plan->has_faults = false;
    plan->network.slow_write_per_mille = 0;
    plan->env.start_crash_per_mille = 0;
    plan->env.election_timeout_ms = 0;
    plan->env.request_timeout_ms = 0;
}

/* Leaders keep so many entries that no replica needs a snapshot, which is a gap for its clients. */
static void pick_without_snapshots(struct plan *plan, struct prng *p)
{
    plan_pick_swarm(plan, p);
    plan_calm_down(plan);
    plan->env.trailing_bytes = plan->env.payload_bytes = plan->env.missed_bytes = 4 * MIB;
    plan->env.log_segment_bytes = 256 * KIB;
    plan->env.disk_reserve = 2 * MIB;
}

void plan_pick_calm(struct plan *plan, struct prng *p)
{
    pick_without_snapshots(plan, p);
    plan->workload.is_calm = true;
}

void plan_be_gentle(struct plan *plan)
{
    plan_calm_down(plan);
    plan->admin.is_gentle = plan->workload.is_gentle = true;
    plan->workload.timeout_us = 0;
}

void plan_pick_gentle(struct plan *plan, struct prng *p)
{
    plan_pick_swarm(plan, p);
    plan_be_gentle(plan);
    plan->deals.clients = 2;
}

/* These plans measure recovery times on a quiet network, and bring their own faults. */
void plan_pick_timed(struct plan *plan, struct prng *p)
{
    plan_pick_swarm(plan, p);
    plan_calm_down(plan);
    plan->has_faults = true;
    plan->faults_us = TIMED_FAULTS_US;
    plan->env.groups += plan->kind == PLAN_GATEWAYS ? 1 : 0;
    plan->workload.has_full_disks = plan->kind == PLAN_FAILOVER;
}

void plan_pick_sessions(struct plan *plan, struct prng *p)
{
    pick_without_snapshots(plan, p);
    plan->znodes.is_spared = true;
    plan->znodes.has_elections = prng_chance(p, 600);
}

void plan_pick_subscribers(struct plan *plan, struct prng *p)
{
    static const unsigned founders[] = {3, 3, 4, 5};
    plan->nodes = founders[prng_below(p, COUNT_OF(founders))];
    plan_set_founders(plan, plan->nodes);
    if (plan->kind == PLAN_SPARED) {
        pick_without_snapshots(plan, p);
        plan->faults_us = 0;
        plan->admin.is_on = plan->env.may_grow = prng_chance(p, 400);
        plan->nodes += plan->admin.is_on ? 1 : 0;
    } else {
        plan_pick_swarm(plan, p);
        PLAN_FAULTS(plan, p, ALWAYS(KILL, 3), ALWAYS(CLEAN_STOP, 3), ALWAYS(CUT, 4));
    }
    plan->env.election_timeout_ms = SUBSCRIBERS_ELECTION_MS; /* Heartbeats take most of the time. */
}
