#include "model/data/history.h"

#include "base/crc.h"
#include "base/siphash.h"

/* The first byte of a record has its kind and these flags. */
#define KIND_MASK 0x0fu
#define HAS_VALUE 0x10u
#define HAS_PAGES 0x20u
#define IS_NEW_EXTENT 0x40u
#define HAS_LONG_KEY 0x80u
/* The second has its database, and the type above that. A higher type is 0 there, and follows. */
#define TYPE_SHIFT 5u
#define SHORT_TYPES_END (1u << (8 - TYPE_SHIFT))

_Static_assert(DATABASE_COUNT <= 1u << TYPE_SHIFT, "database and type share a byte");
_Static_assert(LIMIT_HISTORY_VALUE_BYTES <= UINT16_MAX, "the size of a value has two bytes");

void history_point_append(struct buf *out, struct history_point point)
{
    buf_append_u64(out, point.offset);
    buf_append_u64(out, point.checksum);
}

struct history_point history_point_decode(struct decoder *d)
{
    struct history_point point = {.offset = decode_u64(d)};
    point.checksum = decode_u64(d);
    return point;
}

/* ---- records --------------------------------------------------------------------------------- */

size_t history_header_encode(const struct history_record *r, uint8_t out[HISTORY_HEADER_BYTES_MAX])
{
    struct encoder e = encoder_of(out, HISTORY_HEADER_BYTES_MAX);
    bool is_long = r->key.size > UINT8_MAX;
    encode_u8(&e,
              (uint8_t)(r->kind | (r->has_value ? HAS_VALUE : 0) | (r->has_pages ? HAS_PAGES : 0) |
                        (r->is_new_extent ? IS_NEW_EXTENT : 0) | (is_long ? HAS_LONG_KEY : 0)));
    encode_u8(&e, (uint8_t)(r->database | (r->type < SHORT_TYPES_END ? r->type << TYPE_SHIFT : 0)));
    if (r->type >= SHORT_TYPES_END) {
        encode_u8(&e, (uint8_t)r->type);
    }
    if (r->kind == HISTORY_PAGE) {
        encode_u32(&e, r->page);
    } else {
        encode_u64(&e, r->version);
    }
    if (is_long) {
        encode_u32(&e, (uint32_t)r->key.size);
    } else if (history_has_key(r->kind)) {
        encode_u8(&e, (uint8_t)r->key.size);
    } else if (r->kind != HISTORY_PAGE) {
        encode_u16(&e, r->slots.first);
        encode_u16(&e, r->slots.end);
    }
    if (r->has_value) {
        encode_u16(&e, (uint16_t)r->value.size);
    } else if (r->has_pages || r->kind == HISTORY_PAGE) {
        encode_u64(&e, r->extent.origin);
        encode_u64(&e, r->extent.serial);
    } else if (r->kind == HISTORY_SPLIT) {
        encode_u16(&e, r->child);
        encode_u64(&e, r->birth.offset);
        encode_u64(&e, r->birth.checksum);
    }
    return HISTORY_HEADER_BYTES_MAX - e.room;
}

void history_record_append(struct buf *out, const struct history_record *r)
{
    uint8_t header[HISTORY_HEADER_BYTES_MAX];
    buf_append(out, header, history_header_encode(r, header));
    buf_append_bytes(out, r->key);
    buf_append_bytes(out, r->value);
}

static bool is_consistent(const struct history_record *r)
{
    bool is_put = r->kind == HISTORY_SET || r->kind == HISTORY_REWRITTEN;
    bool is_plain = r->kind == HISTORY_SET && object_has_readable_value(r->type) && !r->has_pages;
    return r->kind >= HISTORY_SET && r->kind <= HISTORY_SPLIT && database_has_rows(r->database) &&
           r->type < OBJECT_TYPE_END && (r->type != 0) == history_has_key(r->kind) &&
           (is_plain || !r->has_value) && (is_put || !r->has_pages) &&
           (r->has_pages || !r->is_new_extent);
}

/* The key and the value get their sizes, but no bytes yet. */
static void decode_header(struct decoder *d, struct history_record *r)
{
    unsigned first = decode_u8(d);
    unsigned second = decode_u8(d);
    *r = (struct history_record){
        .kind = (enum history_kind)(first & KIND_MASK),
        .type = (enum object_type)(second >> TYPE_SHIFT),
        .database = (uint8_t)(second & ((1u << TYPE_SHIFT) - 1)),
        .has_value = (first & HAS_VALUE) != 0,
        .has_pages = (first & HAS_PAGES) != 0,
        .is_new_extent = (first & IS_NEW_EXTENT) != 0,
    };
    bool is_long = (first & HAS_LONG_KEY) != 0;
    if (r->type == 0 && history_has_key(r->kind)) {
        r->type = (enum object_type)decode_u8(d);
        decoder_require(d, r->type >= SHORT_TYPES_END);
    }
    if (r->kind == HISTORY_PAGE) {
        r->page = decode_u32(d);
    } else {
        r->version = decode_u64(d);
    }
    if (history_has_key(r->kind)) {
        r->key.size = is_long ? decode_u32(d) : decode_u8(d);
    } else if (r->kind != HISTORY_PAGE) {
        r->slots.first = decode_u16(d);
        r->slots.end = decode_u16(d);
        decoder_require(d, r->slots.first < r->slots.end && r->slots.end <= SLOT_COUNT);
    }
    if (r->has_value) {
        r->value.size = decode_u16(d);
    } else if (r->has_pages || r->kind == HISTORY_PAGE) {
        r->extent.origin = decode_u64(d);
        r->extent.serial = decode_u64(d);
    } else if (r->kind == HISTORY_SPLIT) {
        r->child = decode_u16(d);
        r->birth = history_point_decode(d);
        decoder_require(d, r->child > 1 && r->child <= LIMIT_GROUPS);
    }
    decoder_require(d, is_consistent(r) && is_long == (r->key.size > UINT8_MAX));
    decoder_require(d,
                    r->key.size <= LIMIT_KEY_BYTES && r->value.size <= LIMIT_HISTORY_VALUE_BYTES);
}

void history_record_decode(struct decoder *d, struct history_record *out)
{
    decode_header(d, out);
    out->key = decode_bytes(d, out->key.size);
    out->value = decode_bytes(d, out->value.size);
}

/* ---- the state ------------------------------------------------------------------------------- */

static struct history_point point_after(struct history_point point, struct bytes bytes)
{
    if (bytes.size > 0) {
        point.offset += bytes.size;
        point.checksum = crc64_jones(point.checksum, bytes.data, bytes.size);
    }
    return point;
}

/*
 * A client could continue a bare CRC into a value of its own that looks like a record, or work out
 * from two of them what lies between.
 */
static struct history_point seal(const struct history *h, struct history_point point)
{
    const uint64_t key[2] = {h->secret, ~h->secret};
    const uint64_t words[] = {point.offset, point.checksum};
    return (struct history_point){point.offset, siphash(key, words, COUNT_OF(words))};
}

struct history_point history_end(const struct history *h)
{
    struct bytes tail = history_tail(h);
    struct history_point before = {h->end - tail.size, h->checksum};
    return h->is_on ? seal(h, point_after(before, tail)) : (struct history_point){0};
}

void history_append(struct buf *out, const struct history *h)
{
    buf_append_u8(out, h->is_on);
    buf_append_u64(out, h->end);
    if (!h->is_on) {
        return;
    }
    buf_append_u64(out, h->start);
    buf_append_u64(out, h->start_ms);
    buf_append_u64(out, h->checksum);
    buf_append_u64(out, h->secret);
    buf_append_u8(out, (uint8_t)h->milestone_count);
    for (uint32_t i = 0; i < h->milestone_count; i++) {
        buf_append_u64(out, h->milestones[i].offset);
        buf_append_u64(out, h->milestones[i].time_ms);
    }
    buf_append_bytes(out, history_tail(h));
}

void history_decode(struct decoder *d, struct history *out)
{
    *out = (struct history){.is_on = decode_bool(d)};
    out->start = out->end = decode_u64(d);
    decoder_require(d, out->end <= INT64_MAX && (out->is_on || history_tail(out).size == 0));
    if (!out->is_on) {
        return;
    }
    out->start = decode_u64(d);
    out->start_ms = decode_u64(d);
    out->checksum = decode_u64(d);
    out->secret = decode_u64(d);
    uint32_t count = decode_u8(d);
    decoder_require(d, count <= HISTORY_MILESTONES_MAX && out->start > 0);
    uint64_t last = out->start;
    while (out->milestone_count < count && !d->has_failed) {
        struct history_milestone *m = &out->milestones[out->milestone_count++];
        m->offset = decode_u64(d);
        m->time_ms = decode_u64(d);
        decoder_require(d, m->offset > last);
        last = m->offset;
    }
    decoder_require(d, last <= out->end);
    decode_into(d, out->tail, history_tail(out).size);
}

/* ---- reading --------------------------------------------------------------------------------- */

uint64_t history_cursor_offset(const struct history_cursor *c)
{
    return c->point.offset + (c->taken - c->summed);
}

struct history_point history_cursor_point(struct history_cursor *c)
{
    if (c->taken > c->summed) {
        c->point =
            point_after(c->point, bytes_of(c->window.data + c->summed, c->taken - c->summed));
        c->summed = c->taken;
    }
    return seal(c->history, c->point);
}

/* Gets the bytes of the row that has the offset, or of the tail, and the point before them. */
static enum status get_bytes(struct history_cursor *c,
                             uint64_t offset,
                             struct history_point *out_before,
                             struct bytes *out_bytes)
{
    uint64_t number = history_row_of(offset);
    *out_before = (struct history_point){number * HISTORY_ROW_BYTES, c->history->checksum};
    *out_bytes = history_tail(c->history);
    if (number == history_row_of(c->history->end)) {
        return STATUS_OK;
    }
    struct bytes row;
    enum status status = c->get_row(c->owner, number, &row);
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
    }
    struct decoder d = decoder_of(row);
    out_before->checksum = decode_u64(&d);
    *out_bytes = decode_bytes(&d, HISTORY_ROW_BYTES);
    return decoder_is_done(&d) ? STATUS_OK : STATUS_CORRUPT;
}

/* Replaces what the cursor has passed with further bytes. */
static void slide(struct history_cursor *c, struct bytes bytes)
{
    (void)history_cursor_point(c);
    if (c->taken > 0) {
        c->window.size -= c->taken;
        memmove(c->window.data, c->window.data + c->taken, c->window.size);
        c->taken = c->summed = 0;
    }
    buf_append_bytes(&c->window, bytes);
    c->loaded = point_after(c->loaded, bytes);
}

enum status history_cursor_open(struct history_cursor *c, struct history_point from)
{
    const struct history *h = c->history;
    struct history_point before;
    struct bytes bytes;
    buf_init(&c->window, HISTORY_RECORD_BYTES_MAX + HISTORY_ROW_BYTES);
    if (!h->is_on || from.offset < h->start || from.offset > h->end) {
        return STATUS_NOT_FOUND;
    }
    enum status status = get_bytes(c, from.offset, &before, &bytes);
    if (status != STATUS_OK) {
        return status;
    }
    size_t passed = (size_t)(from.offset - before.offset);
    c->point = c->loaded = point_after(before, bytes_of(bytes.data, passed));
    if (!history_point_equal(seal(h, c->point), from)) {
        return STATUS_NOT_FOUND;
    }
    slide(c, bytes_from(bytes, passed));
    return STATUS_OK;
}

/* Loads rows until so many bytes lie ahead of the cursor, or all that there are. */
static enum status load(struct history_cursor *c, size_t size, struct decoder *out_ahead)
{
    while (c->window.size - c->taken < size && c->loaded.offset < c->history->end) {
        struct history_point before;
        struct bytes bytes;
        enum status status = get_bytes(c, c->loaded.offset, &before, &bytes);
        if (status != STATUS_OK) {
            return status;
        }
        if (!history_point_equal(before, c->loaded)) {
            return STATUS_CORRUPT;
        }
        slide(c, bytes);
    }
    *out_ahead = decoder_of(bytes_from(buf_bytes(&c->window), c->taken));
    return STATUS_OK;
}

enum status history_cursor_next(struct history_cursor *c, struct history_record *out)
{
    struct decoder d;
    if (history_cursor_offset(c) == c->history->end) {
        return STATUS_NOT_FOUND;
    }
    enum status status = load(c, HISTORY_HEADER_BYTES_MAX, &d);
    if (status != STATUS_OK) {
        return status;
    }
    decode_header(&d, out);
    size_t header_bytes = c->window.size - c->taken - d.rest.size;
    size_t size = header_bytes + out->key.size + out->value.size;
    status = d.has_failed ? STATUS_MALFORMED : load(c, size, &d);
    if (status != STATUS_OK || d.rest.size < size) {
        return status != STATUS_OK ? status : STATUS_MALFORMED;
    }
    (void)decode_bytes(&d, header_bytes);
    out->key = decode_bytes(&d, out->key.size);
    out->value = decode_bytes(&d, out->value.size);
    c->taken += size;
    return STATUS_OK;
}

void history_cursor_deinit(struct history_cursor *c)
{
    buf_deinit(&c->window);
}
