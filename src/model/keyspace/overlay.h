/*
 * A standby stages the objects and pages of a large delta in an *overlay*: rows of DATABASE_STAGED
 * whose keys follow from those of the rows that they replace. Once it is *visible*, views look
 * there first. So all its changes take effect at once, and copying them to their places afterwards
 * changes nothing that a command could see (STANDBY-9).
 *
 *     overlay        b'   c (deleted)   e'     It stays as it is until it is dropped as a whole.
 *     rows       a   b'   c             .      The copying has come as far as b.
 *     a view     a   b'                 e'
 *
 * A deleted key is there as an object that has long expired. An object has its ordinal in place of
 * a version, because versions must be later than any read of the earlier moment (READ-8).
 */
#ifndef KEYSPACE_OVERLAY_H
#define KEYSPACE_OVERLAY_H

#include "base/codec.h"
#include "model/keyspace/database.h"

struct omap_item;
struct store_fetch;
struct view_local;

/* This is part of the group row. It is all zeros unless a delta has an overlay. */
struct overlay {
    uint32_t staged_pages; /* So many of the last staged pages only name rows of the overlay. */
    uint16_t slot;         /* The rows lie under this one. */
    uint64_t objects;
    uint64_t first_version; /* that of the first object; 0 until the overlay is visible */
    /* Until it is visible, a band gains so many keys, modulo 2^64. From then on, it has so many. */
    uint64_t keys[DATABASE_COUNT][BAND_COUNT];
};

extern const struct overlay overlay_none;

static inline bool overlay_is_visible(const struct overlay *o)
{
    return o->first_version != 0;
}

void overlay_append(struct buf *out, const struct overlay *o);
/* `out` must be all zeros. */
void overlay_decode(struct decoder *d, struct overlay *out);

/* ---- filling, in the view's selected database ------------------------------------------------ */

/* NULL stands for an absent key. */
void overlay_put_object(struct overlay *o,
                        struct view_local *v,
                        struct bytes key,
                        const struct object *old,
                        const struct object *new);
void overlay_put_page(struct view_local *v, const struct page_name *name, struct bytes page);
/* Makes it visible. No object may change from now on, except to what the overlay has. */
void overlay_reveal(struct overlay *o, struct view_local *v);

/* ---- reading --------------------------------------------------------------------------------- */

/* Lends the key under which the overlay would have this object or page, until the next call. */
struct bytes overlay_row_key(struct view_local *v, struct bytes row_key);
bool overlay_owns_row(struct bytes row_key);
/* Lends a row that the overlay must have, visible or not. Returns OK or NOT_CACHED. */
MUST_CHECK enum status overlay_get(struct view_local *v,
                                   struct bytes row_key,
                                   struct blob **out_row);
/* Looks a row up in the visible overlay. After NOT_FOUND, the row itself counts. */
MUST_CHECK enum status overlay_find(struct view_local *v,
                                    struct bytes row_key,
                                    struct blob **out_row);
/* Gives a decoded object its versions, if it comes from the overlay. */
void overlay_set_versions(const struct overlay *o, struct object *inout_object);
bool overlay_is_deletion(const struct object *object);

/* The next three work with and without a visible overlay. */
/* Counts the keys of some bands of a database. */
uint64_t overlay_count(const struct view_local *v, uint8_t database, uint64_t bands);
/* Works like store_step on the objects of a database, but may return any deleted one. */
MUST_CHECK enum status overlay_step(struct view_local *v,
                                    struct bytes from,
                                    uint64_t *inout_left,
                                    struct omap_item *out_item);
/* Adds the seeks that such a step takes to a fetch. */
void overlay_fetch_step(const struct view_local *v, struct bytes from, struct store_fetch *fetch);

#endif
