#include "sim/plans/layout.h"

#include "base/assert.h"
#include "sim/plans/plan.h"

#define REROUTE_PER_MILLE 400 /* share of the distant runs with random faults */
#define LARGE_TIMEOUT_BYTES ((uint64_t)2 * MIB)
#define REROUTE_PART 5u /* of the weight of all other faults */
#define FAULTS_US_MAX (24 * SECOND_US)
/* A share of the limit may be in flight. Here that is one key, so each takes a round trip. */
#define CACHE_REQUEST_MS 10000u
#define OLDER_ROUND_TRIP_US_MAX (200 * MS_US)
#define SESSION_S_MAX 30u /* The checker needs each timeout to be granted as it was asked for. */
#define SITES 3u
#define ZONES_US_MAX (4 * MS_US)
#define ROUND_TRIP_US_MAX (400 * MS_US)
#define RATE_MIN (10 * SIM_MBIT)
#define RATE_MAX (200 * SIM_MBIT)

const char *layout_name(enum layout_kind kind)
{
    static const char *const names[] = {"loopback", "zones", "regions", "far", "uneven", "distant"};
    ensure(kind < COUNT_OF(names));
    return names[kind];
}

/* These stories time their steps, or judge pauses, as within one region. */
static bool needs_one_region(const struct plan *plan)
{
    switch ((unsigned)plan->kind) {
    case PLAN_RESTARTS:
    case PLAN_CUTS:
    case PLAN_LEASES:
    case PLAN_BACKLOG:
    case PLAN_SPREAD:
        return true;
    case PLAN_GENTLE:
        /*
         * A command on streams of two groups keeps one locked while the other's group changes its
         * leader. Far apart, those in line behind it time out, and this plan permits no error.
         */
        return plan_has(plan, WITH(STREAMS));
    default:
        return false;
    }
}

/* The usual distances are the most frequent, and the limit itself is not rare. */
static uint64_t pick_round_trip_us(struct prng *p)
{
    static const uint64_t most_ms[] = {20, 40, 80, 80, 160, 320, 600};
    uint64_t most_us = most_ms[prng_below(p, COUNT_OF(most_ms))] * MS_US;
    uint64_t us = prng_between(p, most_us / 2, most_us);
    return MIN(us, ROUND_TRIP_US_MAX);
}

static uint64_t pick_rate(struct prng *p)
{
    uint64_t rates[] = {0, RATE_MIN, prng_between(p, RATE_MIN, RATE_MAX)};
    return rates[prng_below(p, COUNT_OF(rates))];
}

/*
 * A run has about as many operations and faults at any distance, in a longer time. The timeouts
 * that a plan sets grow too, as an operator would choose them. The defaults must adapt by
 * themselves.
 */
static void slow_down(struct plan *plan, const struct world *w)
{
    uint64_t *times_us[] = {
        &plan->faults.gap_us_max,
        &plan->admin.gap_us_max,
        &plan->splitter.gap_us_max,
        &plan->network.connect_timeout_us_max,
        &plan->workload.timeout_us,
        &plan->acl_clients.change_gap_us_max,
        &plan->cache.change_gap_us_max,
        &plan->deals.pipeline_period_us,
        &plan->subscribers.think_us_max,
        &plan->workload.think_us_max,
        &plan->deals.think_us_max,
        &plan->waiters.think_us_max,
        &plan->lock_clients.think_us_max,
        &plan->acl_clients.think_us_max,
        &plan->cache.think_us_max,
        &plan->znodes.think_us_max,
    };
    uint32_t *times_ms[] = {
        &plan->env.request_timeout_ms,
        &plan->env.down_ms,
        &plan->env.down_out_ms,
    };
    for (size_t i = 0; i < COUNT_OF(times_us); i++) {
        *times_us[i] = world_paced(w, *times_us[i]);
    }
    for (size_t i = 0; i < COUNT_OF(times_ms); i++) {
        *times_ms[i] = (uint32_t)world_paced(w, *times_ms[i]);
    }
    /* A run that falls short of its minimums is extended. */
    plan->faults_us = MAX(plan->faults_us, MIN(world_paced(w, plan->faults_us), FAULTS_US_MAX));
    plan->znodes.timeout_s = (unsigned)MIN(world_paced(w, plan->znodes.timeout_s), SESSION_S_MAX);
}

static void add_reroutes(struct faults_options *o, uint64_t bytes_per_s)
{
    unsigned sum = 0;
    for (unsigned i = 0; i < SIM_FAULT_COUNT; i++) {
        sum += o->weight[i];
    }
    o->weight[SIM_FAULT_REROUTE] = sum / REROUTE_PART;
    o->route_bytes_per_s_min = bytes_per_s;
}

void layout_pick(struct plan *plan, struct world *world, enum layout_kind wanted)
{
    struct prng p = seed_stream(world->seed, "layout");
    struct layout *l = &plan->layout;
    if (l->kind == LAYOUT_LOOPBACK) {
        return;
    }
    l->kind = needs_one_region(plan) ? LAYOUT_ZONES : wanted < LAYOUT_DISTANT ? wanted : l->kind;
    l->round_trip_us =
        l->kind == LAYOUT_ZONES ? prng_between(&p, MS_US, ZONES_US_MAX) : pick_round_trip_us(&p);
    /* The heavy check gives the links a rate of its own. */
    l->bytes_per_s = plan->has_heavy || needs_one_region(plan) ? 0 : pick_rate(&p);
    if (prng_chance(&p, REROUTE_PER_MILLE)) {
        add_reroutes(&plan->faults, l->bytes_per_s);
    }
    world->round_trip_us = l->round_trip_us;
    if (plan->cache.is_on) {
        plan->env.request_timeout_ms = CACHE_REQUEST_MS;
    }
    /* Older builds measure no links, so their operator has to raise the election timeout. */
    if (plan->env.older_build_per_mille > 0 && l->round_trip_us >= OLDER_ROUND_TRIP_US_MAX) {
        uint32_t ms = (uint32_t)(3 * l->round_trip_us / MS_US);
        plan->env.election_timeout_ms = MAX(plan->env.election_timeout_ms, ms);
    }
    slow_down(plan, world);
    /* An operator would not choose a timeout within which no large value can cross a link. */
    if (plan->env.has_large_values && l->bytes_per_s > 0 && plan->env.request_timeout_ms > 0) {
        uint32_t ms = (uint32_t)(LARGE_TIMEOUT_BYTES * SECOND_US / MS_US / l->bytes_per_s);
        plan->env.request_timeout_ms = MAX(plan->env.request_timeout_ms, ms);
    }
}

static unsigned place_of(const struct plan *plan, unsigned machine)
{
    return plan->hosts[machine] != 0 ? plan->hosts[machine] - 1 : machine;
}

void layout_apply(const struct plan *plan, struct sim_network *n)
{
    const struct layout *l = &plan->layout;
    if (l->kind == LAYOUT_LOOPBACK) {
        return;
    }
    struct prng p = seed_stream(n->world->seed, "routes");
    unsigned far = place_of(plan, (unsigned)prng_below(&p, plan->nodes));
    world_trace(n->world, "layout %s", layout_name(l->kind));
    for (unsigned a = 0; a < plan->nodes; a++) {
        for (unsigned b = 0; b < a; b++) {
            unsigned x = place_of(plan, a);
            unsigned y = place_of(plan, b);
            if (x == y) {
                continue;
            }
            bool is_apart = l->kind == LAYOUT_FAR ? x == far || y == far : x % SITES != y % SITES;
            if (l->kind == LAYOUT_UNEVEN) {
                links_draw_routes(n, &p, a, b, l->bytes_per_s);
            } else if (is_apart) {
                sim_network_set_link(n, a, b, l->round_trip_us, l->bytes_per_s);
            }
            links_trace_routes(n, a, b);
        }
    }
}
