/*
 * A shard keeps this metadata for each database of its group. The flush epoch and the counters are
 * replicated state: they are equal on all replicas at the same log index.
 */
#ifndef KEYSPACE_DATABASE_H
#define KEYSPACE_DATABASE_H

#include "data/row.h"

struct database {
    uint32_t epoch;    /* flush epoch, part of every row key of the database */
    uint64_t keys;     /* number of objects, including expired ones not yet deleted */
    uint64_t expiring; /* number of objects with an expiry, and so of expiry index rows */
    /* This is the operation counter at the last flush. It is replicated from LEVEL_DELETIONS on. */
    uint64_t flushed_at;
    uint64_t pages;   /* number of pages that belong to objects */
    uint64_t garbage; /* number of pages that wait for their removal */
    /* The queue of chores has the rows with chore_first <= number < chore_end. */
    uint64_t chore_first;
    uint64_t chore_end;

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

static inline uint64_t database_chores(const struct database *d)
{
    return d->chore_end - d->chore_first;
}

/* A database has these kinds of rows, in the order of their keys. */
#define DATABASE_KINDS 4u
static inline enum row_kind database_kind(unsigned i)
{
    static const enum row_kind kinds[DATABASE_KINDS] = {
        ROW_KIND_OBJECT,
        ROW_KIND_PAGE,
        ROW_KIND_CHORE,
        ROW_KIND_EXPIRY,
    };
    return kinds[i];
}

/* Returns the number of rows of database_kind(i). */
static inline uint64_t database_rows(const struct database *d, unsigned i)
{
    const uint64_t rows[DATABASE_KINDS] = {
        d->keys,
        d->pages + d->garbage,
        database_chores(d),
        d->expiring,
    };
    return rows[i];
}

#endif
