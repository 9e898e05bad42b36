#include "planning/placement/space.h"

#include <math.h>

bool space_is_known(const struct map *map)
{
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_node(map, n)->capacity_mib > 0) {
            return true;
        }
    }
    return false;
}

/* ---- renewing the figures -------------------------------------------------------------------- */

/* Copies that are leaving still count, or the node would be told to give up all at once. */
void space_note_full(const struct map *map, uint32_t number, struct space_figures *figures)
{
    uint64_t mib = 0;
    for (uint32_t g = 1; g < map->group_count; g++) {
        const struct map_replica *r = map_replica(map, g, number);
        mib += r != NULL && r->role != MAP_NONE ? figures->sizes[g] : 0;
    }
    mib = MAX(mib, 1); /* A capacity of 0 would be unknown. */
    figures->capacities[number] = (uint32_t)MIN(figures->capacities[number], mib);
}

/* A difference of 1 may be only one of rounding. */
static bool is_off(uint32_t recorded, uint32_t actual, uint32_t scale)
{
    uint32_t difference = recorded > actual ? recorded - actual : actual - recorded;
    return difference > 1 && difference > MAX(recorded, scale) / SPACE_TOLERANCE_PART;
}

bool space_is_outdated(const struct map *map, const struct space_figures *figures)
{
    uint32_t smallest = UINT32_MAX;
    uint64_t total = 0;
    bool is_outdated = false;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        uint32_t recorded = map_node(map, n)->capacity_mib;
        uint32_t actual = figures->capacities[n];
        if (map_has_node(map, n) && actual > 0) {
            is_outdated = is_outdated || recorded == 0 || is_off(recorded, actual, 0);
            smallest = MIN(smallest, actual);
        }
    }
    /* Groups that are small beside every disk may be off by more, which saves maps. */
    uint32_t scale = smallest / map->group_count;
    for (uint32_t g = 1; g < map->group_count; g++) {
        is_outdated = is_outdated || is_off(map->groups[g].size_mib, figures->sizes[g], scale);
        total += figures->sizes[g];
    }
    return is_outdated && (total >= SPACE_MIB_MIN || space_is_known(map));
}

void space_record(struct map *draft, const struct space_figures *figures)
{
    for (uint32_t n = 1; n <= draft->node_count; n++) {
        map_node(draft, n)->capacity_mib = figures->capacities[n];
    }
    for (uint32_t g = 1; g < draft->group_count; g++) {
        draft->groups[g].size_mib = figures->sizes[g];
    }
}

/* ---- what nodes hold ------------------------------------------------------------------------- */

bool space_is_short(const struct map *map, uint32_t number)
{
    uint64_t mib = 0;
    for (uint32_t g = 1; map_node(map, number)->capacity_mib > 0 && g < map->group_count; g++) {
        const struct map_replica *r = map_replica(map, g, number);
        if (r != NULL && r->wish != MAP_NONE) {
            mib += map->groups[g].size_mib;
        }
    }
    return !space_is_within(map_node(map, number), mib, SPACE_HIGH);
}

void space_parts(const struct map *map, double out_parts[LIMIT_NODES + 1])
{
    double copies[LIMIT_NODES + 1] = {0};
    double mib[LIMIT_NODES + 1] = {0};
    double total = 0;
    for (const struct map_group *g = map->groups + 1; g < map->groups + map->group_count; g++) {
        total += g->size_mib;
        for (const struct map_replica *r = g->replicas; r < g->replicas + g->count; r++) {
            if (r->wish == MAP_VOTER) {
                copies[r->node]++;
                mib[r->node] += g->size_mib;
            }
        }
    }
    for (uint32_t n = 1; n <= map->node_count; n++) {
        double low = (double)map_node(map, n)->capacity_mib * SPACE_LOW / SPACE_ALL;
        bool is_bound = low > 0 && low < total;
        out_parts[n] =
            is_bound ? copies[n] / (map->group_count - 1) + fmax(low - mib[n], 0) / total : 1;
    }
}
