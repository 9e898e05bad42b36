/*
 * Byte strings. A struct bytes is a borrowed view of memory, which a callee must not keep after the
 * call. A struct buf is an owned, growable buffer whose maximum size is set at creation.
 */
#ifndef BASE_BYTES_H
#define BASE_BYTES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/numbers.h"

struct bytes {
    const uint8_t *data;
    size_t size;
};

static inline struct bytes bytes_of(const void *data, size_t size)
{
    return (struct bytes){.data = data, .size = size};
}

/* Returns what follows the first `skipped` bytes, which must exist. */
static inline struct bytes bytes_from(struct bytes a, size_t skipped)
{
    return bytes_of(a.data + skipped, a.size - skipped);
}

static inline struct bytes bytes_of_text(const char *text)
{
    return bytes_of(text, strlen(text));
}

/* Copies the bytes to memory that has room for them, and returns the copy. */
static inline struct bytes bytes_copy(void *to, struct bytes from)
{
    if (from.size > 0) {
        memcpy(to, from.data, from.size);
    }
    return bytes_of(to, from.size);
}

bool bytes_equal(struct bytes a, struct bytes b);
bool bytes_has_prefix(struct bytes a, struct bytes prefix);
bool bytes_equal_text(struct bytes a, const char *text);
/* Compares while ignoring ASCII case. */
bool bytes_equal_nocase(struct bytes a, const char *text);
/* Like memcmp; a prefix sorts first. */
int bytes_compare(struct bytes a, struct bytes b);
/* Parses a decimal integer as strictly as Redis does: no '+', no spaces, no leading zeros. */
bool bytes_to_i64(struct bytes a, int64_t *out_value);

struct buf {
    uint8_t *data;
    size_t size;
    size_t capacity;
    size_t head; /* allocated bytes before data (see buf_skip_front) */
    /* Exceeding size_max aborts, so check buf_room() before appending outside input. */
    size_t size_max;
};

void buf_init(struct buf *b, size_t size_max);
/* This is the size_max of a buffer whose contents are bounded elsewhere. */
#define BUF_UNBOUNDED (SIZE_MAX / 2)
static inline struct buf buf_empty(size_t size_max)
{
    return (struct buf){.size_max = size_max};
}
void buf_deinit(struct buf *b);
/*
 * Empties the buffer. Its memory is kept for reuse, unless it exceeds keep_max bytes or
 * buf_skip_front was used on it.
 */
void buf_clear(struct buf *b, size_t keep_max);
static inline size_t buf_room(const struct buf *b)
{
    return b->size_max - b->size;
}
static inline struct bytes buf_bytes(const struct buf *b)
{
    return bytes_of(b->data, b->size);
}
/* Makes room for size more bytes and returns their address. Call buf_extend after writing them. */
uint8_t *buf_reserve(struct buf *b, size_t size);
static inline void buf_extend(struct buf *b, size_t size)
{
    b->size += size;
}
void buf_append(struct buf *b, const void *data, size_t size);
void buf_append_bytes(struct buf *b, struct bytes bytes);
void buf_append_text(struct buf *b, const char *text);
void buf_printf(struct buf *b, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Removes size bytes from the front, moving the rest down. */
void buf_drop_front(struct buf *b, size_t size);
/* Removes size bytes from the front without moving the rest. The skipped bytes stay allocated. */
void buf_skip_front(struct buf *b, size_t size);
/* Makes the last `size` of the skipped bytes part of the contents again. */
void buf_unskip_front(struct buf *b, size_t size);
/* Transfers the memory of `from` to `to`, whose old contents are freed. `from` is left empty. */
void buf_move(struct buf *to, struct buf *from);
/* Appends `from`, which is of no use afterwards. If `to` is empty, nothing is copied. */
void buf_take(struct buf *to, struct buf *from);

#endif
