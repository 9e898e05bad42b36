/*
 * A shard keeps this metadata for each database of its group. The flush epoch and the counters are
 * replicated state: they are equal on all replicas at the same log index.
 */
#ifndef KEYSPACE_DATABASE_H
#define KEYSPACE_DATABASE_H

#include <stdint.h>

struct database {
    uint32_t epoch;    /* flush epoch, part of every row key of the database */
    uint64_t keys;     /* number of objects, including expired ones not yet deleted */
    uint64_t expiring; /* number of objects with an expiry, and so of expiry index rows */
    /* This is the operation counter at the last flush. It is replicated from LEVEL_DELETIONS on. */
    uint64_t flushed_at;

    /*
     * These fields are a lower bound for the first row of the expiry index. They come from the last
     * scan of the index and are not replicated. Without them every scan would step over all rows
     * deleted since the last write-back. Slot and hash matter because many keys can expire in the
     * same millisecond.
     */
    uint64_t soonest_ms;
    uint16_t soonest_slot;
    uint32_t soonest_hash;
};

#endif
