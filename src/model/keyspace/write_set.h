/*
 * A write set is a view that collects a transaction's changes without applying them to the
 * underlying view. The transaction's later commands see the changes, but nothing else does until it
 * commits.
 */
#ifndef KEYSPACE_WRITE_SET_H
#define KEYSPACE_WRITE_SET_H

#include "base/limits.h"
#include "base/omap.h"
#include "model/evict/settings.h"
#include "model/keyspace/effects.h"

/* This stands for a version, or a created version, that only the commit will assign. */
#define WRITE_SET_UNASSIGNED UINT64_MAX

struct write_set {
    struct view base;
    /*
     * The owner sets this before commands run. Putting an object that has expired by now_ms deletes
     * the key instead, and the fields that have expired by then are hidden. 0 turns both off.
     */
    uint64_t now_ms;
    /*
     * If the owner sets this, putting an expired object yields a deletion effect even if the key
     * did not exist (TXN-22).
     */
    bool says_due;
    /*
     * If the owner sets this, a key that is deleted and put again yields both effects, so that it
     * gets a new created version (LOCK-17).
     */
    bool says_created;
    /* If the owner sets this to a history that is on, overwritten changes yield effects too. */
    struct history_settings history;
    uint64_t written_bytes; /* what counts towards LIMIT_TRANSACTION_ROWS_BYTES */
    uint64_t held_bytes;    /* what counts towards a budget */
    uint64_t changes;       /* how often a key was put or deleted */
    /* private */
    struct view *below;
    uint8_t database;       /* the selected database */
    struct omap rows;       /* (database, key) → object, or NULL if deleted */
    struct omap pages;      /* (database, name) → page */
    struct omap recreated;  /* (database, key) of those that were deleted and put again */
    struct buf interims;    /* effects, in the order of their changes */
    bool has_lost_interims; /* They have exceeded their limit. */
    struct buf row_key;
    uint32_t flushed; /* one bit per flushed database, whose keys in `below` are hidden */
    struct {
        int64_t keys; /* relative to the count in `below`, or to 0 after a flush */
        int64_t expiring;
    } added[DATABASE_COUNT];
};

/*
 * `below` is borrowed. Only write_set_commit writes to it, but a read may make it delete an expired
 * key.
 */
void write_set_init(struct write_set *v, struct view *below);
void write_set_deinit(struct write_set *v);
/* Forgets all changes. */
void write_set_clear(struct write_set *v);
/* Replaces the changes of `to` with those of `from`, which is left without any. */
void write_set_move(struct write_set *to, struct write_set *from);
/* Returns true if both have the same changes. */
bool write_set_equal(const struct write_set *a, const struct write_set *b);
/* Frees the changed keys in steps, before write_set_deinit. */
void write_set_empty(struct write_set *v);
/* Returns true if the key of the selected database has been put or deleted. */
bool write_set_has(struct write_set *v, struct bytes key);
static inline bool write_set_has_flushed(const struct write_set *v, uint8_t database)
{
    return (v->flushed & 1u << database) != 0;
}
/* Visits the changed keys of the selected database until fn returns false. NULL means deleted. */
void write_set_each_key(struct write_set *v, view_range_fn fn, void *ctx);
/*
 * Hides a key of the underlying view without reading it. The write set must then never be
 * committed.
 */
void write_set_assume_absent(struct write_set *v, uint8_t database, struct bytes key);
/* Visits the effects: flushes, interims, keys, then pages. Returns false once fn has. */
typedef bool (*write_set_effect_fn)(void *ctx, const struct effect *effect);
MUST_CHECK bool write_set_each_effect(const struct write_set *v, write_set_effect_fn fn, void *ctx);
/* Appends those effects. It may pause as view_append does. */
MUST_CHECK bool write_set_effects(const struct write_set *v, struct buf *out_effects);
/* Has the same result as applying the effects to `below`, but copies no page. */
MUST_CHECK enum status write_set_commit(const struct write_set *v);
/* Returns the memory used by the changes, in bytes. Their effects are smaller than that. */
uint64_t write_set_bytes(const struct write_set *v);

/* Returns what the writes count on small nodes, where a freed page is next to nothing (MEM-5). */
static inline uint64_t write_set_weight(const struct write_set *v)
{
    return MIN(v->written_bytes, v->held_bytes);
}

#endif
