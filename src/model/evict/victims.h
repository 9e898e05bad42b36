/*
 * Chooses victims from samples of a group's keys. A sample is a run of neighbouring rows, and may
 * be all hot keys of one hash tag. So a key is not compared with its sample, but with a pool of
 * the keys that were sampled last (EVICT-16).
 */
#ifndef EVICT_VICTIMS_H
#define EVICT_VICTIMS_H

#include "model/data/row.h"
#include "model/evict/policy.h"

#define VICTIMS_KEPT 256u /* So many evenly spaced keys stand for the pool. */
#define VICTIMS_POOL_KEYS 65536u
/* Nothing is chosen until this many keys, or all, have been sampled. */
#define VICTIMS_WARMUP_KEYS 8192u
/* Usually the keys in this share of the pool are victims. More is cheaper, but less exact. */
#define VICTIMS_PERCENT 25u

struct recency;

/* This begins as zeros, and must be zeroed again when the policy changes. Fields are private. */
struct victims {
    int64_t ranks[VICTIMS_KEPT]; /* a ring */
    uint64_t kept;               /* counts all that have entered the ring */
    uint64_t seen;
};

struct victim {
    int64_t rank;
    uint64_t item; /* The caller finds the key by this. */
};

/*
 * Returns a key's rank; the lowest goes first. It is a time of the wall clock in ms, or 0 for all
 * keys. Only the object's version and expiry are read. `recency` may be NULL.
 */
int64_t victims_rank(const struct recency *recency,
                     enum evict_policy policy,
                     uint8_t database,
                     struct bytes key,
                     const struct object *object);

/*
 * Adds the sample to the pool, and returns how many of its keys lie in the lowest `percent` of
 * that. They are moved to the front, lowest first. `population` is about the number of keys that
 * the policy allows. A sweep that goes on always gets a victim.
 */
size_t victims_choose(struct victims *v,
                      struct victim *sample,
                      size_t count,
                      uint64_t population,
                      unsigned percent);
/* Finds the highest rank in the lowest `percent` of the pool. Returns false while it warms up. */
bool victims_percentile(const struct victims *v,
                        uint64_t population,
                        unsigned percent,
                        int64_t *out_rank);

#endif
