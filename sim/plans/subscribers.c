/* This file makes the plan `subscribers`. All else is cut down, so that its runs are short. */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define FAULTS_US (8 * SECOND_US)
#define ELECTION_MS 1500u

static void pick_size(struct plan *plan, struct prng *p)
{
    static const unsigned founders[] = {3, 3, 3, 3, 4, 4, 5, 6};
    plan->nodes = founders[prng_below(p, COUNT_OF(founders))];
    plan_set_founders(plan, MIN(plan->nodes, PLAN_FOUNDERS_MAX));
    plan->nodes = plan->founders;
    /* Only with several groups do some nodes get key events from others. */
    plan->env.groups = plan->nodes > 3 ? (uint32_t)prng_between(p, 1, 2) : 1;
    plan->env.election_timeout_ms = ELECTION_MS; /* Heartbeats take most of a run's time. */
}

static void pick_rough(struct plan *plan, struct prng *p)
{
    pick_size(plan, p);
    plan->faults_us = FAULTS_US;
    plan->faults.gap_us_max = prng_between(p, 500, 2000) * MS_US;
    plan->faults.cut_pause_per_mille = 300;
    plan->env.older_build_per_mille = prng_chance(p, 200) ? (unsigned)prng_between(p, 300, 900) : 0;
    plan->story = prng_chance(p, 250) ? STORY_LASTING_CUT : STORY_NONE;
}

static void pick_spared(struct plan *plan, struct prng *p)
{
    pick_size(plan, p);
    plan->story = STORY_SPARED;
    plan->has_faults = false;
    plan->faults_us = 0;
    plan->network.slow_write_per_mille = 0;
    plan->env.start_crash_per_mille = 0;
    /* A node that needs a snapshot drops its subscribers of key events. */
    plan->env.trailing_bytes = plan->env.missed_bytes = MIB;
    plan->env.payload_bytes = 0;
    plan->admin.is_on = plan->env.may_grow = prng_chance(p, 400);
    plan->nodes += plan->admin.is_on ? 1 : 0;
}

void plan_pick_subscribers(struct plan *plan, struct prng *p)
{
    uint64_t way = prng_below(p, 100);
    if (way < 15) {
        plan_pick_members(plan, p);
        plan->faults_us = FAULTS_US;
        plan->deals.clients = 0;
        plan->has_objects = plan->has_sets = plan->has_large = plan->has_writers = false;
        plan->waiters.is_on = false;
        plan->workload.pipeliners = 0;
    } else if (way < 60) {
        pick_rough(plan, p);
    } else {
        pick_spared(plan, p);
    }
    plan->env.store_write_back_rows += 64;
    plan->env.log_segment_bytes = 32 * KIB;
    plan->env.buffer_memory = 0;
    plan->network.tiny_chunk_per_mille /= 8;
    plan->network.slow_write_per_mille /= 10;
    plan->workload.has_tight_memory = plan->workload.has_order = false;
    plan->workload.clients = 1;
    plan->workload.pipeline_max = 8;
    plan->workload.think_us_max = SECOND_US / 2;
    plan->subscribers = (struct subscribers_options){.is_on = true};
    plan->subscribers.has_key_events = plan->nodes > 3 || prng_chance(p, 200);
    plan->subscribers.think_us_max = prng_between(p, 200, 2000) * MS_US;
}
