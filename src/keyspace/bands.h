/*
 * From LEVEL_PAGES on, a database counts its keys and indexes their expiries by band (data/slot.h),
 * so that a group can be divided between two bands without visiting its keys. Keys of earlier
 * levels are in BAND_NONE, and entries sort them into their bands in row order (EXP-6).
 */
#ifndef KEYSPACE_BANDS_H
#define KEYSPACE_BANDS_H

#include "keyspace/view_local.h"

/* One round sorts about this many keys at most, and this many bytes of keys. */
#define BANDS_SORT_KEYS 1024u
#define BANDS_SORT_BYTES (256u * KIB)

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
 * Sorts the next `count` keys of the selected database into their bands. Returns OK, or NOT_CACHED
 * as a handler does.
 */
MUST_CHECK enum status bands_sort(struct view_local *v, uint32_t count);

#endif
