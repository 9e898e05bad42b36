/*
 * A hash is a tree whose items have a field and a value. A small hash keeps them in the order of
 * their insertion, as users know it from Redis, and is searched from the start. Once it outgrows
 * that, it gets a seed and is *sorted* for good by the *places* of its fields: their 32-bit hashes,
 * which are the keys of the items. Several fields may share a place. Large sets and sorted sets
 * find their members in the same way, with these functions.
 *
 * A hash with expiring fields is always sorted. Such a field has its expiry in its key, and a
 * second item, its *timer*, behind all fields:
 *
 *     [place] field value   [place expiry] field value   …   [ff×5 expiry place]   …
 *
 * The timers of hidden fields (data/row.h) come first, so one seek counts them. To *purge* a hidden
 * field is to remove both its items.
 *
 * Failures stick in the tree, and results mean nothing after one.
 */
#ifndef KEYSPACE_HASH_H
#define KEYSPACE_HASH_H

#include "model/keyspace/tree/tree_loader.h"
#include "model/keyspace/worktable.h"

/* These are Redis' default limits of a listpack. As settings they could differ between replicas. */
#define HASH_SMALL_FIELDS_MAX 512u
#define HASH_SMALL_ELEMENT_BYTES_MAX 64u

/* This is Redis' latest expiry of a field, in the year 4199. A double holds it exactly. */
#define HASH_EXPIRY_MS_MAX ((UINT64_C(1) << 46) - 1)
/* In the place of an expiry, this keeps the one that the field has. */
#define HASH_SAME_EXPIRY UINT64_MAX
/* One purge removes at most this many fields, and fewer if they are larger than a page. */
#define HASH_PURGED_MAX 512u

static inline bool hash_is_sorted(const struct tree *t)
{
    return t->seed != 0;
}

/*
 * A tree that may be a hash needs hash_begin before it is counted or changed. It is then saved by
 * hash_settle, which may pause or fail, and hash_save. To other trees they add nothing.
 */
void hash_begin(struct tree *t);
void hash_settle(struct tree *t);
void hash_save(struct tree *t);

/* Returns the number of items before the timers. That includes the hidden fields. */
static inline uint64_t hash_stored(const struct tree *t)
{
    return t->count > t->expiries.count ? t->count - t->expiries.count : 0;
}
/* Returns the number of fields that are not hidden. */
uint64_t hash_count(const struct tree *t);
/* Returns the expiry of any item but a timer, or 0. */
uint64_t hash_expiry(const struct tree *t, const struct item *item);
static inline bool hash_hides(const struct tree *t, const struct item *item)
{
    return t->expiries.horizon_ms != 0 &&
           expiry_has_come(hash_expiry(t, item), t->expiries.horizon_ms);
}
/* Hides the fields of a newly loaded tree that have expired by now_ms. */
void hash_hide(struct tree *t, uint64_t now_ms);
/* Purges up to `most` hidden fields, the earliest first. Returns how much of `most` that has used.
 */
uint64_t hash_purge(struct tree *t, uint64_t most);
/* Purges all hidden fields, after which a field may get any expiry. */
void hash_drop_horizon(struct tree *t);

/* Returns false if the field is absent. The value is borrowed until the next call on the tree. */
bool hash_get(struct tree *t, struct bytes field, struct bytes *out_value);
/* Works like hash_get for the whole item. */
bool hash_find(struct tree *t, struct bytes field, struct item *out_item);
/* Returns true if the field is new. `seed` must be random, but the same on all replicas. */
bool hash_set(struct tree *t, struct bytes field, struct bytes value, uint64_t seed);
/* Works like hash_set, which leaves the field without expiry. One must lie beyond the horizon. */
bool hash_put(struct tree *t,
              struct bytes field,
              struct bytes value,
              uint64_t expires_ms,
              uint64_t seed);
/* Changes only the expiry of a field, if it exists. */
void hash_set_expiry(struct tree *t, struct bytes field, uint64_t expires_ms, uint64_t seed);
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

/* Works like tree_range for all stored fields from this place on, or all of a small hash. */
void hash_range_from(struct tree *t, uint32_t place);
/* Returns the place of an item. All items of a small hash share the place 0. */
uint32_t hash_place(const struct tree *t, const struct item *item);

/* Fills the empty tree of a worktable with its elements, whose names must differ. */
void hash_load(struct worktable *w);
/* Works like hash_load for fields whose scores are their expiries. */
void hash_load_expiring(struct worktable *w);
/* Adds an element to a sorted hash. The worktable must have been sorted by places. */
void hash_load_element(struct tree_loader *l, const struct element *e, struct bytes value);

#endif
