/*
 * A hash is a tree whose items have a field and a value. A small hash keeps them in the order of
 * their insertion, as users know it from Redis, and is searched from the start. Once it outgrows
 * that, it gets a seed and is *sorted* for good by the *places* of its fields: their 32-bit hashes,
 * which are the keys of the items. Several fields may share a place. Large sets and sorted sets
 * find their members in the same way, with these functions.
 *
 * Failures stick in the tree, and results mean nothing after one.
 */
#ifndef KEYSPACE_HASH_H
#define KEYSPACE_HASH_H

#include "keyspace/tree_loader.h"
#include "keyspace/worktable.h"

/* These are Redis' default limits of a listpack. As settings they could differ between replicas. */
#define HASH_SMALL_FIELDS_MAX 512u
#define HASH_SMALL_ELEMENT_BYTES_MAX 64u

static inline bool hash_is_sorted(const struct tree *t)
{
    return t->seed != 0;
}

/*
 * Returns false if the field is absent. Otherwise t->rank is its rank, and the value is borrowed
 * until the next call on the tree.
 */
bool hash_get(struct tree *t, struct bytes field, struct bytes *out_value);
/* Returns true if the field is new. `seed` must be random, but the same on all replicas. */
bool hash_set(struct tree *t, struct bytes field, struct bytes value, uint64_t seed);
/* Adds a field that a sorted hash lacks. */
void hash_insert(struct tree *t, struct bytes field, struct bytes value);
/* Replaces the value of the field that hash_get has just found. */
void hash_replace(struct tree *t, struct bytes field, struct bytes value);
/* Rebuilds a small hash as a sorted one. */
void hash_sort(struct tree *t, uint64_t seed);
/* Returns false if the field is absent. */
bool hash_delete(struct tree *t, struct bytes field);
/*
 * Announces that every step-th of these `count` arguments is a field that comes next. If the hash
 * has just waited for a page, theirs are then fetched together, not one by one.
 */
void hash_expect(struct tree *t, const struct bytes *args, size_t count, size_t step);
/* Announces one field in any case. It does not end a range. */
void hash_expect_one(struct tree *t, struct bytes field);

/* Works like tree_range for all items from this place on. For a small hash these are all items. */
void hash_range_from(struct tree *t, uint32_t place);
/* Returns the place of an item. All items of a small hash share the place 0. */
uint32_t hash_place(const struct item *item);

/* Fills the empty tree of a worktable with its elements, whose names must differ. */
void hash_load(struct worktable *w);
/* Adds an element to a sorted hash. The worktable must have been sorted by places. */
void hash_load_element(struct tree_loader *l, const struct element *e, struct bytes value);

#endif
