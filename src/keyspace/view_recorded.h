/*
 * Commands that run at the gateway see this view of rows fetched from their groups
 * (docs/transactions.md). The view is read-only; changes go into a write set on top of it.
 */
#ifndef KEYSPACE_VIEW_RECORDED_H
#define KEYSPACE_VIEW_RECORDED_H

#include "base/limits.h"
#include "keyspace/view.h"
#include "store/omap.h"

struct view_recorded {
    struct view base;
    bool has_missed;      /* A command has needed a key or a page that was not added. */
    bool has_pages;       /* Some object is not a plain string. */
    bool is_unsettled;    /* The pages of some object are being moved. */
    bool has_changed;     /* Some object with pages has another version than in the run before. */
    bool has_any_changed; /* So has some key, of whatever kind. */
    bool is_damaged;
    /*
     * If the owner sets this, a missed key seems absent, so that a script goes on to further keys.
     */
    bool guesses;
    /* These are the missed keys, each behind a byte with its database, up to just beyond the limit.
     */
    struct omap missed_keys;
    /* private */
    struct omap rows;       /* (database, key) → encoded object, or NULL for an absent key */
    struct omap pages;      /* (extent, number) → page */
    struct omap wanted;     /* (extent, number) of each page ever missed; an extent alone for all */
    struct omap missed;     /* the extents that have lacked a page in this run */
    unsigned runs;          /* consecutive runs that have missed a page */
    unsigned quiet_runs;    /* the latest of them, between which no object has changed */
    uint64_t whole_pages;   /* pages of the extents that are wanted whole */
    uint64_t wanted_before; /* size of `wanted` when this run began */
    uint8_t database;
    uint64_t now_ms;  /* keys that expire at or before this time are absent (ORD-6) */
    bool has_expired; /* a lookup has met such an expired key */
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
