/* An operator chooses three or five voters for each group, by an order or by a node's option. */
#ifndef PLACEMENT_REDUNDANCY_H
#define PLACEMENT_REDUNDANCY_H

#include "planning/placement/map.h"

/* Returns INVALID, with a sentence for the operator, if the nodes could not hold so many copies. */
MUST_CHECK enum status redundancy_order(struct map *draft, uint32_t copies, struct error *error);

/* In these two, `copies` is the node's --copies, or 0 without one. */
bool redundancy_has_option(const struct map *map, uint32_t number, uint32_t copies);
/*
 * Notes an option that the map does not have, and puts it in force (FIVE-1). Returns INVALID, with
 * the reason, if it is only noted. `is_new` says that this is the first start of the node.
 */
MUST_CHECK enum status redundancy_take_option(struct map *draft,
                                              uint32_t number,
                                              uint32_t copies,
                                              bool is_new,
                                              struct error *error);
/* Returns the node's --copies as the map has it, or 0. */
uint32_t redundancy_option(const struct map_node *node);

/* Counts the members that may vote, whether they are up or not. */
uint32_t redundancy_count_members(const struct map *map);
/* Counts the groups that have fewer voters than were chosen, by their leaders' reports. */
uint32_t redundancy_count_short(const struct map *map);
/* Counts the voters of a group, with a fourth and a fifth that are still being made. */
uint32_t redundancy_count_seats(const struct map_group *group);

#endif
