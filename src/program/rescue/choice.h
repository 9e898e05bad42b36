/* This module chooses the copy that each slot is taken from (RESCUE-3). */
#ifndef RESCUE_CHOICE_H
#define RESCUE_CHOICE_H

#include "node/node_rescue.h"

/* A choice borrows the copies. NULL stands for a slot or a group that has none. */
struct choice {
    const struct node_copy *copies;
    size_t copy_count;
    const struct node_copy *of_slot[SLOT_COUNT];
    const struct node_copy *of_group[LIMIT_GROUPS + 1]; /* the one whose votes count */
    bool has_gaps;
};

void choice_make(struct choice *c, const struct node_copy *copies, size_t count);
/* Finds the next run of slots with the same copy, or with none. Begin with a range of zeros. */
bool choice_next(const struct choice *c, struct slot_range *inout_slots);

/* These figures are about the configuration at the end of a copy's log. */
struct quorum {
    uint32_t voters;
    uint32_t surviving; /* the voters of which there is a copy */
    bool is_voter;      /* The copy is one of them. */
};

struct quorum choice_quorum(const struct choice *c, const struct node_copy *copy);

/* Returns true if the other voters could not commit anything among themselves. */
static inline bool quorum_needed_survivors(struct quorum q)
{
    return q.surviving > 0 && 2 * q.surviving >= q.voters;
}

#endif
