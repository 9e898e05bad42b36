/*
 * From LEVEL_PAGES on, a database counts its keys and indexes their expiries by band (data/slot.h),
 * so that a group can be divided between two bands without visiting its keys. Keys of earlier
 * levels are in BAND_NONE, and entries sort them into their bands in row order (EXP-6). From
 * LEVEL_SPLITS on, a band also counts pages and bytes, and a second pass of the same entries adds
 * those of the earlier keys (SPLIT-19). A third does so for the tallies (EXP-10).
 */
#ifndef KEYSPACE_BANDS_H
#define KEYSPACE_BANDS_H

#include "model/keyspace/pages.h"
#include "model/keyspace/view_local.h"

/* One round takes about this many keys at most, and this many bytes of keys. */
#define BANDS_SORT_KEYS 1024u
#define BANDS_SORT_BYTES (256u * KIB)
/* It samples this many pages of a collection of unknown size, and about so many pages in all. */
#define BANDS_SAMPLES 16u
#define BANDS_ROUND_SAMPLES 128u

/*
 * A front says where a scan of a band's expiry index may start; it would otherwise step over all
 * rows that were deleted and not compacted yet. It is local to the replica (EXP-5).
 */
struct front {
    struct expiry_point first; /* No row comes before this. */
    struct expiry_point next;  /* This replaces `first` when the rows before it are gone. */
    uint64_t between;          /* number of those rows, or 0 if `next` is not in use */
};

struct fronts {
    struct front bands[BAND_END];
    unsigned turn; /* the band that the next scan starts with */
};

/* Returns the fronts of a database. From the first call on, the view keeps them up to date. */
struct fronts *bands_fronts(struct view_local *v, uint8_t database);
/* Frees all fronts. Call it when the rows are replaced. */
void bands_forget_fronts(struct view_local *v);
/* Notes a row that a scan has found after `passed` others. */
void front_note(struct front *f, struct expiry_point row, uint64_t passed);

/*
 * Returns what a key adds to the bytes of its band: about the size of its rows before compression.
 * The formula is part of LEVEL_SPLITS, because a change subtracts what an earlier one has added.
 */
uint64_t bands_bytes_of(struct bytes key, const struct object *object);

/* Estimates object.item_bytes for a collection that lacks it. A failure sticks in the handle. */
uint64_t bands_sample(struct pages *p);

/* Returns the place at which the database's next round begins. */
uint64_t bands_next_place(const struct database *d);

/*
 * Sorts the next `count` keys of the selected database into their bands or, if all are sorted,
 * counts their pages and bytes, or else tallies them. Returns OK, or NOT_CACHED as a handler does.
 */
MUST_CHECK enum status bands_run(struct view_local *v, uint32_t count);

/* Counts the keys of the bands whose bits are set. Those that are in none yet count in band 0. */
struct view_counts bands_count(const struct database *d, uint64_t bands);
/* Sums their tallies. Until those are complete, it estimates from the keys that they have. */
struct expiry_tally bands_tally(const struct database *d, uint64_t bands);

#endif
