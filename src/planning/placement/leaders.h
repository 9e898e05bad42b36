/* This pure function says which groups should be led by another of their voters. */
#ifndef PLACEMENT_LEADERS_H
#define PLACEMENT_LEADERS_H

#include "planning/placement/ranks.h"

/*
 * A node's share is an equal part of each data group in which it has the best rank of the voters
 * that are fit to lead. is_fit is at [node], and leaders at [group], with 0 where none is known.
 * Both functions change leaders, and return true if they have.
 */
/* Gives each node its share, rounded up or down, with the fewest changes. */
bool leaders_even_out(const struct map *map,
                      const bool *is_fit,
                      struct rank_source source,
                      uint32_t *leaders);
/* Lets a hot node exchange one group for a quieter one. loads are at [group]. */
bool leaders_cool(const struct map *map,
                  const bool *is_fit,
                  struct rank_source source,
                  const uint64_t *loads,
                  uint32_t *leaders);

#endif
