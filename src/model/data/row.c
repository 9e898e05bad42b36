#include "model/data/row.h"

#define XXH_INLINE_ALL
#include <assert.h>

#include <xxhash.h>

#include "base/assert.h"
#include "base/codec.h"

#define OBJECT_ENCODING_RAW 0u
#define OBJECT_ENCODING_PAGED 1u /* An extent precedes the value. */
/* With this bit, the expiries of fields come right before the value. */
#define OBJECT_ENCODING_FIELDS 2u
#define OBJECT_ENCODING_QUIET 4u /* A stream or sorted set has quiet_since there. */

/* 0x00 ends the key, so a zero inside it is written as 0x00 0xff and still sorts as a zero. */
#define ESCAPE 0x00u
#define ESCAPED_ZERO 0xffu

#define CLIENT_SESSION_KEY_BYTES 19u
#define TXN_KEY_BYTES (ROW_GENERATION_BYTES + 1u + 16u)
#define DELETIONS_KEY_BYTES (ROW_GENERATION_BYTES + 1u + 4u)
#define LEASE_KEY_BYTES (ROW_GENERATION_BYTES + 1u + 8u)
#define PLACE_BYTES 6u /* slot, hash */
#define EXPIRY_BYTES 8u
/* Index rows of BAND_NONE have their expiry in place of the band, and no expiry has this bit. */
#define BAND_FLAG 0x80u

static_assert(ROW_KEY_SPACE_BYTES + PLACE_BYTES == ROW_KEY_PREFIX_BYTES, "of an object");
static_assert(ROW_KEY_PREFIX_BYTES + 1 + EXPIRY_BYTES == ROW_KEY_EXPIRY_PREFIX_BYTES,
              "of the index");

uint32_t row_key_hash(struct bytes key)
{
    return (uint32_t)(XXH3_64bits(key.data, key.size) >> 32);
}

uint64_t place_of_key(struct bytes key)
{
    return (uint64_t)slot_of_key(key) << 32 | row_key_hash(key);
}

uint64_t row_key_place(struct bytes row_key)
{
    const uint8_t *p = row_key.data + ROW_KEY_SPACE_BYTES;
    return (uint64_t)get_u16_be(p) << 32 | get_u32_be(p + 2);
}

static void put_generation(uint8_t *p, uint16_t group, uint32_t generation)
{
    put_u16_be(p, group);
    put_u32_be(p + 2, generation);
}

static inline void put_space(uint8_t *p, const struct keyspace *space, enum row_kind kind)
{
    if (kind == ROW_KIND_CHORE && space->borrower != 0) {
        put_generation(p, space->borrower, GENERATION_BIRTH);
    } else {
        put_generation(p, space->group, space->generation);
    }
    p[6] = (uint8_t)kind;
    p[7] = space->database;
    put_u32_be(p + 8, space->epoch);
}

void row_key_append_space(struct buf *out, const struct keyspace *space, enum row_kind kind)
{
    put_space(encoder_append(out, ROW_KEY_SPACE_BYTES).at, space, kind);
}

void row_key_range(const struct keyspace *space,
                   enum row_kind kind,
                   struct buf *out_from,
                   struct buf *out_to)
{
    struct slot_range bounds = space->bounds;
    struct keyspace last = *space;
    bool is_whole = bounds.end == 0 || kind == ROW_KIND_CHORE;
    ensure(last.epoch < UINT32_MAX);
    last.epoch += is_whole ? 1 : 0;
    buf_clear(out_from, SIZE_MAX);
    buf_clear(out_to, SIZE_MAX);
    row_key_append_space(out_from, space, kind);
    row_key_append_space(out_to, &last, kind);
    if (is_whole) {
        return;
    }
    uint8_t from[2];
    uint8_t to[2];
    put_u16_be(from, bounds.first);
    put_u16_be(to, bounds.end);
    if (kind == ROW_KIND_EXPIRY) {
        from[0] = (uint8_t)(BAND_FLAG + bounds.first / BAND_SLOTS);
        to[0] = (uint8_t)(BAND_FLAG + (bounds.end + BAND_SLOTS - 1) / BAND_SLOTS);
        from[1] = to[1] = 0;
    }
    buf_append(out_from, from, sizeof from);
    buf_append(out_to, to, sizeof to);
}

bool row_key_is_beyond(const struct keyspace *space, struct bytes row_key)
{
    return space->bounds.end != 0 && row_key.size >= ROW_KEY_PREFIX_BYTES &&
           place_slot(row_key_place(row_key)) >= space->bounds.end;
}

static void put_place(uint8_t *p, uint16_t slot, uint32_t hash)
{
    put_u16_be(p, slot);
    put_u32_be(p + 2, hash);
}

void row_key_append_prefix(struct buf *out,
                           const struct keyspace *space,
                           uint16_t slot,
                           uint32_t hash)
{
    row_key_append_space(out, space, ROW_KIND_OBJECT);
    put_place(encoder_append(out, PLACE_BYTES).at, slot, hash);
}

/* Appends `front` bytes, which it returns for the caller to fill, and then the key. */
static inline uint8_t *append_escaped(struct buf *out, size_t front, struct bytes key)
{
    bool has_zero = key.size > 0 && memchr(key.data, ESCAPE, key.size) != NULL;
    uint8_t *start = buf_reserve(out, front + (has_zero ? 2 * key.size : key.size) + 2);
    uint8_t *p = start + front;
    if (has_zero) {
        for (size_t i = 0; i < key.size; i++) {
            *p++ = key.data[i];
            if (key.data[i] == ESCAPE) {
                *p++ = ESCAPED_ZERO;
            }
        }
    } else {
        p += bytes_copy(p, key).size;
    }
    *p++ = ESCAPE;
    *p++ = 0x00;
    buf_extend(out, (size_t)(p - start));
    return start;
}

void row_key_append(struct buf *out, const struct keyspace *space, struct bytes key)
{
    uint8_t *p = append_escaped(out, ROW_KEY_PREFIX_BYTES, key);
    put_space(p, space, ROW_KIND_OBJECT);
    put_place(p + ROW_KEY_SPACE_BYTES, slot_of_key(key), row_key_hash(key));
}

static struct keyspace space_of(const uint8_t *row_key)
{
    return (struct keyspace){
        .group = get_u16_be(row_key),
        .generation = get_u32_be(row_key + 2),
        .database = row_key[7],
        .epoch = get_u32_be(row_key + 8),
    };
}

/* Unescapes the client's key, which starts at offset `at` of row_key. */
static enum status take_escaped(struct bytes row_key, size_t at, struct buf *out_key)
{
    const uint8_t *p = row_key.data;
    size_t end = row_key.size - 2;
    if (p[end] != ESCAPE || p[end + 1] != 0x00) {
        return STATUS_MALFORMED;
    }
    for (size_t i = at; i < end; i++) {
        buf_append(out_key, p + i, 1);
        if (p[i] == ESCAPE && p[++i] != ESCAPED_ZERO) {
            return STATUS_MALFORMED;
        }
    }
    return STATUS_OK;
}

enum status row_key_decode(struct bytes row_key, struct keyspace *out_space, struct buf *out_key)
{
    if (row_key.size < ROW_KEY_PREFIX_BYTES + 2 || row_key.data[6] != ROW_KIND_OBJECT) {
        return STATUS_MALFORMED;
    }
    enum status s = take_escaped(row_key, ROW_KEY_PREFIX_BYTES, out_key);
    if (s == STATUS_OK) {
        *out_space = space_of(row_key.data);
    }
    return s;
}

bool row_key_is_looked_up(struct bytes row_key)
{
    uint8_t kind = row_key.size > ROW_GENERATION_BYTES ? row_key.data[ROW_GENERATION_BYTES] : 0;
    return kind == ROW_KIND_OBJECT || kind == ROW_KIND_PAGE || kind == ROW_KIND_CHORE;
}

bool row_key_is_page(struct bytes row_key)
{
    return row_key.size > ROW_GENERATION_BYTES &&
           row_key.data[ROW_GENERATION_BYTES] == ROW_KIND_PAGE;
}

void row_key_append_page(struct buf *out,
                         const struct keyspace *space,
                         const struct page_name *name)
{
    row_key_append_space(out, space, ROW_KIND_PAGE);
    page_name_append(out, name);
}

void row_key_append_chore(struct buf *out, const struct keyspace *space, uint64_t number)
{
    row_key_append_space(out, space, ROW_KIND_CHORE);
    put_u64_be(encoder_append(out, sizeof number).at, number);
}

void row_key_append_history(struct buf *out, const struct keyspace *space, uint64_t number)
{
    struct keyspace own = {
        .group = space->borrower != 0 ? space->borrower : space->group,
        .generation = space->borrower != 0 ? GENERATION_BIRTH : space->generation,
    };
    row_key_append_space(out, &own, ROW_KIND_HISTORY);
    put_u64_be(encoder_append(out, sizeof number).at, number);
}

/* ---- the expiry index ------------------------------------------------------------------------ */

size_t row_key_band_bytes(unsigned band)
{
    return ROW_KEY_SPACE_BYTES + (band != BAND_NONE ? 1 : 0);
}

unsigned row_key_band(struct bytes row_key)
{
    uint8_t byte = row_key.data[ROW_KEY_SPACE_BYTES];
    return byte >= BAND_FLAG ? byte - BAND_FLAG : BAND_NONE;
}

void row_key_append_expiry_from(struct buf *out,
                                const struct keyspace *space,
                                unsigned band,
                                struct expiry_point point)
{
    row_key_append_space(out, space, ROW_KIND_EXPIRY);
    if (band != BAND_NONE) {
        buf_append_u8(out, (uint8_t)(BAND_FLAG + band));
    }
    put_u64_be(encoder_append(out, EXPIRY_BYTES).at, point.ms);
    put_place(encoder_append(out, PLACE_BYTES).at, place_slot(point.place), (uint32_t)point.place);
}

void row_key_append_expiry(struct buf *out,
                           const struct keyspace *space,
                           unsigned band,
                           uint64_t expires_ms,
                           struct bytes key)
{
    struct expiry_point point = {.ms = expires_ms, .place = place_of_key(key)};
    row_key_append_expiry_from(out, space, band, point);
    (void)append_escaped(out, 0, key);
}

enum status row_key_decode_expiry(struct bytes row_key,
                                  struct keyspace *out_space,
                                  uint64_t *out_expires_ms,
                                  struct buf *out_key)
{
    if (row_key.size <= ROW_KEY_SPACE_BYTES || row_key.data[6] != ROW_KIND_EXPIRY ||
        row_key.data[ROW_KEY_SPACE_BYTES] >= BAND_FLAG + BAND_COUNT) {
        return STATUS_MALFORMED;
    }
    size_t at = row_key_band_bytes(row_key_band(row_key));
    if (row_key.size < at + EXPIRY_BYTES + PLACE_BYTES + 2) {
        return STATUS_MALFORMED;
    }
    enum status s = take_escaped(row_key, at + EXPIRY_BYTES + PLACE_BYTES, out_key);
    if (s == STATUS_OK) {
        *out_space = space_of(row_key.data);
        *out_expires_ms = get_u64_be(row_key.data + at);
    }
    return s;
}

/* ---- head rows ------------------------------------------------------------------------------- */

void row_key_append_generation(struct buf *out, uint16_t group, uint32_t generation)
{
    put_generation(encoder_append(out, ROW_GENERATION_BYTES).at, group, generation);
}

static void append_kind(struct buf *out, uint16_t group, uint32_t generation, uint8_t kind)
{
    row_key_append_generation(out, group, generation);
    buf_append(out, &kind, 1);
}

void row_key_append_group(struct buf *out, uint16_t group, uint32_t generation)
{
    append_kind(out, group, generation, ROW_KIND_GROUP);
}

void row_key_append_head_end(struct buf *out, uint16_t group, uint32_t generation)
{
    static_assert(ROW_KIND_CLIENT_SESSION < ROW_KIND_GROUP,
                  "the row of the group is the last head row");
    append_kind(out, group, generation, ROW_KIND_GROUP + 1);
}

void row_key_append_client_sessions(struct buf *out,
                                    uint16_t group,
                                    uint32_t generation,
                                    uint32_t node,
                                    uint64_t sequence)
{
    append_kind(out, group, generation, ROW_KIND_CLIENT_SESSION);
    uint8_t *p = encoder_append(out, 12).at;
    put_u32_be(p, node);
    put_u64_be(p + 4, sequence);
}

enum status row_key_decode_client_sessions(struct bytes row_key,
                                           uint32_t *out_node,
                                           uint64_t *out_sequence)
{
    const uint8_t *p = row_key.data;
    if (row_key.size != CLIENT_SESSION_KEY_BYTES ||
        p[ROW_GENERATION_BYTES] != ROW_KIND_CLIENT_SESSION) {
        return STATUS_MALFORMED;
    }
    *out_node = get_u32_be(p + 7);
    *out_sequence = get_u64_be(p + 11);
    return STATUS_OK;
}

void row_key_append_txn(struct buf *out,
                        uint16_t group,
                        uint32_t generation,
                        uint32_t node,
                        uint32_t start_number,
                        uint64_t sequence)
{
    static_assert(ROW_KIND_CLIENT_SESSION < ROW_KIND_TXN && ROW_KIND_TXN < ROW_KIND_GROUP,
                  "a head row");
    append_kind(out, group, generation, ROW_KIND_TXN);
    uint8_t *p = encoder_append(out, 16).at;
    put_u32_be(p, node);
    put_u32_be(p + 4, start_number);
    put_u64_be(p + 8, sequence);
}

enum status row_key_decode_txn(struct bytes row_key,
                               uint32_t *out_node,
                               uint32_t *out_start_number,
                               uint64_t *out_sequence)
{
    const uint8_t *p = row_key.data;
    if (row_key.size != TXN_KEY_BYTES || p[ROW_GENERATION_BYTES] != ROW_KIND_TXN) {
        return STATUS_MALFORMED;
    }
    *out_node = get_u32_be(p + 7);
    *out_start_number = get_u32_be(p + 11);
    *out_sequence = get_u64_be(p + 15);
    return STATUS_OK;
}

void row_key_append_deletions(struct buf *out, uint16_t group, uint32_t generation, uint32_t block)
{
    static_assert(ROW_KIND_TXN < ROW_KIND_DELETIONS && ROW_KIND_DELETIONS < ROW_KIND_GROUP,
                  "a head row");
    append_kind(out, group, generation, ROW_KIND_DELETIONS);
    put_u32_be(encoder_append(out, 4).at, block);
}

enum status row_key_decode_deletions(struct bytes row_key, uint32_t *out_block)
{
    if (row_key.size != DELETIONS_KEY_BYTES ||
        row_key.data[ROW_GENERATION_BYTES] != ROW_KIND_DELETIONS) {
        return STATUS_MALFORMED;
    }
    *out_block = get_u32_be(row_key.data + 7);
    return STATUS_OK;
}

void row_key_append_lease(struct buf *out, uint16_t group, uint32_t generation, uint64_t number)
{
    static_assert(ROW_KIND_LEASE < ROW_KIND_GROUP, "a head row");
    append_kind(out, group, generation, ROW_KIND_LEASE);
    put_u64_be(encoder_append(out, sizeof number).at, number);
}

enum status row_key_decode_lease(struct bytes row_key, uint64_t *out_number)
{
    if (row_key.size != LEASE_KEY_BYTES || row_key.data[ROW_GENERATION_BYTES] != ROW_KIND_LEASE) {
        return STATUS_MALFORMED;
    }
    *out_number = get_u64_be(row_key.data + ROW_GENERATION_BYTES + 1);
    return STATUS_OK;
}

/* ---- objects --------------------------------------------------------------------------------- */

/* Values below this size are copied rather than shared. */
#define OBJECT_SHARED_BYTES_MIN (256u * KIB)

enum object_field {
    OBJECT_TYPE = 0, /* never 0 */
    OBJECT_ENCODING = 1,
    OBJECT_ITEM_BYTES = 2, /* six bytes */
    OBJECT_VERSION = 8,
    OBJECT_CREATED_VERSION = 16,
    OBJECT_EXPIRY = 24,
};

static void encode_header(const struct object *o, uint8_t *out_bytes)
{
    ensure(o->version > 0 && o->created_version > 0 && o->created_version <= o->version);
    put_u64_le(out_bytes, object_has_pages(o) ? o->item_bytes << 8 * OBJECT_ITEM_BYTES : 0);
    out_bytes[OBJECT_TYPE] = (uint8_t)o->type;
    out_bytes[OBJECT_ENCODING] = object_has_pages(o) ? OBJECT_ENCODING_PAGED : OBJECT_ENCODING_RAW;
    if (o->fields.count > 0) {
        out_bytes[OBJECT_ENCODING] |= OBJECT_ENCODING_FIELDS;
    }
    if (o->quiet_since > 0) {
        ensure(object_may_be_quiet(o->type) && o->quiet_since < o->version);
        out_bytes[OBJECT_ENCODING] |= OBJECT_ENCODING_QUIET;
    }
    put_u64_le(out_bytes + OBJECT_VERSION, o->version);
    put_u64_le(out_bytes + OBJECT_CREATED_VERSION, o->created_version);
    put_u64_le(out_bytes + OBJECT_EXPIRY, o->expires_ms);
}

static void encode_fields(const struct field_expiries *f, uint8_t *out_bytes)
{
    struct encoder e = encoder_of(out_bytes, OBJECT_FIELDS_BYTES);
    encode_u64(&e, f->count);
    encode_u64(&e, f->first_ms);
    encode_u64(&e, f->last_ms);
    encode_u64(&e, f->horizon_ms);
}

/* Takes the expiries of fields from the front of the value. */
static bool take_fields(struct object *o)
{
    struct decoder d = decoder_of(o->value);
    o->fields.count = decode_u64(&d);
    o->fields.first_ms = decode_u64(&d);
    o->fields.last_ms = decode_u64(&d);
    o->fields.horizon_ms = decode_u64(&d);
    o->value = d.rest;
    return !d.has_failed && o->fields.count > 0 && o->fields.first_ms > 0;
}

static bool take_quiet_since(struct object *o)
{
    struct decoder d = decoder_of(o->value);
    o->quiet_since = decode_u64(&d);
    o->value = d.rest;
    return o->quiet_since > 0 && o->quiet_since < o->version;
}

void object_encode(const struct object *o, uint8_t *out_bytes)
{
    encode_header(o, out_bytes);
    if (object_has_pages(o)) {
        extent_encode(&o->extent, out_bytes + OBJECT_HEADER_BYTES);
    }
    if (o->fields.count > 0) {
        encode_fields(&o->fields, out_bytes + object_size(o) - o->value.size - OBJECT_FIELDS_BYTES);
    }
    if (o->quiet_since > 0) {
        put_u64_le(out_bytes + object_size(o) - o->value.size - OBJECT_QUIET_BYTES, o->quiet_since);
    }
    bytes_copy(out_bytes + object_size(o) - o->value.size, o->value);
}

enum status object_decode(struct bytes bytes, struct object *out_object)
{
    if (bytes.size < OBJECT_HEADER_BYTES || bytes.data[OBJECT_TYPE] == 0) {
        return STATUS_CORRUPT;
    }
    uint64_t item_bytes = get_u64_le(bytes.data) >> 8 * OBJECT_ITEM_BYTES;
    unsigned bits = bytes.data[OBJECT_ENCODING];
    unsigned encoding = bits & ~(OBJECT_ENCODING_FIELDS | OBJECT_ENCODING_QUIET);
    bool has_fields = (bits & OBJECT_ENCODING_FIELDS) != 0;
    bool is_quiet = (bits & OBJECT_ENCODING_QUIET) != 0;
    if (bytes.data[OBJECT_TYPE] >= OBJECT_TYPE_END || encoding > OBJECT_ENCODING_PAGED ||
        (has_fields && bytes.data[OBJECT_TYPE] != OBJECT_TYPE_HASH) ||
        (is_quiet && !object_may_be_quiet(bytes.data[OBJECT_TYPE])) ||
        (encoding == OBJECT_ENCODING_RAW && item_bytes > 0)) {
        return STATUS_UNSUPPORTED; /* a newer build's type, encoding or reserved bytes */
    }
    struct object *o = out_object;
    o->type = (enum object_type)bytes.data[OBJECT_TYPE];
    o->version = get_u64_le(bytes.data + OBJECT_VERSION);
    o->created_version = get_u64_le(bytes.data + OBJECT_CREATED_VERSION);
    o->expires_ms = get_u64_le(bytes.data + OBJECT_EXPIRY);
    o->extent = (struct extent){0};
    o->item_bytes = item_bytes;
    o->value = bytes_from(bytes, OBJECT_HEADER_BYTES);
    o->fields = (struct field_expiries){0};
    o->quiet_since = 0;
    if (encoding == OBJECT_ENCODING_PAGED) {
        if (extent_decode(o->value, &o->extent) != STATUS_OK) {
            return STATUS_CORRUPT;
        }
        o->value = bytes_of(o->value.data + EXTENT_BYTES, o->value.size - EXTENT_BYTES);
    }
    if (is_quiet) {
        return take_quiet_since(o) ? STATUS_OK : STATUS_CORRUPT;
    }
    return !has_fields || take_fields(o) ? STATUS_OK : STATUS_CORRUPT;
}

/* Sharing pins the whole allocation, so the value must fill at least half of it. */
static bool may_share(const struct object *o, const struct shared *memory)
{
    return object_is_plain(o) && o->value.size >= OBJECT_SHARED_BYTES_MIN &&
           shared_holds(memory, o->value) && o->value.size >= memory->buf.capacity / 2;
}

struct blob *object_row(const struct object *o, struct shared *memory)
{
    if (!may_share(o, memory)) {
        struct blob *row = blob_create(object_size(o));
        object_encode(o, row->data);
        return row;
    }
    reached("data: row shares the memory of its entry");
    uint8_t *head = NULL;
    struct blob *row = blob_create_joined(OBJECT_HEADER_BYTES, o->value, memory, &head);
    encode_header(o, head);
    return row;
}

enum status object_of_row(const struct blob *row, struct object *out_object)
{
    enum status s = object_decode(blob_head(row), out_object);
    if (s == STATUS_OK && row->is_joined) {
        out_object->value = blob_rest(row);
    }
    return s;
}
