/*
 * Once three hosts are members, a group can survive any of them, and it must not give that up for
 * the sake of another copy. Hosts are then *guarded*, and so are zones once there are three
 * (MOVE-16). This module says what is guarded, and whether some voters are too close together.
 *
 * A set of guards has the bit 1 << level for each guarded enum domain_level.
 */
#ifndef PLACEMENT_MAJORITIES_H
#define PLACEMENT_MAJORITIES_H

#include "planning/placement/domains.h"

/*
 * Returns the cluster's guards. Nodes count whether they are up or not, unless they are non-voting,
 * drained, forced, being removed or being replaced.
 */
unsigned majorities_guards(const struct map *map);
/* Returns the same if two replicas of the group share a guarded domain, and else 0. */
unsigned majorities_guards_of(const struct map *map, uint32_t group);
/* Counts the seats in the node's zone or on its host, with its own. */
uint32_t majorities_count_beside(const struct map *map,
                                 enum domain_level level,
                                 const struct seats *seats,
                                 uint32_t node);
/* Returns those of the guards at which one domain has more than `most` of the seats. */
unsigned majorities_beyond(const struct map *map,
                           unsigned guards,
                           const struct seats *seats,
                           uint32_t most);
/* Returns true if a guarded domain has several of the voters, and at least half of them. */
bool majorities_need_one(const struct map *map, unsigned guards, const struct seats *voters);
/* Returns the nodes that vote in the group, as its leader last reported. */
struct seats majorities_voters(const struct map *map, uint32_t group);
/* Returns those of the guards at which one domain has a majority of the group's voters. */
unsigned majorities_crowded(const struct map *map, unsigned guards, uint32_t group);
/* Returns how many of five voters the members besides the node `without` have places for. */
uint32_t majorities_places(const struct map *map, uint32_t without);

#endif
