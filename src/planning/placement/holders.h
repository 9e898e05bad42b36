/* This is the planner's first step, which decides on which nodes each group should end up. */
#ifndef PLACEMENT_HOLDERS_H
#define PLACEMENT_HOLDERS_H

#include "planning/placement/balance.h"

struct holders {
    struct balance balance; /* Its seats are the result. */
    struct domains domains;
    uint64_t stored_mib[LIMIT_NODES + 1]; /* the node's complete copies, also those that leave */
    bool is_able[LIMIT_NODES + 1];        /* The node can take a new replica. */
    uint8_t crowded[LIMIT_GROUPS + 1];    /* at [group], from majorities_crowded */
    uint32_t up_count;                    /* wanted nodes that are up */
    /* All wanted nodes are up and have said where they are, so a move will not be regretted. */
    bool is_calm;
};

/* loads are at [group], or NULL. balance_deinit frees the result. */
void holders_plan(struct holders *h, const struct map *map, const uint64_t *loads);

#endif
