/*
 * A list is a tree whose items have only a value, so an element's index is its rank. Failures stick
 * in the tree, and results mean nothing after one.
 */
#ifndef KEYSPACE_LIST_H
#define KEYSPACE_LIST_H

#include "model/keyspace/tree/tree.h"

enum list_end {
    LIST_END_HEAD,
    LIST_END_TAIL,
};

void list_push(struct tree *t, enum list_end end, struct bytes value);
/* Removes `count` elements, all of which must exist, from one end. */
void list_pop(struct tree *t, enum list_end end, uint64_t count);
/* Moves one element, which must exist. The two trees may be the same. */
void list_move(struct tree *from, enum list_end from_end, struct tree *to, enum list_end to_end);

/* Works like tree_range for the `count` elements that follow the first `skipped` from one end. */
void list_range(struct tree *t, enum list_end end, uint64_t skipped, uint64_t count);
/* Goes on to the next element of the range that has this value. t->rank is then its index. */
bool list_find_next(struct tree *t, struct bytes value);

/* Removes up to `most` elements with this value, the nearest to `end` first, and counts them. */
uint64_t list_remove_equal(struct tree *t, enum list_end end, struct bytes value, uint64_t most);
/* Keeps only the `count` elements from the index `first` on, all of which must exist. */
void list_trim(struct tree *t, uint64_t first, uint64_t count);

#endif
