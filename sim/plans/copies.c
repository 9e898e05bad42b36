/* This file picks the plan `copies`, whose stories are in copies_stories.c. */
#include "base/limits.h"
#include "sim/plans/plan.h"

#define OLDER_STRIDE 8u
#define LOCK_CLIENTS_STRIDE 3u
#define SUBSCRIBERS_STRIDE 4u

/* All else is cut down, so that thousands of these runs take minutes. */
void plan_pick_copies(struct plan *plan, uint64_t seed, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    bool is_older = seed % OLDER_STRIDE == 0;
    plan_set_founders(plan, prng_chance(p, 200) ? PLAN_FOUNDERS_MAX : 3);
    plan->nodes = is_older              ? plan->founders
                  : prng_chance(p, 500) ? PLAN_NODES_MAX
                                        : plan->founders + 1;
    plan->faults_us = 0;
    plan->faults.gap_us_max = prng_between(p, 300, 1500) * MS_US;
    plan->network.tiny_chunk_per_mille /= 8;
    plan->network.connect_timeout_us_max += 2 * SECOND_US; /* A late node is not given up. */
    o->may_grow = true;
    o->older_build_per_mille = is_older ? 1000 : 0;
    o->groups = prng_chance(p, 500) ? 1 : (uint32_t)prng_between(p, 2, 3);
    o->election_timeout_ms = 0;
    o->down_us_max /= 2;
    o->buffer_memory = 0;
    o->store_write_back_rows += 16;
    o->snapshot_rate += 100 * KIB;
    struct workload_options *w = &plan->workload;
    w->has_tight_memory = false;
    w->clients = 3;
    w->pipeline_max = 1 + w->pipeline_max % 4;
    w->think_us_max = prng_between(p, 100, 600) * MS_US;
    plan->deals = (struct deals_options){
        .clients = 1,
        .lists = 4,
        .accounts = 3,
        .groups = o->groups,
        .think_us_max = 400 * MS_US,
    };
    plan->subscribers = (struct subscribers_options){
        .is_on = !is_older && seed % SUBSCRIBERS_STRIDE == 1,
        .think_us_max = SECOND_US,
    };
    if (!is_older && seed % LOCK_CLIENTS_STRIDE == 0) {
        plan->lock_clients = (struct lock_clients_options){
            .is_on = true,
            .count = 3,
            .groups = o->groups,
            .think_us_max = SECOND_US,
        };
    }
}
