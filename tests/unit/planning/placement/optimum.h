/*
 * This is the yardstick for the planner: the fewest copies with which every group gets the least
 * overlap and every node its share, rounded up or down. It is a plain minimum-cost flow from the
 * groups through zones and hosts to the nodes, and far too slow for large clusters.
 */
#ifndef UNIT_PLACEMENT_OPTIMUM_H
#define UNIT_PLACEMENT_OPTIMUM_H

#include <math.h>

#include "harness.h"
#include "planning/placement/domains.h"
#include "planning/placement/planner.h"

#define OPTIMUM_NODES_MAX 16u
#define OPTIMUM_GROUPS_MAX 32u
#define COST_OFF_SHARE ((int64_t)1 << 10)
#define COST_HOST ((int64_t)1 << 20)
#define COST_ZONE ((int64_t)1 << 30)
#define VERTICES_PER_GROUP (1 + 2 * OPTIMUM_NODES_MAX)
#define VERTICES (2 + OPTIMUM_NODES_MAX + OPTIMUM_GROUPS_MAX * VERTICES_PER_GROUP)
#define SOURCE 0u
#define SINK (VERTICES - 1)

/* Each edge is followed by its reverse. */
struct flow {
    uint32_t count;
    struct edge {
        uint32_t from, to;
        int64_t room, cost;
    } edges[10 * VERTICES];
};

static inline void add_edge(struct flow *f, uint32_t from, uint32_t to, int64_t room, int64_t cost)
{
    CHECK(f->count + 2 <= sizeof f->edges / sizeof f->edges[0]);
    f->edges[f->count++] = (struct edge){from, to, room, cost};
    f->edges[f->count++] = (struct edge){to, from, 0, -cost};
}

/* Each further copy in a domain shares it with all the earlier ones. */
static inline void add_domain(struct flow *f, uint32_t from, uint32_t to, int64_t cost)
{
    for (int64_t earlier = 0; earlier < PLANNER_COPIES; earlier++) {
        add_edge(f, from, to, 1, earlier * cost);
    }
}

static inline void add_group(struct flow *f, const struct domains *d, uint32_t g)
{
    uint32_t group = 1 + OPTIMUM_NODES_MAX + (g - 1) * VERTICES_PER_GROUP;
    add_edge(f, SOURCE, group, PLANNER_COPIES, 0);
    for (uint32_t n = 1; n <= d->map->node_count; n++) {
        uint32_t zone = group + d->of[DOMAIN_ZONE][n];
        uint32_t host = group + OPTIMUM_NODES_MAX + d->of[DOMAIN_HOST][n];
        if (d->of[DOMAIN_ZONE][n] == n) {
            add_domain(f, group, zone, COST_ZONE);
        }
        if (d->of[DOMAIN_HOST][n] == n) {
            add_domain(f, zone, host, COST_HOST);
        }
        if (map_is_wanted(map_node(d->map, n))) {
            add_edge(f, host, n, 1, map_replica(d->map, g, n) == NULL ? 1 : 0);
        }
    }
}

/* Sends one unit along the cheapest path, by Bellman and Ford. Returns false if there is none. */
static inline bool augment(struct flow *f)
{
    int64_t costs[VERTICES];
    uint32_t via[VERTICES] = {0};
    for (uint32_t v = 0; v < VERTICES; v++) {
        costs[v] = v == SOURCE ? 0 : INT64_MAX;
    }
    for (bool has_changed = true; has_changed;) {
        has_changed = false;
        for (const struct edge *e = f->edges; e < f->edges + f->count; e++) {
            if (e->room > 0 && costs[e->from] != INT64_MAX &&
                costs[e->from] + e->cost < costs[e->to]) {
                costs[e->to] = costs[e->from] + e->cost;
                via[e->to] = (uint32_t)(e - f->edges);
                has_changed = true;
            }
        }
    }
    for (uint32_t v = SINK; costs[SINK] != INT64_MAX && v != SOURCE; v = f->edges[via[v]].from) {
        f->edges[via[v]].room--;
        f->edges[via[v] ^ 1].room++;
    }
    return costs[SINK] != INT64_MAX;
}

/* It also checks that the shares can be met at all. */
static inline uint32_t fewest_copies(const struct map *map)
{
    static struct flow f;
    struct domains d;
    double shares[LIMIT_NODES + 1];
    uint32_t groups = map->group_count - 1;
    CHECK(map->node_count <= OPTIMUM_NODES_MAX && groups <= OPTIMUM_GROUPS_MAX);
    domains_init(&d, map);
    domains_share(&d, groups, PLANNER_COPIES, shares);
    f.count = 0;
    for (uint32_t g = 1; g <= groups; g++) {
        add_group(&f, &d, g);
    }
    for (uint32_t n = 1; n <= map->node_count; n++) {
        double least = floor(shares[n] + 1e-6);
        add_edge(&f, n, SINK, (int64_t)least, -COST_OFF_SHARE);
        add_edge(&f, n, SINK, shares[n] > least + 1e-6 ? 1 : 0, 0);
        add_edge(&f, n, SINK, groups, COST_OFF_SHARE);
    }
    while (augment(&f)) {
    }
    uint32_t copies = 0;
    for (const struct edge *e = f.edges; e < f.edges + f.count; e += 2) {
        copies += e->cost == 1 ? (uint32_t)e[1].room : 0;
        CHECK(e->cost != -COST_OFF_SHARE || e->room == 0);
        CHECK(e->cost != COST_OFF_SHARE || e[1].room == 0);
    }
    return copies;
}

#endif
