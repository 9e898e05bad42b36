/* tree.c finds paths in a tree, and tree_edit.c changes the blocks along them. */
#ifndef KEYSPACE_TREE_INTERNAL_H
#define KEYSPACE_TREE_INTERNAL_H

#include "model/keyspace/tree/tree.h"

#define TREE_NO_PAGE UINT32_MAX
/* An unused page holds only the number of the next one. */
#define TREE_FREE_PAGE_BYTES 4u

/*
 * Returns the size that a link to this block stores. A hash stores none, or a field that gets a
 * value of another length would cost a second page.
 */
static inline uint32_t tree_link_bytes(const struct tree *t, struct bytes block)
{
    bool is_stored = t->type != OBJECT_TYPE_HASH && block_height(block) == 0 &&
                     view_has_leaf_sizes(t->pages.view);
    return is_stored ? (uint32_t)block.size - BLOCK_HEADER_BYTES : 0;
}

/* Replaces the block of a stop and takes over the reference. NULL leaves the stop without one. */
void tree_stop_set(struct tree_stop *stop, struct blob *blob);
/* Returns a new reference to a child of path[height], or NULL after a failure. */
struct blob *tree_child(struct tree *t, unsigned height, uint32_t at);
/* Returns true if the path's block at this height is the first, or the last, of that height. */
bool tree_is_at_edge(const struct tree *t, unsigned height, bool is_first);
/*
 * These set the path to an item or to the place behind the last one of a leaf. They return false
 * after a failure.
 */
MUST_CHECK bool tree_seek_rank(struct tree *t, uint64_t rank);
MUST_CHECK bool tree_seek_key(struct tree *t, struct bytes key);

#endif
