/*
 * A set of deadlines, soonest first. It is a red-black tree of entries that their owners embed, so
 * it allocates nothing and each operation takes O(log n). Both structs begin as zeros.
 */
#ifndef BASE_DEADLINES_H
#define BASE_DEADLINES_H

#include <stdbool.h>
#include <stdint.h>

#include <bsd/sys/tree.h>

/* While it is set, its owner may read it, but must not change, move or free it. */
struct deadline {
    RB_ENTRY(deadline) link;
    uint64_t due_us;
    uint64_t order; /* The lower one comes first among equal times. It is unique in its set. */
    bool is_set;
};

struct deadlines {
    RB_HEAD(deadline_tree, deadline) tree;
    uint64_t count;
};

/* A deadline that is set already is moved. */
void deadlines_set(struct deadlines *all, struct deadline *d, uint64_t due_us, uint64_t order);
/* Does nothing if the deadline is not set. */
void deadlines_remove(struct deadlines *all, struct deadline *d);
/* These two return NULL after the last. */
struct deadline *deadlines_first(const struct deadlines *all);
struct deadline *deadlines_next(struct deadline *d);
/* Returns UINT64_MAX if the set is empty. */
uint64_t deadlines_first_us(const struct deadlines *all);

#endif
