/*
 * A sorted set is a tree with an item for each member, in the order of scores and then of members.
 * So a member's rank is that of its item. A small one is searched from the start. Once it outgrows
 * that, the same tree also holds a hash from members to scores (hash.h), behind all those items.
 *
 * Removing many members would change most pages of the hash at once. So their items there stay, and
 * are *stale* until a chore has swept them (PAGE-6). The annex counts them.
 *
 * A score is never NaN. Failures stick in the tree, and results mean nothing after one.
 */
#ifndef KEYSPACE_ZSET_H
#define KEYSPACE_ZSET_H

#include "base/endian.h"
#include "model/keyspace/hash.h"

/* These are Redis' default limits of a listpack. As settings they could differ between replicas. */
#define ZSET_SMALL_MEMBERS_MAX 128u
#define ZSET_SMALL_MEMBER_BYTES_MAX 64u

/* A position in the order lies just before or just behind all that is equal to some bound. */
enum zset_side {
    ZSET_BEFORE,
    ZSET_BEHIND,
};

static inline uint64_t zset_count_stale(const struct tree *t)
{
    return t->annex.size >= sizeof(uint64_t) ? MIN(get_u64_le(t->annex.data), t->count) : 0;
}

/* A member that is being moved or removed counts while it has one of its two items. */
static inline uint64_t zset_count(const struct tree *t)
{
    uint64_t items = t->count - zset_count_stale(t);
    return hash_is_sorted(t) ? items - items / 2 : items;
}

/* Decodes any item of the tree, from which the member then borrows. */
void zset_decode(struct tree *t,
                 const struct item *item,
                 struct bytes *out_member,
                 double *out_score);
/* Works like tree_next, for a range of ranks below zset_count. */
bool zset_next(struct tree *t, struct bytes *out_member, double *out_score);

/* Returns false if the member is absent. */
bool zset_score(struct tree *t, struct bytes member, double *out_score);
/* Returns the rank of a member that exists with this score. */
uint64_t zset_rank(struct tree *t, struct bytes member, double score);
/* Returns how many members precede that side of a score. */
uint64_t zset_rank_by_score(struct tree *t, double score, enum zset_side side);
/* Does the same for a name. That makes sense only if the members are in the order of their bytes.
 */
uint64_t zset_rank_by_name(struct tree *t, struct bytes name, enum zset_side side);
/* Works like tree_expect for the members with this score. */
void zset_expect_score(struct tree *t, double score);

enum zset_put_flags {
    ZSET_IF_ABSENT = 1u << 0,
    ZSET_IF_PRESENT = 1u << 1,
    ZSET_IF_GREATER = 1u << 2, /* This and the next two concern only members that exist. */
    ZSET_IF_LESS = 1u << 3,
    ZSET_INCREMENTS = 1u << 4,
};

enum zset_outcome {
    ZSET_ADDED,
    ZSET_MOVED,
    ZSET_KEPT,         /* The member has that score already. */
    ZSET_SKIPPED,      /* A condition does not hold. */
    ZSET_NOT_A_NUMBER, /* The increment would give NaN, so nothing was changed. */
};

/* Sets a member's score, and leaves the new one in *inout_score. `seed` is as for hash_set. */
enum zset_outcome zset_put(struct tree *t,
                           struct bytes member,
                           double *inout_score,
                           unsigned flags,
                           uint64_t seed);
/* Returns false if the member is absent. */
bool zset_remove(struct tree *t, struct bytes member);
/* Removes the `count` members from `rank` on, all of which must exist. */
void zset_remove_ranks(struct tree *t, uint64_t rank, uint64_t count);

/* Returns true if the item of the hash with this rank is stale. */
bool zset_is_stale(struct tree *t, uint64_t rank);
/* The table of types has these two. */
bool zset_needs_chore(const struct object *object);
void zset_sweep(struct tree *t);

/* Puts the members of the range that was chosen in the tree into a worktable, with their scores. */
void zset_gather(struct tree *t, struct worktable *w);
/* Fills the empty tree of a worktable with its names, which must differ, and their scores. */
void zset_load(struct worktable *w);

#endif
