#include "command/rdb/packed.h"

#include "base/assert.h"
#include "base/codec.h"

/* All packings but the intset end with this byte, and no entry begins with it. */
#define END_MARK 0xffu
/* In a zipmap or ziplist, this byte announces a size of four bytes. */
#define WIDE_SIZE 0xfeu
#define LOW_6_BITS 0x3fu
#define LOW_4_BITS 0x0fu
#define INT24_BYTES 3u

#define INTSET_COUNT_AT 4u

#define ZIPMAP_HEADER_BYTES 1u
#define ZIPMAP_UNCOUNTED 254u

#define ZIPLIST_HEADER_BYTES 10u
#define ZIPLIST_TAIL_AT 4u
#define ZIPLIST_COUNT_AT 8u

#define LISTPACK_HEADER_BYTES 6u
#define LISTPACK_COUNT_AT 4u
/* A ziplist or listpack has this count if the true one does not fit, or once did not. */
#define UNCOUNTED UINT16_MAX

/* Each form of an entry begins with this byte, or with one of the bytes up to the next form. */
enum ziplist_form {
    ZIPLIST_TEXT_14 = 0x40,
    ZIPLIST_TEXT_32 = 0x80,
    ZIPLIST_INT16 = 0xc0,
    ZIPLIST_INT32 = 0xd0,
    ZIPLIST_INT64 = 0xe0,
    ZIPLIST_INT24 = 0xf0,
    ZIPLIST_ZERO = 0xf1,
    ZIPLIST_INT8 = 0xfe,
};

enum listpack_form {
    LISTPACK_TEXT_6 = 0x80,
    LISTPACK_INT13 = 0xc0,
    LISTPACK_TEXT_12 = 0xe0,
    LISTPACK_TEXT_32 = 0xf0,
    LISTPACK_INT16 = 0xf1,
    LISTPACK_INT24 = 0xf2,
    LISTPACK_INT32 = 0xf3,
    LISTPACK_INT64 = 0xf4,
};

#define INT13_VALUES 8192
#define BACK_SIZE_BYTES_MAX 5u
#define BACK_SIZE_BITS 7u
#define BACK_SIZE_MORE 0x80u

static struct rdb_entry integer_entry(int64_t integer)
{
    return (struct rdb_entry){.is_integer = true, .integer = integer};
}

/* This and the following functions fail the decoder if they find no valid entry. */
static struct rdb_entry take_integer(struct decoder *d, size_t size)
{
    return integer_entry(rdb_decode_integer(d, size));
}

static struct rdb_entry take_text(struct decoder *d, uint64_t size)
{
    return (struct rdb_entry){.text = decode_bytes(d, size)};
}

/* ---- zipmaps and ziplists -------------------------------------------------------------------- */

static size_t take_zip_size(struct decoder *d)
{
    unsigned first = decode_u8(d);
    decoder_require(d, first != END_MARK);
    return first == WIDE_SIZE ? decode_u32(d) : first;
}

static struct rdb_entry take_zipmap_entry(struct rdb_packed *p)
{
    size_t size = take_zip_size(&p->left);
    size_t unused_bytes = p->is_at_value ? decode_u8(&p->left) : 0;
    struct rdb_entry entry = take_text(&p->left, size);
    (void)decode_bytes(&p->left, unused_bytes);
    p->is_at_value = !p->is_at_value;
    return entry;
}

static struct rdb_entry take_ziplist_contents(struct decoder *d)
{
    unsigned form = decode_u8(d);
    if (form < ZIPLIST_TEXT_14) {
        return take_text(d, form);
    }
    if (form < ZIPLIST_TEXT_32) {
        return take_text(d, (form & LOW_6_BITS) << 8 | decode_u8(d));
    }
    if (form < ZIPLIST_INT16) {
        return take_text(d, rdb_decode_big_endian(d, sizeof(uint32_t)));
    }
    switch (form) {
    case ZIPLIST_INT8:
        return take_integer(d, sizeof(int8_t));
    case ZIPLIST_INT16:
        return take_integer(d, sizeof(int16_t));
    case ZIPLIST_INT24:
        return take_integer(d, INT24_BYTES);
    case ZIPLIST_INT32:
        return take_integer(d, sizeof(int32_t));
    case ZIPLIST_INT64:
        return take_integer(d, sizeof(int64_t));
    default:
        decoder_require(d, form >= ZIPLIST_ZERO && form < ZIPLIST_INT8);
        return integer_entry((int64_t)form - ZIPLIST_ZERO);
    }
}

static struct rdb_entry take_ziplist_entry(struct rdb_packed *p)
{
    size_t before = p->left.rest.size;
    decoder_require(&p->left, take_zip_size(&p->left) == p->previous_bytes);
    struct rdb_entry entry = take_ziplist_contents(&p->left);
    p->previous_bytes = before - p->left.rest.size;
    return entry;
}

/* ---- listpacks ------------------------------------------------------------------------------- */

static struct rdb_entry take_listpack_contents(struct decoder *d)
{
    unsigned form = decode_u8(d);
    if (form < LISTPACK_TEXT_6) {
        return integer_entry(form);
    }
    if (form < LISTPACK_INT13) {
        return take_text(d, form & LOW_6_BITS);
    }
    if (form < LISTPACK_TEXT_12) {
        int64_t bits = (form - LISTPACK_INT13) << 8 | decode_u8(d);
        return integer_entry(bits < INT13_VALUES / 2 ? bits : bits - INT13_VALUES);
    }
    if (form < LISTPACK_TEXT_32) {
        return take_text(d, (form & LOW_4_BITS) << 8 | decode_u8(d));
    }
    switch (form) {
    case LISTPACK_INT16:
        return take_integer(d, sizeof(int16_t));
    case LISTPACK_INT24:
        return take_integer(d, INT24_BYTES);
    case LISTPACK_INT32:
        return take_integer(d, sizeof(int32_t));
    case LISTPACK_INT64:
        return take_integer(d, sizeof(int64_t));
    default:
        decoder_require(d, form == LISTPACK_TEXT_32);
        return take_text(d, decode_u32(d));
    }
}

/*
 * An entry ends with the size of its contents, made to be read backwards. Redis writes a leading
 * zero for some sizes, such as 16383, so this reads until it has found the size.
 */
static struct rdb_entry take_listpack_entry(struct decoder *d)
{
    size_t before = d->rest.size;
    struct rdb_entry entry = take_listpack_contents(d);
    size_t size = before - d->rest.size;
    uint64_t stated = 0;
    for (unsigned i = 0; i < BACK_SIZE_BYTES_MAX && stated < size; i++) {
        unsigned byte = decode_u8(d);
        decoder_require(d, (byte >= BACK_SIZE_MORE) == (i > 0));
        stated = (stated << BACK_SIZE_BITS) | (byte & ~BACK_SIZE_MORE);
    }
    decoder_require(d, stated == size);
    return entry;
}

/* ---- whole strings --------------------------------------------------------------------------- */

static struct rdb_entry take_entry(struct rdb_packed *p)
{
    switch (p->packing) {
    case RDB_SINGLE:
        return take_text(&p->left, p->left.rest.size);
    case RDB_INTSET:
        return take_integer(&p->left, p->integer_bytes);
    case RDB_ZIPMAP:
        return take_zipmap_entry(p);
    case RDB_ZIPLIST:
        return take_ziplist_entry(p);
    case RDB_LISTPACK:
        return take_listpack_entry(&p->left);
    }
    unreachable("every packing is handled");
}

static bool strip_marked(struct decoder *d, size_t header_bytes)
{
    (void)decode_bytes(d, header_bytes);
    if (d->rest.size == 0 || d->rest.data[d->rest.size - 1] != END_MARK) {
        return false;
    }
    d->rest.size--;
    return true;
}

static bool strip_intset(struct rdb_packed *p)
{
    size_t size = p->integer_bytes = decode_u32(&p->left);
    (void)decode_u32(&p->left); /* is_header_true checks the count. */
    return size == sizeof(int16_t) || size == sizeof(int32_t) || size == sizeof(int64_t);
}

/* Leaves only the entries in p->left. */
static bool strip(struct rdb_packed *p)
{
    switch (p->packing) {
    case RDB_SINGLE:
        return p->left.rest.size > 0; /* Redis makes such a node only for a large element. */
    case RDB_INTSET:
        return strip_intset(p);
    case RDB_ZIPMAP:
        return strip_marked(&p->left, ZIPMAP_HEADER_BYTES);
    case RDB_ZIPLIST:
        return strip_marked(&p->left, ZIPLIST_HEADER_BYTES);
    case RDB_LISTPACK:
        return strip_marked(&p->left, LISTPACK_HEADER_BYTES);
    }
    unreachable("every packing is handled");
}

static bool has_size_and_count(struct bytes string, size_t count_at, uint64_t count)
{
    unsigned stated = get_u16_le(string.data + count_at);
    return get_u32_le(string.data) == string.size && (stated == count || stated == UNCOUNTED);
}

/* `end` has passed over all entries of the string, and counted them. */
static bool is_header_true(const struct rdb_packed *end, struct bytes string)
{
    switch (end->packing) {
    case RDB_SINGLE:
        return true;
    case RDB_INTSET:
        return get_u32_le(string.data + INTSET_COUNT_AT) == end->count;
    case RDB_ZIPMAP:
        return string.data[0] == end->count / 2 || string.data[0] == ZIPMAP_UNCOUNTED;
    case RDB_ZIPLIST:
        return has_size_and_count(string, ZIPLIST_COUNT_AT, end->count) &&
               get_u32_le(string.data + ZIPLIST_TAIL_AT) == string.size - 1 - end->previous_bytes;
    case RDB_LISTPACK:
        return has_size_and_count(string, LISTPACK_COUNT_AT, end->count);
    }
    unreachable("every packing is handled");
}

static enum rdb_verdict pass_over(struct rdb_packed *p, struct view *view)
{
    struct rdb_entry entry = {0};
    for (; p->left.rest.size > 0; p->count++) {
        int64_t previous = entry.integer;
        if (!view_spend(view, WORK_ITEM)) {
            return RDB_STOPPED;
        }
        entry = take_entry(p);
        if (p->left.has_failed ||
            (p->packing == RDB_INTSET && p->count > 0 && entry.integer <= previous)) {
            return RDB_BAD_FORMAT;
        }
    }
    return RDB_GOOD;
}

enum rdb_verdict rdb_packed_open(struct rdb_packed *p,
                                 struct view *view,
                                 enum rdb_packing packing,
                                 struct bytes string)
{
    *p = (struct rdb_packed){.packing = packing, .left = decoder_of(string)};
    if (!strip(p) || p->left.has_failed) {
        return RDB_BAD_FORMAT;
    }
    struct rdb_packed end = *p;
    enum rdb_verdict verdict = pass_over(&end, view);
    if (verdict != RDB_GOOD) {
        return verdict;
    }
    p->count = end.count;
    return is_header_true(&end, string) ? RDB_GOOD : RDB_BAD_FORMAT;
}

struct rdb_entry rdb_packed_next(struct rdb_packed *p)
{
    ensure(p->count > 0);
    p->count--;
    struct rdb_entry entry = take_entry(p);
    ensure(!p->left.has_failed); /* rdb_packed_open has passed over it. */
    return entry;
}

/* ---- writing listpacks ----------------------------------------------------------------------- */

static void append_byte(struct buf *out, uint64_t bits)
{
    uint8_t byte = (uint8_t)bits;
    buf_append(out, &byte, sizeof byte);
}

static unsigned back_size_shift(uint64_t size, bool is_new)
{
    unsigned shift = 0;
    while (size >= BACK_SIZE_MORE && (size + (is_new ? 0 : 1)) >> shift >= BACK_SIZE_MORE) {
        shift += BACK_SIZE_BITS;
    }
    return shift;
}

bool rdb_listpack_has_two_forms(struct bytes text)
{
    uint64_t size = 1 + sizeof(uint32_t) + text.size;
    return back_size_shift(size, true) != back_size_shift(size, false);
}

/* Ends the entry that starts at this offset. */
static void append_back_size(struct buf *out, size_t start, bool is_new)
{
    uint64_t size = out->size - start;
    unsigned shift = back_size_shift(size, is_new);
    append_byte(out, size >> shift);
    while (shift > 0) {
        shift -= BACK_SIZE_BITS;
        append_byte(out, size >> shift | BACK_SIZE_MORE);
    }
}

void rdb_listpack_begin(struct buf *out)
{
    buf_clear(out, SIZE_MAX);
    struct encoder e = encoder_append(out, LISTPACK_HEADER_BYTES);
    encode_u32(&e, 0);
    encode_u16(&e, UNCOUNTED);
}

void rdb_listpack_integer(struct buf *out, int64_t integer)
{
    size_t start = out->size;
    if (integer >= 0 && integer < LISTPACK_TEXT_6) {
        append_byte(out, (uint64_t)integer);
    } else {
        append_byte(out, LISTPACK_INT64);
        buf_append_u64(out, (uint64_t)integer);
    }
    append_back_size(out, start, false);
}

bool rdb_listpack_text(struct view *view, struct buf *out, struct bytes text, bool is_new)
{
    size_t start = out->size;
    if (text.size <= LOW_6_BITS) {
        append_byte(out, LISTPACK_TEXT_6 | text.size);
    } else {
        append_byte(out, LISTPACK_TEXT_32);
        buf_append_u32(out, (uint32_t)text.size);
    }
    bool is_done = view_append(view, out, text);
    append_back_size(out, start, is_new);
    return is_done;
}

void rdb_listpack_end(struct buf *out)
{
    append_byte(out, END_MARK);
    put_u32_le(out->data, (uint32_t)out->size);
}
