/*
 * These functions change a draft of the map as nodes and operators ask. The caller then runs the
 * planner and proposes the result. Each may be repeated, as happens when a reply is lost.
 */
#ifndef PLACEMENT_MAP_EDIT_H
#define PLACEMENT_MAP_EDIT_H

#include "planning/placement/map.h"

/* Returns the number that the next node would get, or 0 if the cluster has no room for it. */
uint32_t map_free_number(const struct map *map);
/*
 * Adds a node unless its id is in the map. Returns its number, or 0 as map_free_number does. A node
 * that had this peer address is no longer dialled there.
 */
uint32_t map_join(struct map *map, const struct map_profile *profile);

/* Returns true if the cluster has only this node and one that stays, and both have votes. */
bool map_would_leave_one(const struct map *map, uint32_t number);

/* These four return INVALID, with a sentence for the operator, if they change nothing. */
MUST_CHECK enum status map_drain(struct map *map,
                                 uint32_t number,
                                 bool is_forced,
                                 struct error *error);
MUST_CHECK enum status map_undrain(struct map *map, uint32_t number, struct error *error);
MUST_CHECK enum status map_remove(struct map *map,
                                  uint32_t number,
                                  bool is_forced,
                                  struct error *error);
MUST_CHECK enum status map_prefer(struct map *map, struct bytes zone, struct error *error);

/*
 * Plans to give the parent's slots from the border on to a new group. It returns INVALID if that
 * can never be done, and BUSY if it cannot be done now, each with a sentence for the operator.
 */
MUST_CHECK enum status map_plan_split(struct map *map,
                                      uint32_t parent,
                                      uint32_t border,
                                      struct error *error);
/* Ends the plan as the parent's log has decided: the child becomes a group, or is forgotten. */
void map_end_split(struct map *map, bool is_born);

/* Takes a replica out of its group's row. */
void map_forget_replica(struct map_group *group, struct map_replica *replica);

#endif
