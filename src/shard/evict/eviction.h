/*
 * The leader tells the node's census (evict/census.h) what the group holds. By that it admits
 * writes, and evicts keys.
 */
#ifndef SHARD_EVICT_EVICTION_H
#define SHARD_EVICT_EVICTION_H

#include "shard/writes/proposals.h"

/* A group whose keys are all locked looks at them again after this time. */
#define EVICTION_REST_MS 20u

enum shard_room {
    SHARD_ROOM_ENOUGH,
    SHARD_ROOM_SOON, /* Ask again after shard_eviction_flush. */
    SHARD_ROOM_NONE,
};

struct eviction {
    struct sweep *sweep; /* NULL until the group first has to evict */
    uint64_t evicted;    /* bytes, since this process began */
    uint64_t leaving;    /* the sum over the proposals */
    /* These bytes are in census.in_flight, but not yet or no longer in a proposal. */
    uint64_t unplaced;
    uint64_t settled;
    uint64_t settings_version; /* by which the census goes */
    uint64_t noted_steps;      /* apply.steps when the census was last told */
    uint64_t rests_until_us;
    struct shard_timer rest_timer;
    /* A database's bit is set when a key with an expiry is written, and cleared by the sweep. */
    uint32_t timed;
    bool is_limited; /* The census has a limit, if only that of a disk. */
    bool is_awaited; /* A write has been told SHARD_ROOM_SOON. */
};

/* Says whether the leader may propose a write that adds about so many bytes. */
enum shard_room shard_room(struct shard *s, uint64_t bytes);
/* Call this once for such a write, as it is gathered. */
void shard_room_take(struct shard *s, uint64_t bytes);
/* Takes up to a window more for the write that was just gathered, which may add that too. */
void shard_room_guess(struct shard *s, uint64_t bytes);
/* Returns what the group's unapplied writes have taken, without guesses. */
uint64_t shard_room_taken(const struct shard *s);
/* Returns how many bytes this node may have in flight. */
uint64_t shard_room_window(const struct shard *s);

/* Call this for each proposal that is applied or lost. */
void shard_eviction_settle(struct shard *s, const struct proposal *p);
/* Takes the group out of the census, because leadership has changed. */
void shard_eviction_resign(struct shard *s);
/* The node calls these for its data groups in each turn, before and after census_update. */
void shard_eviction_report(struct shard *s, uint64_t settings_version);
void shard_eviction_flush(struct shard *s);

MUST_CHECK enum status shard_evict_validate(const struct shard *s, struct bytes argument);
bool shard_evict_each_key(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx);
shard_run_fn shard_evict_apply;

#endif
