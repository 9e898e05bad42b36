/*
 * Groups are founded by arithmetic, so founders that are listed host by host begin with majorities
 * on single hosts. Clients then wait until the planner has moved the empty groups (MOVE-18).
 * They also wait for the fourth and fifth voter, if the founders have asked for those.
 */
#ifndef PLACEMENT_FOUNDING_H
#define PLACEMENT_FOUNDING_H

#include "planning/placement/map.h"

/* Returns true if a founder with this profile and --copies cannot trust the map of epoch 0. */
bool founding_is_doubtful(const struct map *map, const struct map_profile *own, uint32_t copies);
/* Returns true while a founder is about to say where it is, and no repair is due. */
bool founding_awaits_profiles(const struct map *map);
/* Returns true if each group has its voters, and survives the loss of any guarded domain. */
bool founding_is_over(const struct map *map);

#endif
