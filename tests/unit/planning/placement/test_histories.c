/* These tests run the planner through random histories of clusters, and print what it has copied.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/prng.h"
#include "cpu_time.h"
#include "planning/placement/map_world.h"
#include "planning/placement/optimum.h"

#define EVENTS 8u
/* A plan may take as long as so many sorts of one number for each pair of a node and a group. */
#define PLAN_SORTS_MAX 1

struct tally {
    uint64_t events;
    uint64_t copies;
    uint64_t least;  /* the optimum, or for deaths the lost copies */
    uint64_t beyond; /* events that took more than that */
};

struct history {
    struct prng prng;
    struct map *map;
    uint32_t nodes_max;
    uint32_t zones; /* 0 if the nodes name none; so for hosts */
    uint32_t hosts;
    bool has_weights;
    bool is_small; /* enough for fewest_copies */
};

static struct tally joins, deaths, weights, outages;
static double worst_imbalance;

static uint32_t draw(struct history *h, uint32_t limit)
{
    return (uint32_t)prng_below(&h->prng, limit);
}

static void place(struct history *h, struct map_profile *profile)
{
    if (h->zones > 0) {
        (void)snprintf(profile->zone, sizeof profile->zone, "z%" PRIu32, draw(h, h->zones));
    }
    if (h->hosts > 0) {
        (void)snprintf(profile->host, sizeof profile->host, "h%" PRIu32, draw(h, h->hosts));
    }
    profile->weight = h->has_weights ? 1u << draw(h, 3) : 1;
}

static uint32_t count_wanted(const struct map *map)
{
    uint32_t count = 0;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        count += map_is_wanted(map_node(map, n)) ? 1 : 0;
    }
    return count;
}

static uint32_t draw_node(struct history *h)
{
    for (;;) {
        uint32_t node = 1 + draw(h, h->map->node_count);
        if (map_is_wanted(map_node(h->map, node))) {
            return node;
        }
    }
}

/* ---- what must hold at rest ------------------------------------------------------------------ */

static void measure(const struct map *map, double *out_shares, uint32_t *out_held)
{
    struct domains d;
    domains_init(&d, map);
    domains_share(&d, map->group_count - 1, PLANNER_COPIES, out_shares);
    memset(out_held, 0, (LIMIT_NODES + 1) * sizeof out_held[0]);
    for (const struct map_group *g = map->groups + 1; g < map->groups + map->group_count; g++) {
        for (uint32_t i = 0; i < g->count; i++) {
            out_held[g->replicas[i].node]++;
        }
    }
}

/* Counts the names that the nodes use, up to three. Nodes without a name differ from all. */
static uint32_t count_names(const struct map *map, const struct map_group *of, bool are_hosts)
{
    const struct map_profile *seen[PLANNER_COPIES];
    uint32_t count = 0;
    for (uint32_t i = 0; i < (of != NULL ? of->count : map->node_count) && count < 3; i++) {
        const struct map_node *node = map_node(map, of != NULL ? of->replicas[i].node : i + 1);
        const struct map_profile *p = &node->profile;
        bool is_new = map_is_wanted(node);
        for (uint32_t j = 0; j < count && (are_hosts ? p->host : p->zone)[0] != '\0'; j++) {
            is_new = is_new && (strcmp(p->zone, seen[j]->zone) != 0 ||
                                (are_hosts && strcmp(p->host, seen[j]->host) != 0));
        }
        seen[count] = p;
        count += is_new ? 1 : 0;
    }
    return count;
}

/* Counts how many of zones and hosts there are three of. Without zones the hosts stand for them. */
static uint32_t count_domains(const struct map *map)
{
    return count_names(map, NULL, false) / 3 + count_names(map, NULL, true) / 3;
}

static void check_rest(const struct map *map)
{
    double shares[LIMIT_NODES + 1];
    uint32_t held[LIMIT_NODES + 1];
    measure(map, shares, held);
    for (uint32_t n = 1; n <= map->node_count; n++) {
        worst_imbalance = fmax(worst_imbalance, fabs(held[n] - shares[n]));
        CHECK(fabs(held[n] - shares[n]) <= 1 + 1e-6);
    }
    uint32_t zones = count_names(map, NULL, false);
    uint32_t hosts = count_names(map, NULL, true);
    for (uint32_t g = 0; g < map->group_count; g++) {
        CHECK(g == 0 || map->groups[g].count == PLANNER_COPIES);
        CHECK_EQ(count_names(map, &map->groups[g], false), zones);
        CHECK_EQ(count_names(map, &map->groups[g], true), hosts);
    }
}

/* ---- events ---------------------------------------------------------------------------------- */

/* The groups obey one after the other, and the planner runs in between. Returns the copies made. */
static uint32_t carry_out(struct history *h)
{
    uint32_t copies = 0;
    struct map *map = h->map;
    for (map->epoch++; planner_run(map) || !moves_are_done(map); map->epoch++) {
        for (struct map_group *g = map->groups; g < map->groups + map->group_count; g++) {
            for (uint32_t i = 0; g > map->groups && i < g->count; i++) {
                copies += g->replicas[i].placed == map->epoch ? 1 : 0;
            }
            if (!h->is_small || draw(h, 2) == 0) {
                obey_group(g);
            }
        }
    }
    return copies;
}

/* No plan can do with less than the nodes lack, have too much of, or the groups have to spread. */
static uint32_t lower_bound(const struct map *map)
{
    double shares[LIMIT_NODES + 1];
    uint32_t held[LIMIT_NODES + 1];
    double lacking = 0;
    double surplus = 0;
    double crowded = 0;
    measure(map, shares, held);
    for (uint32_t n = 1; n <= map->node_count; n++) {
        lacking += fmax(0, floor(shares[n] + 1e-6) - held[n]);
        surplus += fmax(0, held[n] - ceil(shares[n] - 1e-6));
    }
    uint32_t zones = count_names(map, NULL, false);
    for (uint32_t g = 1; g < map->group_count; g++) {
        crowded += zones - count_names(map, &map->groups[g], false);
    }
    return (uint32_t)fmax(fmax(lacking, surplus), crowded);
}

static void count(struct tally *t, uint32_t copies, uint32_t least)
{
    t->events++;
    t->copies += copies;
    t->least += least;
    t->beyond += copies > least ? 1 : 0;
}

/* Zones and hosts can make the lower bound unattainable. */
static bool is_least_exact(const struct history *h)
{
    return h->is_small || (h->zones == 0 && h->hosts == 0);
}

static void settle_near_optimum(struct history *h, struct tally *t)
{
    uint32_t least = h->is_small ? fewest_copies(h->map) : lower_bound(h->map);
    uint32_t copies = carry_out(h);
    count(t, copies, least);
    CHECK(copies <= least || !is_least_exact(h));
}

/*
 * More than the lost copies are made only if those alone cannot leave the nodes their shares. That
 * takes zones, hosts, weights, or very few groups.
 */
static void die(struct history *h)
{
    uint32_t node = draw_node(h);
    uint32_t lost = map_count_replicas(h->map, node) - (map_replica(h->map, 0, node) != NULL);
    uint32_t domains = count_domains(h->map);
    map_node(h->map, node)->health = MAP_OUT;
    if (count_domains(h->map) < domains) {
        /* MOVE-16: the copies of the third host or zone wait for its removal. */
        CHECK_EQ(carry_out(h), 0);
        map_node(h->map, node)->state = MAP_DRAINING;
        map_node(h->map, node)->is_forced = true;
    }
    uint32_t least = h->is_small ? fewest_copies(h->map) : lower_bound(h->map);
    uint32_t copies = carry_out(h);
    count(&deaths, copies, lost);
    CHECK(copies >= lost && (copies <= least || !is_least_exact(h)));
    bool is_plain = h->zones == 0 && h->hosts == 0 && !h->has_weights;
    CHECK(copies == lost || !is_plain || h->map->group_count <= 2 * count_wanted(h->map));
    map_node(h->map, node)->state = MAP_GONE;
}

static void be_away(struct history *h)
{
    uint32_t node = draw_node(h);
    map_node(h->map, node)->health = MAP_DOWN;
    uint32_t copies = carry_out(h);
    map_node(h->map, node)->health = MAP_UP;
    copies += carry_out(h);
    count(&outages, copies, 0);
    CHECK_EQ(copies, 0);
}

static void random_event(struct history *h)
{
    uint32_t kind = draw(h, 8);
    if (kind < 3 && h->map->node_count < h->nodes_max) {
        uint32_t node = join(h->map);
        place(h, &map_node(h->map, node)->profile);
        settle_near_optimum(h, &joins);
    } else if (kind < 6 && count_wanted(h->map) > PLANNER_COPIES) {
        die(h);
    } else if (kind == 6 && h->has_weights) {
        map_node(h->map, draw_node(h))->profile.weight = 1u << draw(h, 3);
        settle_near_optimum(h, &weights);
    } else {
        be_away(h);
    }
}

static void begin(struct history *h, uint64_t seed, uint32_t nodes_max, uint32_t groups_max)
{
    *h = (struct history){.nodes_max = nodes_max, .is_small = nodes_max <= OPTIMUM_NODES_MAX};
    prng_init(&h->prng, seed);
    uint32_t founders = PLANNER_COPIES + draw(h, nodes_max - PLANNER_COPIES - 2);
    h->zones = draw(h, 2) == 0 ? 1 + draw(h, 5) : 0;
    h->hosts = draw(h, 2) == 0 ? 1 + draw(h, founders) : 0;
    h->has_weights = draw(h, 2) == 0;
    h->map = map_create(founders, 3 + draw(h, groups_max - 1));
    for (uint32_t n = 1; n <= founders; n++) {
        map_node(h->map, n)->profile = profile_of(n);
        place(h, &map_node(h->map, n)->profile);
    }
}

static void run_histories(uint32_t histories, uint32_t nodes_max, uint32_t groups_max)
{
    joins = deaths = weights = outages = (struct tally){0};
    worst_imbalance = 0;
    for (uint64_t seed = 1; seed <= histories; seed++) {
        struct history h;
        begin(&h, seed, nodes_max, groups_max);
        (void)carry_out(&h);
        for (unsigned i = 0; i < EVENTS; i++) {
            check_rest(h.map);
            random_event(&h);
        }
        check_rest(h.map);
        map_destroy(h.map);
    }
    (void)printf("%" PRIu32 " histories of up to %" PRIu32 " nodes and %" PRIu32 " groups: %" PRIu64
                 " joins copied %.4f of the optimum, %" PRIu64 " weight changes %.4f; %" PRIu64
                 " deaths %.4f of the lost copies (%" PRIu64 " needed more); %" PRIu64
                 " outages %" PRIu64 " copies; at most %.2f off a share\n",
                 histories,
                 nodes_max,
                 groups_max,
                 joins.events,
                 (double)joins.copies / (double)joins.least,
                 weights.events,
                 (double)weights.copies / (double)weights.least,
                 deaths.events,
                 (double)deaths.copies / (double)deaths.least,
                 deaths.beyond,
                 outages.events,
                 outages.copies,
                 worst_imbalance);
    CHECK(joins.copies * 100 <= joins.least * 105 && deaths.copies * 100 <= deaths.least * 105);
}

TEST(small_clusters_copy_as_little_as_possible)
{
    run_histories(sample_or_all(200, 2000), 10, 16);
}

TEST(medium_clusters_copy_as_little_as_possible)
{
    run_histories(sample_or_all(5, 100), OPTIMUM_NODES_MAX, OPTIMUM_GROUPS_MAX);
}

LONG_TEST(large_clusters_copy_as_little_as_possible)
{
    run_histories(40, LIMIT_NODES, LIMIT_GROUPS);
}

/* ---- time ------------------------------------------------------------------------------------ */

static double cpu_ms(void)
{
    return (double)cpu_ns() / 1e6;
}

static int compare_numbers(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) -
           (*(const uint64_t *)a < *(const uint64_t *)b);
}

/* CPU time differs threefold on one virtual machine, so this work is the measure. */
static double sort_ms(void)
{
    static uint64_t numbers[LIMIT_NODES * LIMIT_GROUPS];
    size_t count = sizeof numbers / sizeof numbers[0];
    for (size_t i = 0; i < count; i++) {
        numbers[i] = prng_mix(i);
    }
    double start = cpu_ms();
    qsort(numbers, count, sizeof numbers[0], compare_numbers);
    return cpu_ms() - start;
}

/* Returns the best time of three for one plan, in sorts, and then carries it out. */
static double time_plan(struct history *h)
{
    double sorts = INFINITY;
    for (unsigned i = 0; i < 3; i++) {
        struct map *draft = map_draft(h->map);
        double start = cpu_ms();
        CHECK(planner_run(draft));
        double ms = cpu_ms() - start;
        sorts = fmin(sorts, ms / sort_ms());
        map_destroy(draft);
    }
    (void)carry_out(h);
    check_rest(h->map);
    return sorts;
}

LONG_TEST(the_largest_cluster_is_planned_in_time)
{
    static const struct history kinds[] = {
        {.zones = 0},
        {.zones = 3},
        {.zones = 4, .hosts = 16, .has_weights = true},
    };
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        struct history h = kinds[i];
        prng_init(&h.prng, i);
        h.map = founded(PLANNER_COPIES, LIMIT_GROUPS);
        while (h.map->node_count < LIMIT_NODES - 1) {
            uint32_t node = join(h.map);
            place(&h, &map_node(h.map, node)->profile);
        }
        double all_sorts = time_plan(&h);
        uint32_t node = join(h.map);
        place(&h, &map_node(h.map, node)->profile);
        double join_sorts = time_plan(&h);
        map_node(h.map, draw_node(&h))->health = MAP_OUT;
        double death_sorts = time_plan(&h);
        (void)printf("%" PRIu32 " zones: 252 joins at once %.2f sorts, a join %.2f, a death %.2f\n",
                     h.zones,
                     all_sorts,
                     join_sorts,
                     death_sorts);
        /* The first plan moves nearly every copy, and the sanitizers take most of its time. */
        CHECK(all_sorts <= 10 * PLAN_SORTS_MAX && join_sorts <= PLAN_SORTS_MAX &&
              death_sorts <= PLAN_SORTS_MAX);
        map_destroy(h.map);
    }
}
