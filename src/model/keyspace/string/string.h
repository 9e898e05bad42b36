/*
 * A string is *flat*, with its bytes in the object's row, or it has pages. Page n then holds the
 * bytes from n * STRING_PAGE_BYTES on, and the object's value is the length as a little-endian u32.
 * A short or empty page reads as padded with zeros, so a sparse bitmap takes little room. Beyond
 * STRING_DENSE_PAGES a string has the form of sparse.h, and is never handled whole.
 *
 * Objects of all types with LAYOUT_BYTES are stored like this, each with its type's size of pages.
 *
 * As in pages.h, changes stay in the handle until they are saved, and the first failure sticks.
 */
#ifndef KEYSPACE_STRING_STRING_H
#define KEYSPACE_STRING_STRING_H

#include "model/keyspace/string/sparse.h"

/* These sizes decide which rows are written, so they are part of LEVEL_PAGES. */
#define STRING_PAGE_BYTES (8u * KIB)
#define STRING_DENSE_PAGES (LIMIT_VALUE_BYTES / STRING_PAGE_BYTES)
/* A longer string gets pages when a part of it changes. */
#define STRING_EDITED_FLAT_BYTES (16u * KIB)
/* A value that is written whole is mostly read whole, so it stays flat up to this size. */
#define STRING_FLAT_BYTES (1u * MIB)

struct string {
    struct pages pages; /* Its status is that of the string. */
    /* For an absent key this is an empty string without expiry, ready to be filled in and put. */
    struct object object;
    size_t size;
    bool is_there;
    bool is_changed;
    /* private */
    uint32_t page_bytes;
    uint8_t *copy; /* all bytes, once a flat string has changed or string_whole has joined pages */
    struct sparse sparse; /* is set only if string_is_sparse */
};

/* Returns the length of a string in either form. */
size_t string_size_of(const struct object *object);
/* Checks that the length and the pages agree. It sets out_sparse if the string is sparse. */
bool string_has_sound_row(const struct object *object, struct sparse *out_sparse);
/* Returns true if the object is a flat string that is too long to be written as one row. */
bool string_needs_pages(const struct view *view, const struct object *object);
/*
 * Puts an object of any type, and gives it pages first if string_needs_pages. The command must have
 * read the key. False is as in view_spend, so this must be the command's first write.
 */
MUST_CHECK bool string_store(struct view *view, struct bytes key, const struct object *object);

/*
 * Borrows the view, the key and the object's value. The object has LAYOUT_BYTES, or is NULL for an
 * absent key.
 */
void string_open(struct string *s,
                 struct view *view,
                 struct bytes key,
                 const struct object *object);
/* Makes the object that an absent key is about to get one of another type with LAYOUT_BYTES. */
void string_set_type(struct string *s, enum object_type type);
/* Frees memory and forgets unsaved changes. Only changes and string_whole make this necessary. */
void string_close(struct string *s);

static inline bool string_is_ok(const struct string *s)
{
    return s->pages.status == STATUS_OK;
}

static inline bool string_is_flat(const struct string *s)
{
    return s->pages.extent.count == 0;
}

static inline bool string_is_sparse(const struct string *s)
{
    return s->size > (size_t)STRING_DENSE_PAGES * s->page_bytes;
}

/*
 * Announces work on this many bytes. If they are too many for one step, the command stops now,
 * before it has allocated and copied in vain. Returns string_is_ok.
 */
bool string_expect(struct string *s, size_t size);

/* Receives the bytes at `offset`, valid during the call. Returns false to end the visit. */
typedef bool (*string_piece_fn)(void *ctx, size_t offset, struct bytes piece);
/* Visits a range within the string in order, and spends a unit of work for each byte. */
void string_visit(struct string *s, size_t offset, size_t size, string_piece_fn fn, void *ctx);
/* Works like string_visit, but may leave out pieces that have only zeros. */
void string_visit_stored(struct string *s,
                         size_t offset,
                         size_t size,
                         string_piece_fn fn,
                         void *ctx);
/* Copies a range within the string. After a failure, a part of out_bytes is left as it was. */
void string_read(struct string *s, size_t offset, size_t size, uint8_t *out_bytes);
/* Reads one byte if its page is cached. Otherwise the next read that waits fetches that page. */
bool string_peek(struct string *s, size_t offset, uint8_t *out_byte);
/*
 * Returns all bytes, which are valid until the next call on the handle, or none after a failure.
 * The string must not be sparse.
 */
struct bytes string_whole(struct string *s);

/*
 * Overwrites the bytes at offset. The string first grows with zeros to offset + part.size, which
 * must not exceed LIMIT_BITMAP_BYTES, even if the part is empty. Only from LEVEL_SPARSE_STRINGS on
 * may it exceed LIMIT_VALUE_BYTES.
 */
void string_change(struct string *s, size_t offset, struct bytes part);
/* Moves the bytes of a flat string into pages. */
void string_split(struct string *s);
/* Writes the string. The status must be OK and the command must have read the key. */
void string_save(struct string *s);

#endif
