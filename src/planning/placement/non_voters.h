/* This step of the planner decides which non-voting nodes hold a learner of each group. */
#ifndef PLACEMENT_NON_VOTERS_H
#define PLACEMENT_NON_VOTERS_H

#include "planning/placement/holders.h"

/* A group has at most so many such learners, which leaves room in its row to move three voters. */
#define NON_VOTERS_MAX 4u

struct non_voters {
    const struct holders *holders;
    uint32_t count;
    struct non_voter {
        uint32_t node;
        uint64_t placed_mib; /* all its copies, also those that are being made or dropped */
        uint64_t seated_mib; /* those that this plan has given or left to it so far */
    } at[LIMIT_NODES];
};

void non_voters_init(struct non_voters *all, const struct holders *holders);
/* Returns the nodes for a group. Call it at most once for each. */
struct seats non_voters_seat(struct non_voters *all, uint32_t group);

#endif
