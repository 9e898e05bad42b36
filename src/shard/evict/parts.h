/* Only this folder, the table of parts and the tests see these fields. */
#ifndef SHARD_EVICT_PARTS_H
#define SHARD_EVICT_PARTS_H

#include "model/evict/census.h"
#include "shard/shard_internal.h"

/* No more may wait. Gateways bound what they send, but repeat it while they hear nothing. */
#define ADMISSION_BYTES_MAX ((uint64_t)64u * MIB)
/* A group whose keys are all locked looks at them again after this time. */
#define EVICTION_REST_MS 20u

struct shard_admission {
    uint64_t offer;         /* the proposal of the last shard_offer_limit */
    struct list waiting;    /* struct shard_request, oldest first */
    uint64_t waiting_bytes; /* Invariant: the size of those requests. */
    /* These are the order token and the proposal of the last write that may have made room. */
    uint64_t freeing_token;
    uint64_t freeing_proposal;
    uint64_t copy_bytes;   /* the size that the last copy was taken to have */
    bool holds_lock_queue; /* A write there lacks nothing but room. */
};

struct eviction {
    struct sweep *sweep; /* NULL until the group first has to evict */
    uint64_t evicted;    /* bytes, since this process began */
    uint64_t leaving;    /* Invariant: the sum over the proposals and the running sample. */
    /* These bytes are in census.in_flight, but not yet or no longer in a proposal. */
    uint64_t unplaced;
    uint64_t settled;
    uint64_t settings_version; /* by which the census goes */
    uint64_t noted_steps;      /* apply.steps when the census was last told */
    uint64_t rests_until_us;
    struct shard_timer rest_timer;
    bool is_limited; /* The census has a limit, if only that of a disk. */
    bool is_awaited; /* A write has been told SHARD_ROOM_SOON. */
};

shard_fn admission_init;
void admission_check(const struct shard *s);
void sweep_check(const struct shard *s);
/* Sets what the group could evict, and its ranks. */
void sweep_describe(struct shard *s, struct group_usage *inout_usage);
/* Takes the next sample, if one is wanted. */
void sweep_flush(struct shard *s);
/* Returns true for a while after the sweep has found nothing but locked keys. */
bool sweep_is_resting(const struct shard *s);
bool sweep_is_idle(const struct shard *s);
/* Drops what the samples have shown, because leadership has changed. */
void sweep_forget(struct shard *s);
void sweep_deinit(struct shard *s);

/* The sweep needs these of eviction.c and apply.c. */
bool shard_can_evict(const struct shard *s);
/* Tells the census how the group stands. */
void shard_eviction_note(struct shard *s);
/* Says that the EVICT which has just been gathered will free about so many bytes. */
void shard_eviction_expect(struct shard *s, uint64_t bytes);
bool shard_spares_database(const struct shard *s, uint8_t database);
bool shard_spares(const struct shard *s, uint8_t database, const struct object *object);
/* Begins the argument of an EVICT. A struct txn_compare follows for each victim, worst first. */
void shard_evict_begin(const struct shard *s, uint64_t bytes, struct buf *out_argument);

#endif
