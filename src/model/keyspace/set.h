/*
 * A set is a hash whose fields are the members, without values (hash.h). While it is small and has
 * only integers, they are the keys of its items, so it is in ascending order as users know it from
 * Redis.
 *
 * Failures stick in the tree, and results mean nothing after one.
 */
#ifndef KEYSPACE_SET_H
#define KEYSPACE_SET_H

#include "model/keyspace/hash.h"

/* This is Redis' default limit of an intset. As a setting it could differ between replicas. */
#define SET_SMALL_MEMBERS_MAX 512u

bool set_has(struct tree *t, struct bytes member);
/* Returns true if the member is new. `seed` is as for hash_set. */
bool set_add(struct tree *t, struct bytes member, uint64_t seed);
/* Returns false if the member is absent. */
bool set_remove(struct tree *t, struct bytes member);

/* If the names in the worktable would make a small set, sorts them that way and returns true. */
bool set_sort_small(struct worktable *w);
/* Fills the empty tree of a worktable with its names, which must differ. */
void set_load(struct worktable *w);

#endif
