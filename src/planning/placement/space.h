/*
 * The map says about how much a copy of each group takes, and how much each node's copies may take
 * in all: its capacity. Neither depends on where the copies are. A node takes copies up to one
 * threshold and gives them away only above a higher one, so no move is ever the reason to undo it
 * (SPLIT-20).
 */
#ifndef PLACEMENT_SPACE_H
#define PLACEMENT_SPACE_H

#include "planning/placement/map.h"

/* The thresholds are percents of the capacity. Compactions and growth need the rest. */
enum space_threshold {
    SPACE_LOW = 70,     /* No copy takes a node beyond this, unless its group would have too few. */
    SPACE_PLANNED = 75, /* Beyond this, such a copy is given up if it is not complete yet. */
    SPACE_HIGH = 85,    /* Beyond this, a node gives copies away. */
    SPACE_ALL = 100,    /* No copy at all takes it beyond this. */
};

/* The map gets its figures when all groups together first have this size. */
#define SPACE_MIB_MIN 16u
/* A figure is renewed when it is off by this fraction, which is less than any two thresholds
 * differ. */
#define SPACE_TOLERANCE_PART 16u

struct space_figures {
    uint32_t capacities[LIMIT_NODES + 1]; /* MiB at [number] */
    uint32_t sizes[LIMIT_GROUPS + 1];     /* MiB at [group], for the groups with slots */
};

/* Returns true if the map has figures, which takes LEVEL_SPLITS. */
bool space_is_known(const struct map *map);
/*
 * Lowers the capacity of a node whose disk is full, so that it goes on giving copies away. Its own
 * figure counts the rows of those that have left as free, although the compaction that frees them
 * may not fit beside those that stay.
 */
void space_note_full(const struct map *map, uint32_t number, struct space_figures *figures);
/* Returns true if the figures are worth a new map. */
bool space_is_outdated(const struct map *map, const struct space_figures *figures);
void space_record(struct map *draft, const struct space_figures *figures);

/* The planner takes an unknown capacity for enough. Its node begins no copy yet (SPLIT-21). */
static inline bool space_is_within(const struct map_node *node,
                                   uint64_t mib,
                                   enum space_threshold threshold)
{
    return node->capacity_mib == 0 || mib * SPACE_ALL <= (uint64_t)node->capacity_mib * threshold;
}

static inline bool space_is_awaited(const struct map *map, uint32_t number)
{
    return map_node(map, number)->capacity_mib == 0 && space_is_known(map);
}

/* Returns true if the node's replicas take it beyond SPACE_HIGH. */
bool space_is_short(const struct map *map, uint32_t number);
/*
 * Sets, at [number], the part of all groups that each node has space for: those in which it is to
 * vote, and as many more of the mean size as fit below SPACE_LOW. It may exceed 1.
 */
void space_parts(const struct map *map, double out_parts[LIMIT_NODES + 1]);

#endif
