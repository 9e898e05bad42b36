#include "sim/plans/plan.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/limits.h"

#define CLOCK_OFFSET_MS_MAX 2000u
/* The disk reserve holds at least this many log segments, as it does in a full-size node. */
#define RESERVE_SEGMENTS 8u

#define NEAR (WITH(TLS) | WITH(ENCRYPTION) | WITH(LITTLE_MEMORY) | WITH(COLD))
#define ANYWHERE (NEAR | WITH(DISTANCE))
#define ORDINARY                                                                                   \
    (WITH(LONG) | WITH(MANY_GROUPS) | WITH(ORDER) | WITH(PIPELINES) | WITH(DYING) | WITH(BULK) |   \
     WITH(TRANSACTIONS) | WITH(OBJECTS) | WITH(SCRIPTS) | WITH(EXPIRY) | WITH(WAITERS) |           \
     WITH(LOCKS) | WITH(STALE))

static const struct {
    const char *name;
    unsigned per_mille;
    plan_pick_fn *pick;
    uint64_t needs;
    uint64_t takes;
} plans[] = {
#define PLAN(constant, name, per_mille, pick, story, needs, takes)                                 \
    {#name, per_mille, pick, needs, (needs) | (takes)},
#include "sim/plans/plans.def"
#undef PLAN
};

const char *plan_name(enum plan_kind kind)
{
    ensure(kind < PLAN_KIND_COUNT);
    return plans[kind].name;
}

const char *plan_objection(const struct recipe *demands)
{
    enum plan_kind kind = demands->plan < PLAN_KIND_COUNT ? demands->plan : PLAN_SWARM;
    if ((demands->rows & ~plans[kind].takes) != 0) {
        return "this plan does not take all of these rows";
    }
    if (demands->older_level < rows_level(demands->rows | plans[kind].needs)) {
        return "builds of that level lack one of these rows";
    }
    return rows_conflict(demands->rows | plans[kind].needs);
}

struct recipe plan_choose(const struct recipe *demands, uint64_t without)
{
    struct recipe r = *demands;
    for (enum plan_kind kind = 0; r.plan == PLAN_KIND_COUNT && kind < PLAN_KIND_COUNT; kind++) {
        struct prng p = seed_stream(r.seed, plans[kind].name);
        r.plan = kind;
        if (!prng_chance(&p, plans[kind].per_mille) || plan_objection(&r) != NULL ||
            (plans[kind].needs & without & ~r.rows) != 0) {
            r.plan = PLAN_KIND_COUNT;
        }
    }
    r.plan = r.plan < PLAN_KIND_COUNT ? r.plan : PLAN_SWARM;
    for (uint64_t row = 1; row < ROWS_ALL; row *= 2) {
        without |= rows_level(row) > r.older_level ? row : 0;
    }
    r.rows = rows_draw(r.seed, r.rows | plans[r.plan].needs, plans[r.plan].takes & ~without);
    return r;
}

void plan_set_founders(struct plan *plan, unsigned count)
{
    plan->founders = count;
    size_t at = 0;
    for (unsigned i = 0; i < count; i++) {
        int size = snprintf(plan->cluster + at,
                            sizeof plan->cluster - at,
                            "%sn%u:17379",
                            i > 0 ? "," : "",
                            i + 1);
        ensure(size > 0);
        at += (size_t)size;
        ensure(at < sizeof plan->cluster);
    }
    plan->env.cluster = count > 1 ? plan->cluster : NULL;
}

void plan_add_faults(struct plan *plan, struct prng *p, const struct fault_weight *weights)
{
    for (const struct fault_weight *w = weights; w->weight > 0; w++) {
        plan->faults.weight[w->fault] += prng_chance(p, w->per_mille) ? w->weight : 0;
    }
}

unsigned plan_crowd(const struct plan *plan)
{
    int count = __builtin_popcountll(plan->rows & rows_of_kind(SWARM_CLIENT));
    return (unsigned)MAX(count, 1);
}

/* Each random number is drawn in its own statement, so the compiler cannot change their order. */

/* A run costs by its events, so data is seldom split. The row `long` does that often. */
static void pick_network(struct sim_network_options *o, struct prng *p)
{
    o->latency_us_max = prng_between(p, 100, 5000);
    o->connect_timeout_us_max = prng_between(p, 500, 5000) * MS_US;
    o->window_bytes = prng_between(p, 64, 1024) * KIB;
    o->short_write_per_mille = (unsigned)prng_below(p, 40);
    o->slow_write_per_mille = PLAN_SLOW_WRITE_PER_MILLE;
    o->tiny_chunk_per_mille = (unsigned)prng_below(p, 3);
    o->whole_per_mille = 930;
}

/* All sizes are small, so that events that are rare in a large store happen all the time. */
static void pick_sizes(struct sim_env_options *o, struct prng *p)
{
    o->log_segment_bytes = prng_between(p, 8, 64) * KIB;
    o->log_segments = (uint32_t)prng_between(p, 2, 4);
    o->store_write_back_rows = prng_between(p, 1, 32);
    o->store_write_back_bytes = prng_between(p, 2, 64) * KIB;
    o->cache_memory = prng_between(p, 1, 256) * KIB;
    o->trailing_bytes = prng_between(p, 1, 48) * KIB;
    o->payload_bytes = prng_between(p, 0, 3) * o->trailing_bytes / 2; /* 0: the node's default */
    o->snapshot_rate = prng_between(p, 30, 3000) * KIB;
    o->snapshot_chunk_bytes = prng_between(p, 1, 24) * KIB;
    o->disk_bytes = prng_between(p, 24, 64) * MIB;
    o->disk_reserve = prng_between(p, 256, 512) * KIB;
    o->disk_reserve = MAX(o->disk_reserve, RESERVE_SEGMENTS * o->log_segment_bytes);
}

static void pick_nodes(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    plan->nodes = prng_chance(p, 150) ? 5 : 3; /* Of five, some have no replica of a group. */
    plan_set_founders(plan, plan->nodes);
    o->groups = prng_chance(p, 450) ? 1 : (uint32_t)prng_between(p, 2, 3);
    o->election_timeout_ms = prng_chance(p, 500) ? (uint32_t)prng_between(p, 200, 1500) : 0;
    o->request_timeout_ms = prng_chance(p, 500) ? (uint32_t)prng_between(p, 500, 5000) : 0;
    o->job_delay_us_max = prng_between(p, 100, 5000);
    o->down_us_max = prng_between(p, 50, 1500) * MS_US;
    o->deliveries_max = (uint32_t)prng_between(p, 1, 32);
    o->spread_after_ms = (uint32_t)(2 * o->down_us_max / MS_US); /* Some restarts take longer. */
    o->start_crash_per_mille = (unsigned)prng_below(p, 200);
    o->active_max = prng_chance(p, 330) ? 2 : 0; /* A few clients are then a crowd (SERVER-27). */
    o->wall_offset_ms = (int64_t)prng_below(p, 7200001) - 3600000;
    for (unsigned i = 0; i < PLAN_FOUNDERS_MAX; i++) {
        plan->skew_ppm[i] = (int64_t)prng_below(p, 401) - 200;
    }
}

static void pick_clients(struct plan *plan, struct prng *p)
{
    struct workload_options *o = &plan->workload;
    o->clients = 3;
    o->keys = (unsigned)prng_between(p, 12, 32);
    o->expiring_keys = (unsigned)prng_between(p, 1, 4);
    o->wall_start_ms = SIM_WALL_START_MS + (uint64_t)plan->env.wall_offset_ms;
    o->pipeline_max = (unsigned)prng_between(p, 1, 4);
    o->think_us_max = 500 * MS_US;
    o->timeout_us = prng_between(p, 1, 6) * SECOND_US;
    o->is_pinned = prng_chance(p, 300);
    plan->deals = (struct deals_options){.lists = 4, .accounts = 3, .think_us_max = 400 * MS_US};
}

void plan_init(struct plan *plan, const struct recipe *recipe, struct world *world)
{
    struct prng p = seed_stream(world->seed, "plan");
    *plan = (struct plan){
        .kind = recipe->plan,
        .rows = recipe->rows,
        .story = world->seed,
        .has_faults = true,
        .faults.clock_offset_ms_max = CLOCK_OFFSET_MS_MAX,
    };
    pick_network(&plan->network, &p);
    pick_sizes(&plan->env, &p);
    pick_nodes(plan, &p);
    pick_clients(plan, &p);
    plans[plan->kind].pick(plan, &p);
    rows_apply(plan, world->seed);
    if (recipe->older_level < LEVEL_NEWEST && plan_has(plan, WITH(UPGRADE))) {
        plan->env.older_level = (unsigned)recipe->older_level;
    }
    plan->deals.groups = plan->dying_clients.groups = plan->env.groups;
    plan->lock_clients.groups = plan->env.groups + plan->splitter.count;
    layout_pick(plan, world, recipe->layout);
    plan->dying_clients.request_timeout_ms = plan->env.request_timeout_ms;
}
