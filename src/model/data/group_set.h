/* A set of groups that is walked in ascending order, in as many steps as it has members. */
#ifndef DATA_GROUP_SET_H
#define DATA_GROUP_SET_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

/* A zeroed set is empty. */
struct group_set {
    /* Invariant: [g] is one more than the lowest member from g on, or 0 if there is none. */
    uint16_t after[LIMIT_GROUPS + 2];
};

/* The body may change the set. */
#define group_set_each(g, set) for (uint32_t g = 0; (g = (set)->after[g] - 1u) != UINT32_MAX; g++)

static inline bool group_set_is_empty(const struct group_set *set)
{
    return set->after[0] == 0;
}

static inline void group_set_put(struct group_set *set, uint32_t group, bool is_member)
{
    uint16_t old = set->after[group];
    uint16_t now = is_member ? (uint16_t)(group + 1) : set->after[group + 1];
    for (uint32_t g = group + 1; g-- > 0 && set->after[g] == old;) {
        set->after[g] = now;
    }
}

#endif
