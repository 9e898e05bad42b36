/*
 * A verifier checks an object that comes from outside, before any command can meet it as damage. It
 * sees the row, and then each page once, and remembers only one number.
 *
 * That is the *balance*. Whatever one block promises of another adds a hash to it: a link, the
 * timer of a field, the twin of a member. What keeps the promise subtracts the same hash. So the
 * balance of a sound object ends at 0, in whichever order its pages lie.
 */
#ifndef KEYSPACE_VERIFY_H
#define KEYSPACE_VERIFY_H

#include "base/prng.h"
#include "keyspace/tree.h"

/* A verifier must not move while it is open. */
struct verifier {
    uint64_t balance;
    bool is_damaged;
    uint8_t era;      /* of a stream */
    struct tree tree; /* It has only the root. */
    /* private */
    struct view view;
    const struct object *object;
};

/* These numbers are part of balances that groups store, so only append to them. */
enum promise {
    PROMISE_UNUSED_PAGE = 1,
    PROMISE_LINK = 2,
    PROMISE_TWIN = 3,
    PROMISE_TIMER = 4,
    PROMISE_ENTRY = 5,
    PROMISE_DROPPED = 6,
};

static inline uint64_t promise_hash(enum promise promise, uint64_t a, uint64_t b)
{
    return prng_mix(prng_mix(prng_mix(promise) + a) + b) | 1;
}

/* Checks the row, and borrows the object. Work is spent on the execution, which may be NULL. */
void verifier_open(struct verifier *v, struct execution *execution, const struct object *object);
void verifier_page(struct verifier *v, uint32_t number, struct bytes page);
/* Returns CORRUPT for what it has found so far, apart from the balance, or NOT_CACHED (view.h). */
MUST_CHECK enum status verifier_close(struct verifier *v);

/* The table of types has these. Each checks an item of a leaf. */
bool hash_verify(struct verifier *v, const struct item *item);
bool set_verify(struct verifier *v, const struct item *item);
bool zset_verify(struct verifier *v, const struct item *item);
bool stream_verify(struct verifier *v, const struct item *item);
bool stream_verify_row(struct verifier *v);

#endif
