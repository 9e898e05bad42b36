/*
 * A shard keeps this metadata for each database of its group. The flush epoch and the counters are
 * replicated state: they are equal on all replicas at the same log index.
 */
#ifndef KEYSPACE_DATABASE_H
#define KEYSPACE_DATABASE_H

#include "model/data/row.h"

#define DATABASE_PLACES ((uint64_t)SLOT_COUNT << 32)

/* A tally says for INFO what the expiring keys are. Nothing else depends on it (EXP-10). */
struct expiry_tally {
    uint64_t keys;    /* with an expiry of their own */
    uint64_t seconds; /* the sum of those expiries, since 1970 */
    uint64_t hashes;  /* with a field that expires */
};

struct expiry_tally expiry_tally_of(const struct object *object);
/* Adds `part` to `sum`, or subtracts it if `sign` is -1. */
void expiry_tally_add(struct expiry_tally *sum, struct expiry_tally part, int sign);

struct band {
    uint64_t keys;
    uint64_t expiring;
    /* These two leave out the uncounted keys. A page counts where its object does. */
    uint64_t pages;
    uint64_t bytes;
    struct expiry_tally tally; /* Even an unsorted key is tallied in the band of its slot. */
};

struct database {
    uint32_t epoch;    /* flush epoch, part of every row key of the database */
    uint64_t keys;     /* number of objects, including expired ones not yet deleted */
    uint64_t expiring; /* number of objects with object_due_ms, and so of expiry index rows */
    /* This is the operation counter at the last flush. It is replicated from LEVEL_DELETIONS on. */
    uint64_t flushed_at;
    /* The same for a later flush that found nothing, or 0. Only INDEX-8 needs it. */
    uint64_t flushed_empty_at;
    uint64_t pages;   /* number of pages that belong to objects */
    uint64_t garbage; /* number of pages that wait for their removal, or are staged (PIECE-9) */
    /* The queue of chores has the rows with chore_first <= number < chore_end. */
    uint64_t chore_first;
    uint64_t chore_end;
    uint64_t sorted_to; /* While BAND_NONE has keys, it has all those from this place on. */
    /*
     * The bands lack the pages and bytes of so many keys: all those from counted_to on (SPLIT-19).
     * Invariant: these are all keys below LEVEL_SPLITS, and while any is unsorted.
     */
    uint64_t uncounted;
    uint64_t counted_to;
    /*
     * The tallies lack the keys in so many of the last places. Invariant: this is 0 if `expiring`
     * is, and otherwise DATABASE_PLACES below LEVEL_FIELD_COUNTS.
     */
    uint64_t untallied;
    uint64_t bytes;
    struct band bands[BAND_END]; /* They add up to `keys`, `expiring` and `bytes`. */
};

static inline uint64_t database_unsorted(const struct database *d)
{
    return d->bands[BAND_NONE].keys;
}

/* Returns the band that counts and indexes a key, from LEVEL_PAGES on. */
static inline unsigned database_band(const struct database *d, uint64_t place)
{
    bool is_sorted = database_unsorted(d) == 0 || place < d->sorted_to;
    return is_sorted ? place_slot(place) / BAND_SLOTS : BAND_NONE;
}

/* Returns true if every key is in its band, with its pages and bytes. */
static inline bool database_is_counted(const struct database *d)
{
    return d->uncounted == 0;
}

/* Returns true if a key's pages and bytes count in its band, from LEVEL_SPLITS on. */
static inline bool database_counts(const struct database *d, uint64_t place)
{
    return database_is_counted(d) || place < d->counted_to;
}

static inline bool database_tallies(const struct database *d, uint64_t place)
{
    return place < DATABASE_PLACES - d->untallied;
}

/*
 * Gives the counts of the slots from `border` on, which starts a band, to a new database with the
 * same flush epoch. The parent must be counted and have no chores.
 */
void database_split(struct database *parent, uint16_t border, struct database *out_child);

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
