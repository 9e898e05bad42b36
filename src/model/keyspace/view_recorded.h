/*
 * Commands that run at the gateway see this view of rows fetched from their groups
 * (docs/internals/transactions.md). The view is read-only; changes go into a write set on top of
 * it.
 */
#ifndef KEYSPACE_VIEW_RECORDED_H
#define KEYSPACE_VIEW_RECORDED_H

#include "base/limits.h"
#include "base/omap.h"
#include "model/keyspace/view.h"

struct view_recorded;

/*
 * With a source, rows are not all added before a run: the view asks for what it lacks, and the run
 * may pause meanwhile. Rows and pages then stay until view_recorded_empty.
 */
struct view_source {
    /* These add the row or the page if they can. */
    void (*fetch_key)(struct view_recorded *v, uint8_t database, struct bytes key);
    void (*fetch_page)(struct view_recorded *v, const struct page_name *name);
};

struct view_recorded {
    struct view base;
    uint64_t sure_gets;   /* This counts the keys that were looked up while nothing was missed. */
    uint64_t used_spares; /* This counts the spare keys that were looked up after all. */
    bool has_missed;      /* A command has needed a key or a page that was not added. */
    bool has_pages;       /* Some object is not a plain string. */
    bool is_unsettled;    /* A command has looked up an object whose pages are being moved. */
    bool has_changed;     /* Some object with pages has another version than in the run before. */
    bool has_any_changed; /* So has some key, of whatever kind. */
    bool is_damaged;
    bool has_transfers; /* The effects of this run are valid only with staged pages (PIECE-9). */
    /*
     * If the owner sets this, a missed key seems absent, so that a script goes on to further keys.
     */
    bool guesses;
    bool guesses_alike; /* It seems to have the value of the key added last instead. */
    const struct view_source *source; /* may be NULL */
    /* If the owner sets these, RENAME copies no pages beyond so many bytes. */
    uint64_t copied_bytes_max;
    bool (*is_one_group)(struct view_recorded *v, uint16_t slot, uint16_t other);
    uint64_t
        counts[LIMIT_DATABASES]; /* The owner sets the number of keys before a run counts them. */
    uint32_t databases;          /* bit mask of the databases that rows were added from */
    /* These are the missed keys, each behind a byte with its database, up to just beyond the limit.
     */
    struct omap missed_keys;
    /* private */
    struct omap rows;       /* (database, key) → encoded object, or NULL for an absent key */
    struct omap pages;      /* (extent, number) → page */
    struct omap wanted;     /* (extent, number) of each page ever missed; an extent alone for all */
    struct omap missed;     /* the extents that have lacked a page in this run */
    struct omap owners;     /* with a source: extent → (database, key) of its object */
    struct omap transfers;  /* extent → the stored one whose pages it is to get */
    struct omap spares;     /* (database, key) of the spare keys */
    struct blob *sample;    /* with a source: the last row without pages that was added */
    unsigned runs;          /* consecutive runs that have missed a page */
    unsigned quiet_runs;    /* the latest of them, between which no object has changed */
    uint64_t whole_pages;   /* pages of the extents that are wanted whole */
    uint64_t wanted_before; /* size of `wanted` when this run began */
    uint32_t transfer_count; /* in this run */
    uint8_t database;
    uint64_t now_ms;    /* keys that expire at or before this time are absent (ORD-6) */
    bool keeps_expired; /* They are not, because the cluster loads (LOAD-5). */
    bool has_expired;   /* a lookup has met such an expired key, or due fields */
    struct buf name;
};

void view_recorded_init(struct view_recorded *v);
void view_recorded_deinit(struct view_recorded *v);
/* Starts a run, for which every row must be added anew, at the time that decides expiry. */
void view_recorded_begin(struct view_recorded *v, uint64_t now_ms);
/*
 * Copies a row into the view. `row` is an encoded object, or empty if the key is absent. This and
 * the next call may pause as view_copy does.
 */
MUST_CHECK bool view_recorded_add(struct view_recorded *v,
                                  uint8_t database,
                                  struct bytes key,
                                  struct bytes row);
MUST_CHECK bool view_recorded_add_page(struct view_recorded *v,
                                       const struct page_name *name,
                                       struct bytes page);
/*
 * Announces a key that is fetched just in case. It is spare until a command looks it up. Returns
 * false, and does nothing, if the key has been added or announced before.
 */
bool view_recorded_spare(struct view_recorded *v, uint8_t database, struct bytes key);
/* Forgets, in steps, all that was added or missed. */
void view_recorded_empty(struct view_recorded *v);
/* Looks up an added row without fetching it. Returns NOT_CACHED if it has not been added. */
MUST_CHECK enum status view_recorded_find(struct view_recorded *v,
                                          uint8_t database,
                                          struct bytes key,
                                          struct object *out_object);
bool view_recorded_has_page(struct view_recorded *v, const struct page_name *name);
/* Finds the key whose added object has this extent. The view must have a source. */
bool view_recorded_owner(struct view_recorded *v,
                         const struct extent_id *extent,
                         uint8_t *out_database,
                         struct bytes *out_key);
/* Finds the stored extent whose pages must be transferred to this new one. */
bool view_recorded_origin(const struct view_recorded *v,
                          const struct extent_id *extent,
                          struct extent *out_stored);
void view_recorded_forget_transfers(struct view_recorded *v);
/* Walks over the added keys that are not spare, in order. *at is NULL before the first. */
bool view_recorded_next(const struct view_recorded *v,
                        const struct omap_node **at,
                        uint8_t *out_database,
                        struct bytes *out_key);
static inline uint64_t view_recorded_key_count(const struct view_recorded *v)
{
    return v->rows.count;
}
uint64_t view_recorded_memory(const struct view_recorded *v);
/*
 * Says which pages to fetch with a key for the next run. Returns true for all, and otherwise
 * appends their numbers as u32.
 */
bool view_recorded_wants(struct view_recorded *v,
                         uint8_t database,
                         struct bytes key,
                         struct buf *out_numbers);
/* Returns about how many pages the next fetch will bring. */
static inline uint64_t view_recorded_wanted_pages(const struct view_recorded *v)
{
    return v->wanted.count + v->whole_pages;
}
/* Returns whether the view reported a key as expired before its group had logged that (ORD-5). */
static inline bool view_recorded_has_expired(const struct view_recorded *v)
{
    return v->has_expired;
}
/* Returns the version to compare, or 0 if the key is absent. The key must have been added. */
uint64_t view_recorded_version(struct view_recorded *v, uint8_t database, struct bytes key);

#endif
