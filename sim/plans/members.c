/* This file makes the plans whose stories need an operator. */
#include "base/limits.h"
#include "sim/plans/cuts.h"
#include "sim/plans/plan.h"

#define RESTARTS_GROUPS 16u
#define SPREAD_GROUPS 32u
/* Heartbeats take most of a run's time, so these are longer than by default. */
#define SPREAD_ELECTION_MS 1000u
#define SPREAD_REQUEST_MS 10000u
#define SPREAD_GENTLE_PER_MILLE 940
#define SPREAD_SKEW_PER_MILLE 70

/* A node that was away returns by the log if missed_bytes is large, and else by a snapshot. */
void plan_add_operator(struct plan *plan, struct prng *p)
{
    static const unsigned founders[] = {1, 1, 3, 3, 3, 3, 4, 5};
    struct sim_env_options *o = &plan->env;
    plan->admin.is_on = o->may_grow = true;
    plan_set_founders(plan, founders[prng_below(p, COUNT_OF(founders))]);
    unsigned machines = prng_chance(p, 600) ? 4 : (unsigned)prng_between(p, 5, PLAN_NODES_MAX);
    plan->nodes = MAX(machines, plan->founders);
    o->down_ms = (uint32_t)prng_between(p, 800, 3000);
    o->down_out_ms = o->down_ms + (uint32_t)prng_between(p, 200, 4000);
    o->trailing_bytes = prng_between(p, 1, 8) * KIB;
    o->payload_bytes = 0;
    o->missed_bytes = prng_chance(p, 500) ? MIB : KIB;
    o->election_timeout_ms = o->election_timeout_ms > 0 ? (uint32_t)prng_between(p, 300, 700) : 0;
    o->start_crash_per_mille /= 2;
}

void plan_prepare_story(struct plan *plan, struct prng *p)
{
    plan_add_operator(plan, p);
    plan->env.store_write_back_rows += 16;
    plan->env.snapshot_rate += 100 * KIB;
    plan->workload.has_order = prng_chance(p, 300);
    plan->workload.has_scripts = prng_chance(p, 250);
    plan->deals.clients = 2;
}

void plan_pick_scenario(struct plan *plan, struct prng *p)
{
    static const enum scenario_kind scenarios[PLAN_KIND_COUNT] = {
        [PLAN_REJOINS] = SCENARIO_REJOINS,
        [PLAN_HEIRS] = SCENARIO_HEIRS,
        [PLAN_LEARNERS] = SCENARIO_LEARNERS,
    };
    plan_prepare_story(plan, p);
    plan_calm_down(plan);
    plan->lock_clients.is_on = plan->kind == PLAN_LEASES;
    plan->lock_clients.think_us_max = 200 * MS_US;
    plan->scenario = scenarios[plan->kind];
    plan->nodes = plan->kind == PLAN_REJOINS ? 3 : 4;
    plan_set_founders(plan, plan->nodes);
    plan->env.groups = 1;
    plan->env.down_ms = 0;
    plan->env.down_out_ms = 0;
}

static void pick_profiles(struct plan *plan, struct prng *p)
{
    static const char *const zones[] = {"a", "b", "c"};
    struct plan_spread *s = &plan->spread;
    s->has_zones = prng_chance(p, 300) && !s->has_skew;
    s->has_weights = prng_chance(p, 300) && !s->has_skew;
    s->has_reweighing = prng_chance(p, 200) && !s->has_skew;
    for (unsigned i = 0; i < plan->nodes; i++) {
        plan->zones[i] = s->has_zones ? zones[i % COUNT_OF(zones)] : NULL;
        plan->weights[i] = s->has_weights ? (uint32_t)prng_between(p, 1, PLAN_WEIGHT_MAX) : 1;
    }
}

/* The groups have little data, so they keep few entries, or no copy would need a snapshot. */
void plan_pick_spread(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    plan_prepare_story(plan, p);
    row_network(plan, p);
    PLAN_FAULTS(plan,
                p,
                OFTEN(ISOLATE, 3),
                OFTEN(PAUSE, 2),
                OFTEN(POWER_LOSS, 2),
                OFTEN(KILL_ALL, 1));
    plan->nodes = PLAN_NODES_MAX;
    plan_set_founders(plan, 3);
    plan->faults.gap_us_max = prng_between(p, 1500, 5000) * MS_US;
    o->groups = SPREAD_GROUPS;
    if (prng_chance(p, 700)) {
        o->trailing_bytes = 1;
    }
    o->store_write_back_rows += 64;
    o->log_segment_bytes = 64 * KIB;
    o->snapshot_rate = prng_between(p, 2, 20) * KIB;
    o->deliveries_max += 16;
    o->disk_reserve = 512 * KIB;
    if (prng_chance(p, SPREAD_GENTLE_PER_MILLE)) {
        plan_be_gentle(plan);
        plan->workload.is_flawless = true;
        plan->spread.has_death = prng_chance(p, 300);
        plan->spread.has_skew = prng_chance(p, SPREAD_SKEW_PER_MILLE);
    }
    o->election_timeout_ms = SPREAD_ELECTION_MS;
    o->request_timeout_ms = SPREAD_REQUEST_MS;
    o->spread_after_ms = plan->spread.has_skew ? 100 : (uint32_t)prng_between(p, 200, 1000);
    pick_profiles(plan, p);
}

/* Network and disks are those of a good data centre, so that the pauses are the nodes' own. */
void plan_pick_restarts(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    plan_prepare_story(plan, p);
    plan_calm_down(plan);
    plan->nodes = prng_chance(p, 700) ? 3 : (unsigned)prng_between(p, 4, 5);
    plan_set_founders(plan, plan->nodes);
    plan->network.latency_us_max = prng_between(p, 100, 500);
    o->groups = prng_chance(p, 500) ? 1 : RESTARTS_GROUPS;
    o->job_delay_us_max = prng_between(p, 100, 1000);
    o->down_ms = 0;
    o->down_out_ms = 0;
    o->spread_after_ms = (uint32_t)prng_between(p, 200, 1000);
    o->deliveries_max += 16;
    o->missed_bytes = 4 * MIB;
    o->store_write_back_rows += 256;
    o->store_write_back_bytes += 256 * KIB;
    o->cache_memory += 4 * MIB;
    o->log_segment_bytes = 256 * KIB;
    o->disk_reserve = 4 * MIB;
    o->snapshot_rate += MIB;
}

/* A snapshot takes several seconds, and a leader may pin the writes of one. */
void plan_pick_joins(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    plan_pick_restarts(plan, p);
    plan->nodes = 4;
    plan_set_founders(plan, 3);
    o->groups = 1;
    o->log_segment_bytes = 32 * KIB;
    o->store_write_back_rows = prng_between(p, 16, 128);
    o->missed_bytes = KIB;
    o->pinned_bytes = 64 * KIB;
    o->snapshot_rate = prng_between(p, 12, 24) * KIB;
}

/* Two of five nodes are a majority of some groups only. Leaders stay where they are. */
void plan_pick_cuts(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    plan_pick_restarts(plan, p);
    plan->nodes = PLAN_FOUNDERS_MAX;
    plan_set_founders(plan, plan->nodes);
    o->groups = (uint32_t)prng_between(p, 1, CUTS_GROUPS_MAX);
    o->spread_after_ms = UINT32_MAX;
}
