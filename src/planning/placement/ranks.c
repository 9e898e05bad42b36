#include "planning/placement/ranks.h"

static uint16_t majority_ms_of(const struct ranks *ranks, const struct distance_report *report)
{
    uint16_t ms[MAP_REPLICAS_MAX];
    for (uint32_t i = 0; i < ranks->count; i++) {
        ms[i] = distance_report_to(report, ranks->voters[i].node);
    }
    return distance_within(ms, ranks->count, ranks->count / 2 + 1);
}

static uint32_t count_nearer(const uint16_t *ms, uint32_t count, uint32_t than)
{
    uint32_t nearer = 0;
    for (uint32_t i = 0; i < count; i++) {
        nearer += distance_is_nearer(ms[i], ms[than]) ? 1 : 0;
    }
    return nearer;
}

struct ranks ranks_of_group(const struct map *map, uint32_t group, struct rank_source source)
{
    const struct map_group *row = &map->groups[group];
    struct ranks ranks = {0};
    uint16_t median_ms[MAP_REPLICAS_MAX] = {0};
    uint16_t majority_ms[MAP_REPLICAS_MAX] = {0};
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        if (r->role == MAP_VOTER) {
            ranks.voters[ranks.count++].node = r->node;
        }
    }
    for (uint32_t i = 0; i < ranks.count; i++) {
        struct ranked_voter *v = &ranks.voters[i];
        struct distance_report report = source.report_of(source.ctx, v->node);
        median_ms[i] = report.median_ms;
        majority_ms[i] = majority_ms_of(&ranks, &report);
        v->rank = report.unreached;
        v->rank = 2 * v->rank + map_node(map, v->node)->profile.is_non_voting;
        v->rank = 2 * v->rank + !map_is_preferred(map, v->node);
    }
    uint32_t nearest = UINT32_MAX;
    uint32_t farness[MAP_REPLICAS_MAX] = {0};
    for (uint32_t i = 0; i < ranks.count; i++) {
        farness[i] = count_nearer(median_ms, ranks.count, i) * MAP_REPLICAS_MAX;
        farness[i] += count_nearer(majority_ms, ranks.count, i);
        nearest = MIN(nearest, farness[i]);
    }
    for (uint32_t i = 0; i < ranks.count; i++) {
        struct ranked_voter *v = &ranks.voters[i];
        v->rank = v->rank * MAP_REPLICAS_MAX * MAP_REPLICAS_MAX + farness[i];
        v->is_far = farness[i] > nearest;
    }
    return ranks;
}

struct ranked_voter ranks_find(const struct ranks *ranks, uint32_t node)
{
    for (uint32_t i = 0; i < ranks->count; i++) {
        if (ranks->voters[i].node == node) {
            return ranks->voters[i];
        }
    }
    return (struct ranked_voter){.node = node, .rank = UINT32_MAX};
}
