/*
 * An extent is the set of pages that belong to one large object. Its pages are numbered from 0
 * without gaps, so they can be counted, moved and removed without being understood (PAGE-1). The
 * format is in docs/internals/disk-format.md.
 */
#ifndef DATA_EXTENT_H
#define DATA_EXTENT_H

#include "base/bytes.h"
#include "base/status.h"

/*
 * An id is never used twice in a cluster (PAGE-2), because pages of several groups meet at a
 * gateway. In a group, the origin is the group's number and the index of the entry that created the
 * extent. At a gateway it is EXTENT_ORIGIN_GATEWAY with the node and its start number.
 */
struct extent_id {
    uint64_t origin;
    uint64_t serial;
};
#define EXTENT_ORIGIN_GATEWAY (UINT64_C(1) << 63)
#define EXTENT_ORIGIN_GROUP_SHIFT 47u

struct extent {
    struct extent_id id;
    uint32_t count;   /* number of pages; 0 if the object has none */
    uint32_t unmoved; /* Pages below this number lie under old_slot, the others under slot. */
    uint16_t slot;
    uint16_t old_slot;
};

#define EXTENT_BYTES 28u
void extent_encode(const struct extent *e, uint8_t out_bytes[EXTENT_BYTES]);
/* Decodes the start of bytes. Returns CORRUPT unless that is an extent with at least one page. */
MUST_CHECK enum status extent_decode(struct bytes bytes, struct extent *out_extent);

/* Returns true if both have pages and are the same extent, though perhaps at different times. */
bool extent_is_same(const struct extent *a, const struct extent *b);
/* Returns true if all pages lie under the slot of the key. A RENAME unsettles them for a while. */
bool extent_is_settled(const struct extent *e, struct bytes key);
/* Returns the id as a key for maps in memory. */
static inline struct bytes extent_id_bytes(const struct extent_id *id)
{
    return bytes_of(id, sizeof *id);
}

/* A name identifies a page within a database. */
struct page_name {
    uint16_t slot;
    struct extent_id extent;
    uint32_t number;
};

struct page_name extent_page(const struct extent *e, uint32_t number);

#define PAGE_NAME_BYTES 22u
void page_name_append(struct buf *out, const struct page_name *name);
struct page_name page_name_decode(const uint8_t bytes[PAGE_NAME_BYTES]);

#endif
