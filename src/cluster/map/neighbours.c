/*
 * This file finds a node's neighbours, with which it shares a group. They hear its news at once.
 * All other nodes hear them with its next status, so more news mean no more packets to them.
 */
#include "base/mem.h"
#include "cluster/internal.h"

/* This is a counting sort. Each count becomes an end, and then moves back to its beginning. */
static void index_groups(struct neighbours *all, const struct map *map)
{
    memset(all->firsts, 0, sizeof all->firsts);
    for (const struct map_group *row = map->groups; row < map->groups + map->group_count; row++) {
        for (uint32_t i = 0; i < row->count; i++) {
            all->firsts[row->replicas[i].node]++;
        }
    }
    for (uint32_t n = 1; n <= LIMIT_NODES + 1; n++) {
        all->firsts[n] += all->firsts[n - 1];
    }
    all->groups = mem_realloc(all->groups, all->firsts[LIMIT_NODES + 1] * sizeof all->groups[0]);
    for (uint32_t g = map->group_count; g-- > 0;) {
        for (uint32_t i = 0; i < map->groups[g].count; i++) {
            all->groups[--all->firsts[map->groups[g].replicas[i].node]] = (uint16_t)g;
        }
    }
}

void cluster_neighbours_update(struct cluster *c)
{
    struct neighbours *all = &c->neighbours;
    uint32_t self = c->identity.number;
    index_groups(all, c->map);
    memset(all->shares_group, 0, sizeof all->shares_group);
    for (uint32_t at = all->firsts[self]; at < all->firsts[self + 1]; at++) {
        const struct map_group *row = &c->map->groups[all->groups[at]];
        for (uint32_t i = 0; i < row->count; i++) {
            all->shares_group[row->replicas[i].node] = true;
        }
    }
}
