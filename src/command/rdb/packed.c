#include "command/rdb/packed.h"

#include "base/assert.h"
#include "base/endian.h"

/* All packings but the intset end with this byte, and no entry begins with it. */
#define END_MARK 0xffu
/* In a zipmap or ziplist, this byte announces a size of four bytes. */
#define WIDE_SIZE 0xfeu
#define LOW_6_BITS 0x3fu
#define LOW_4_BITS 0x0fu
#define INT24_BYTES 3u

#define INTSET_HEADER_BYTES 8u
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

static bool take_byte(struct bytes *left, unsigned *out_byte)
{
    struct bytes byte;
    if (!rdb_take(left, 1, &byte)) {
        return false;
    }
    *out_byte = byte.data[0];
    return true;
}

static bool take_integer(struct bytes *left, size_t size, struct rdb_entry *out_entry)
{
    out_entry->is_integer = true;
    return rdb_take_integer(left, size, &out_entry->integer);
}

static bool set_integer(int64_t integer, struct rdb_entry *out_entry)
{
    *out_entry = (struct rdb_entry){.is_integer = true, .integer = integer};
    return true;
}

/* Takes a text whose size has these high bits, and the next byte as its low ones. */
static bool take_medium_text(struct bytes *left, unsigned high, struct rdb_entry *out_entry)
{
    unsigned low = 0;
    return take_byte(left, &low) && rdb_take(left, (high << 8) | low, &out_entry->text);
}

/* ---- zipmaps and ziplists -------------------------------------------------------------------- */

static bool take_zip_size(struct bytes *left, size_t *out_size)
{
    unsigned first = 0;
    struct bytes wide;
    if (!take_byte(left, &first)) {
        return false;
    }
    if (first == WIDE_SIZE && rdb_take(left, sizeof(uint32_t), &wide)) {
        *out_size = get_u32_le(wide.data);
        return true;
    }
    *out_size = first;
    return first < WIDE_SIZE;
}

static bool take_zipmap_entry(struct rdb_packed *p, struct rdb_entry *out_entry)
{
    size_t size = 0;
    unsigned unused_bytes = 0;
    struct bytes unused;
    bool is_value = p->is_at_value;
    p->is_at_value = !is_value;
    return take_zip_size(&p->left, &size) && (!is_value || take_byte(&p->left, &unused_bytes)) &&
           rdb_take(&p->left, size, &out_entry->text) && rdb_take(&p->left, unused_bytes, &unused);
}

static bool take_ziplist_integer(struct bytes *left, unsigned form, struct rdb_entry *out_entry)
{
    switch (form) {
    case ZIPLIST_INT8:
        return take_integer(left, sizeof(int8_t), out_entry);
    case ZIPLIST_INT16:
        return take_integer(left, sizeof(int16_t), out_entry);
    case ZIPLIST_INT24:
        return take_integer(left, INT24_BYTES, out_entry);
    case ZIPLIST_INT32:
        return take_integer(left, sizeof(int32_t), out_entry);
    case ZIPLIST_INT64:
        return take_integer(left, sizeof(int64_t), out_entry);
    default:
        return form >= ZIPLIST_ZERO && form < ZIPLIST_INT8 &&
               set_integer(form - ZIPLIST_ZERO, out_entry);
    }
}

static bool take_ziplist_contents(struct bytes *left, struct rdb_entry *out_entry)
{
    unsigned form = 0;
    struct bytes size;
    if (!take_byte(left, &form)) {
        return false;
    }
    if (form < ZIPLIST_TEXT_14) {
        return rdb_take(left, form, &out_entry->text);
    }
    if (form < ZIPLIST_TEXT_32) {
        return take_medium_text(left, form & LOW_6_BITS, out_entry);
    }
    if (form < ZIPLIST_INT16) {
        return rdb_take(left, sizeof(uint32_t), &size) &&
               rdb_take(left, get_u32_be(size.data), &out_entry->text);
    }
    return take_ziplist_integer(left, form, out_entry);
}

static bool take_ziplist_entry(struct rdb_packed *p, struct rdb_entry *out_entry)
{
    size_t before = p->left.size;
    size_t stated = 0;
    bool is_good = take_zip_size(&p->left, &stated) && stated == p->previous_bytes &&
                   take_ziplist_contents(&p->left, out_entry);
    p->previous_bytes = before - p->left.size;
    return is_good;
}

/* ---- listpacks ------------------------------------------------------------------------------- */

static bool take_listpack_wide(struct bytes *left, unsigned form, struct rdb_entry *out_entry)
{
    struct bytes size;
    switch (form) {
    case LISTPACK_TEXT_32:
        return rdb_take(left, sizeof(uint32_t), &size) &&
               rdb_take(left, get_u32_le(size.data), &out_entry->text);
    case LISTPACK_INT16:
        return take_integer(left, sizeof(int16_t), out_entry);
    case LISTPACK_INT24:
        return take_integer(left, INT24_BYTES, out_entry);
    case LISTPACK_INT32:
        return take_integer(left, sizeof(int32_t), out_entry);
    case LISTPACK_INT64:
        return take_integer(left, sizeof(int64_t), out_entry);
    default:
        return false;
    }
}

static bool take_int13(struct bytes *left, unsigned high, struct rdb_entry *out_entry)
{
    unsigned low = 0;
    if (!take_byte(left, &low)) {
        return false;
    }
    int64_t bits = (high << 8) | low;
    return set_integer(bits < INT13_VALUES / 2 ? bits : bits - INT13_VALUES, out_entry);
}

static bool take_listpack_contents(struct bytes *left, struct rdb_entry *out_entry)
{
    unsigned form = 0;
    if (!take_byte(left, &form)) {
        return false;
    }
    if (form < LISTPACK_TEXT_6) {
        return set_integer(form, out_entry);
    }
    if (form < LISTPACK_INT13) {
        return rdb_take(left, form & LOW_6_BITS, &out_entry->text);
    }
    if (form < LISTPACK_TEXT_12) {
        return take_int13(left, form - LISTPACK_INT13, out_entry);
    }
    if (form < LISTPACK_TEXT_32) {
        return take_medium_text(left, form & LOW_4_BITS, out_entry);
    }
    return take_listpack_wide(left, form, out_entry);
}

/*
 * An entry ends with the size of its contents, made to be read backwards. Redis writes a leading
 * zero for some sizes, such as 16383, so this reads until it has found the size.
 */
static bool take_back_size(struct bytes *left, size_t size)
{
    uint64_t stated = 0;
    unsigned byte = 0;
    for (unsigned i = 0; i < BACK_SIZE_BYTES_MAX && stated < size; i++) {
        if (!take_byte(left, &byte) || (byte >= BACK_SIZE_MORE) != (i > 0)) {
            return false;
        }
        stated = (stated << BACK_SIZE_BITS) | (byte & ~BACK_SIZE_MORE);
    }
    return stated == size;
}

static bool take_listpack_entry(struct bytes *left, struct rdb_entry *out_entry)
{
    size_t before = left->size;
    return take_listpack_contents(left, out_entry) && take_back_size(left, before - left->size);
}

/* ---- whole strings --------------------------------------------------------------------------- */

static bool take_entry(struct rdb_packed *p, struct rdb_entry *out_entry)
{
    *out_entry = (struct rdb_entry){0};
    switch (p->packing) {
    case RDB_SINGLE:
        return rdb_take(&p->left, p->left.size, &out_entry->text);
    case RDB_INTSET:
        return take_integer(&p->left, p->integer_bytes, out_entry);
    case RDB_ZIPMAP:
        return take_zipmap_entry(p, out_entry);
    case RDB_ZIPLIST:
        return take_ziplist_entry(p, out_entry);
    case RDB_LISTPACK:
        return take_listpack_entry(&p->left, out_entry);
    }
    unreachable("every packing is handled");
}

static bool strip_marked(struct bytes *left, size_t header_bytes)
{
    if (left->size <= header_bytes || left->data[left->size - 1] != END_MARK) {
        return false;
    }
    *left = bytes_of(left->data + header_bytes, left->size - header_bytes - 1);
    return true;
}

static bool strip_intset(struct rdb_packed *p)
{
    struct bytes header;
    if (!rdb_take(&p->left, INTSET_HEADER_BYTES, &header)) {
        return false;
    }
    size_t size = p->integer_bytes = get_u32_le(header.data);
    return size == sizeof(int16_t) || size == sizeof(int32_t) || size == sizeof(int64_t);
}

/* Leaves only the entries in p->left. */
static bool strip(struct rdb_packed *p)
{
    switch (p->packing) {
    case RDB_SINGLE:
        return p->left.size > 0; /* Redis makes such a node only for a large element. */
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
    for (; p->left.size > 0; p->count++) {
        int64_t previous = entry.integer;
        if (!view_spend(view, WORK_ITEM)) {
            return RDB_STOPPED;
        }
        if (!take_entry(p, &entry) ||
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
    *p = (struct rdb_packed){.packing = packing, .left = string};
    if (!strip(p)) {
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
    struct rdb_entry entry;
    ensure(p->count > 0);
    p->count--;
    bool is_good = take_entry(p, &entry);
    ensure(is_good); /* rdb_packed_open has passed over it. */
    return entry;
}
