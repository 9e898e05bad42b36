/*
 * The planner decides which nodes should hold each group, and which of them vote. It is a pure
 * function of the map, so any node can go on where another has stopped (MOVE-8).
 */
#ifndef PLACEMENT_PLANNER_H
#define PLACEMENT_PLANNER_H

#include "planning/placement/map.h"

/* A group is founded with this many voters, which is the fewest that survive a failure. */
#define PLANNER_COPIES 3u
/* The metadata group has this many copies, and so has a data group that is the only one. */
#define PLANNER_COPIES_WIDE 5u
/* A group that has had two voters has fewer only in a cluster of one node (MOVE-6). */
#define PLANNER_VOTERS_MIN 2u

/* Adds replicas to a draft and sets their wishes. Returns true if it has changed anything. */
bool planner_run(struct map *map);
/* Does the same, and lets a hot node exchange one copy for a quieter one. loads are at [group]. */
bool planner_cool(struct map *map, const uint64_t *loads);
/* Returns how many copies the group has if there are enough nodes. */
uint32_t planner_copies(const struct map *map, uint32_t group);
/* Returns 1 while one of the last two nodes is removed by force, and else PLANNER_VOTERS_MIN. */
uint32_t planner_voters_min(const struct map *map);

#endif
