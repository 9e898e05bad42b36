/*
 * A string of more than STRING_DENSE_PAGES is *sparse*: it stores no page for a stretch that
 * was never written, a *hole*. Its first pages, which it had before it grew so long, keep their
 * places in the extent. The others are found through directory pages, which hold one u32 for each
 * page of the string: 0 for a hole, or else its number in the extent plus 1. A short directory page
 * reads as padded with zeros.
 *
 * The object's value is the length, the count of those first pages, and then a u32 of the same
 * kind for each directory page. All numbers are little-endian.
 */
#ifndef KEYSPACE_STRING_SPARSE_H
#define KEYSPACE_STRING_SPARSE_H

#include "model/keyspace/pages.h"

/* No type has smaller pages than this. */
#define SPARSE_PAGE_BYTES_MIN KIB
#define SPARSE_DIRECTORY_ENTRIES 2048u
#define SPARSE_DIRECTORY_BYTES (4u * SPARSE_DIRECTORY_ENTRIES)
#define SPARSE_DIRECTORIES_MAX                                                                     \
    (LIMIT_BITMAP_BYTES / SPARSE_PAGE_BYTES_MIN / SPARSE_DIRECTORY_ENTRIES)
#define SPARSE_VALUE_BYTES_MAX (4u * (2u + SPARSE_DIRECTORIES_MAX))
#define SPARSE_HOLE UINT32_MAX

struct sparse {
    uint32_t dense_count;
    uint32_t directory_count; /* as many as the longest string with such pages needs */
    uint32_t directories[SPARSE_DIRECTORIES_MAX];
};

size_t sparse_value_bytes(uint32_t page_bytes);
/* Returns false if the object's value is not that of a sound sparse string. */
MUST_CHECK bool sparse_decode(const struct object *object,
                              uint32_t page_bytes,
                              struct sparse *out_sparse);
/* Returns the object's value, which lies in `room`. */
struct bytes sparse_encode(const struct sparse *s,
                           size_t size,
                           uint8_t room[SPARSE_VALUE_BYTES_MAX]);
/* Returns false if this page of the extent is too long, or a directory with a link to no data. */
bool sparse_verify_page(const struct sparse *s, uint32_t count, uint32_t number, struct bytes page);

/* Makes the pages so far the first ones of a sparse string. The extent is not empty afterwards. */
void sparse_begin(struct sparse *s, struct pages *p, uint32_t page_bytes);
/*
 * Returns where page n of the string is in the extent, or SPARSE_HOLE, which it also does after a
 * failure. If that page is not cached, some of those up to `last` are fetched with it.
 */
uint32_t sparse_find(const struct sparse *s, struct pages *p, uint32_t n, uint32_t last);
/* Returns the first page from n to `last` that is no hole. Without one, it returns more. */
uint32_t sparse_next(const struct sparse *s, struct pages *p, uint32_t n, uint32_t last);
/* Fills the hole at page n of the string with an empty page, and returns where that is. */
uint32_t sparse_add(struct sparse *s, struct pages *p, uint32_t n);

#endif
