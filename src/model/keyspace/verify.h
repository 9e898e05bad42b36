/*
 * A verifier checks an object that comes from outside, before any command can meet it as damage. It
 * sees the row, and then each page once, and remembers only one number.
 *
 * That is the *balance*. Whatever one block promises of another adds a hash to it: a link, the
 * timer of a field, the twin of a member. What keeps the promise subtracts the same hash. So the
 * balance of a sound object ends at 0, in whichever order its pages lie. Only then is it safe to
 * walk the tree, which shows whether its keys are in order.
 */
#ifndef KEYSPACE_VERIFY_H
#define KEYSPACE_VERIFY_H

#include "base/prng.h"
#include "model/keyspace/tree/tree.h"

/* A verifier must not move while it is open. */
struct verifier {
    uint64_t balance;
    uint64_t serial;     /* of a stream or a series */
    uint64_t item_bytes; /* verifier_finish measures this if verifier_measures the object. */
    bool is_damaged;
    uint8_t era; /* of a stream */
    struct tree tree;
    /* private */
    struct view view;
    const struct object *object;
    struct view *pages;
};

/* These numbers are part of balances that groups store, so only append to them. */
enum promise {
    PROMISE_UNUSED_PAGE = 1,
    PROMISE_LINK = 2,
    PROMISE_TWIN = 3,
    PROMISE_TIMER = 4,
    PROMISE_ENTRY = 5,
    PROMISE_DROPPED = 6,
    PROMISE_CONSUMER = 7,
    PROMISE_OF_SERIES = 8,
};

static inline uint64_t promise_hash(enum promise promise, uint64_t a, uint64_t b)
{
    return prng_mix(prng_mix(prng_mix(promise) + a) + b) | 1;
}

/* Returns true for an object that is to get the size that its row lacks (EVICT-3). */
static inline bool verifier_measures(const struct view *view, const struct object *object)
{
    return tree_lacks_size(object) && view_has_leaf_sizes(view);
}

/* Checks the row, and borrows the object. Work is spent on the execution, which may be NULL. */
void verifier_open(struct verifier *v, struct execution *execution, const struct object *object);
void verifier_page(struct verifier *v, uint32_t number, struct bytes page);
/* Call this after the last page. It may read them again, by their numbers, with get_page. */
void verifier_finish(struct verifier *v, struct view *pages);
/* Returns CORRUPT if it has found anything so far, or NOT_CACHED (view.h). */
MUST_CHECK enum status verifier_close(struct verifier *v);

/* The table of types has these. Each checks an item of a leaf. */
bool hash_verify(struct verifier *v, const struct item *item);
bool set_verify(struct verifier *v, const struct item *item);
bool zset_verify(struct verifier *v, const struct item *item);
bool stream_verify(struct verifier *v, const struct item *item);
/* These come before and after all items. */
bool zset_verify_row(struct verifier *v);
bool zset_verify_whole(struct verifier *v);
bool stream_verify_row(struct verifier *v);
bool stream_verify_whole(struct verifier *v);

#endif
