/* The tests of the map share these helpers. The groups do at once what the map wishes. */
#ifndef UNIT_PLACEMENT_MAP_WORLD_H
#define UNIT_PLACEMENT_MAP_WORLD_H

#include <stdio.h>

#include "base/endian.h"
#include "harness.h"
#include "planning/placement/map_edit.h"
#include "planning/placement/moves.h"
#include "planning/placement/planner.h"

static inline struct map_profile profile_of(uint32_t name)
{
    struct map_profile profile = {.weight = 1};
    put_u32_le(profile.id, name);
    (void)snprintf(profile.peer, sizeof profile.peer, "n%u:1", (unsigned)name);
    (void)snprintf(profile.client, sizeof profile.client, "n%u:2", (unsigned)name);
    return profile;
}

static inline uint32_t join_in(struct map *map, const char *zone, const char *host)
{
    struct map_profile profile = profile_of(1000 + map->epoch++);
    map_set_word(profile.zone, zone);
    map_set_word(profile.host, host);
    return map_join(map, &profile);
}

static inline uint32_t join(struct map *map)
{
    return join_in(map, NULL, NULL);
}

static inline void obey_group(struct map_group *g)
{
    for (uint32_t i = g->count; i-- > 0;) {
        g->replicas[i].role = g->replicas[i].wish;
        if (g->replicas[i].wish == MAP_NONE) {
            map_forget_replica(g, &g->replicas[i]);
        }
    }
}

static inline void obey(struct map *map)
{
    for (struct map_group *g = map->groups; g < map->groups + map->group_count; g++) {
        obey_group(g);
    }
}

static inline void settle(struct map *map)
{
    unsigned rounds = 0;
    do {
        CHECK(rounds++ < 10);
        obey(map);
        map->epoch++;
    } while (planner_run(map));
}

static inline struct map *founded(uint32_t nodes, uint32_t data_groups)
{
    struct map *map = map_create(nodes, data_groups + 1);
    for (uint32_t n = 1; n <= nodes; n++) {
        map_node(map, n)->profile = profile_of(n);
    }
    settle(map);
    return map;
}

/* Shows each replica as node and role, and then its wish if that is another: "1v 2v>l 3n>v". */
static inline const char *row_of(const struct map *map, uint32_t number)
{
    static char text[16 * MAP_REPLICAS_MAX];
    const struct map_group *group = &map->groups[number];
    char *at = text;
    for (const struct map_replica *r = group->replicas; r < group->replicas + group->count; r++) {
        at += snprintf(at, 8, " %u%c", (unsigned)r->node, "nlv"[r->role]);
        at += r->wish != r->role ? snprintf(at, 8, ">%c", "nlv"[r->wish]) : 0;
    }
    return text + 1;
}

#endif
