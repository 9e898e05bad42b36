#include "command/rdb/reader.h"

#include <math.h>

#include "base/assert.h"
#include "base/codec.h"
#include "command/types/number.h"
#include "model/keyspace/hash.h"

/* In RDB_TYPE_ZSET, these stand in the place of the size of a score's text. */
#define SCORE_NAN 253u
#define SCORE_INFINITY 254u
#define SCORE_MINUS_INFINITY 255u

#define NODE_PLAIN 1u
#define NODE_PACKED 2u

enum shape {
    SHAPE_NONE,
    SHAPE_PLAIN,       /* a count and that many elements */
    SHAPE_TEXT_SCORES, /* the same, with scores as texts */
    SHAPE_PACKED,      /* one packed string */
    SHAPE_NODES,       /* a count and that many packed strings */
    SHAPE_MIXED_NODES, /* the same, but each follows NODE_PLAIN or NODE_PACKED */
};

struct rdb_layout {
    enum object_type type;
    enum shape shape;
    enum rdb_packing packing;
};

static const struct rdb_layout layouts[] = {
    [RDB_TYPE_LIST] = {OBJECT_TYPE_LIST, SHAPE_PLAIN, RDB_SINGLE},
    [RDB_TYPE_LIST_ZIPLIST] = {OBJECT_TYPE_LIST, SHAPE_PACKED, RDB_ZIPLIST},
    [RDB_TYPE_QUICKLIST] = {OBJECT_TYPE_LIST, SHAPE_NODES, RDB_ZIPLIST},
    [RDB_TYPE_QUICKLIST_2] = {OBJECT_TYPE_LIST, SHAPE_MIXED_NODES, RDB_LISTPACK},
    [RDB_TYPE_HASH] = {OBJECT_TYPE_HASH, SHAPE_PLAIN, RDB_SINGLE},
    [RDB_TYPE_HASH_ZIPMAP] = {OBJECT_TYPE_HASH, SHAPE_PACKED, RDB_ZIPMAP},
    [RDB_TYPE_HASH_ZIPLIST] = {OBJECT_TYPE_HASH, SHAPE_PACKED, RDB_ZIPLIST},
    [RDB_TYPE_HASH_LISTPACK] = {OBJECT_TYPE_HASH, SHAPE_PACKED, RDB_LISTPACK},
    [RDB_TYPE_EXPIRING_HASH] = {OBJECT_TYPE_HASH, SHAPE_PLAIN, RDB_SINGLE},
    [RDB_TYPE_EXPIRING_LISTPACK] = {OBJECT_TYPE_HASH, SHAPE_PACKED, RDB_LISTPACK},
    [RDB_TYPE_EXPIRING_HASH_2] = {OBJECT_TYPE_HASH, SHAPE_PLAIN, RDB_SINGLE},
    [RDB_TYPE_EXPIRING_LISTPACK_2] = {OBJECT_TYPE_HASH, SHAPE_PACKED, RDB_LISTPACK},
    [RDB_TYPE_SET] = {OBJECT_TYPE_SET, SHAPE_PLAIN, RDB_SINGLE},
    [RDB_TYPE_SET_INTSET] = {OBJECT_TYPE_SET, SHAPE_PACKED, RDB_INTSET},
    [RDB_TYPE_SET_LISTPACK] = {OBJECT_TYPE_SET, SHAPE_PACKED, RDB_LISTPACK},
    [RDB_TYPE_ZSET] = {OBJECT_TYPE_ZSET, SHAPE_TEXT_SCORES, RDB_SINGLE},
    [RDB_TYPE_ZSET_2] = {OBJECT_TYPE_ZSET, SHAPE_PLAIN, RDB_SINGLE},
    [RDB_TYPE_ZSET_ZIPLIST] = {OBJECT_TYPE_ZSET, SHAPE_PACKED, RDB_ZIPLIST},
    [RDB_TYPE_ZSET_LISTPACK] = {OBJECT_TYPE_ZSET, SHAPE_PACKED, RDB_LISTPACK},
};

/* ---- input ----------------------------------------------------------------------------------- */

struct rdb_value rdb_value_of(struct bytes payload)
{
    ensure(payload.size > RDB_FOOTER_BYTES);
    return (struct rdb_value){.bytes =
                                  bytes_of(payload.data + 1, payload.size - 1 - RDB_FOOTER_BYTES),
                              .version = rdb_version_of(payload),
                              .type = payload.data[0]};
}

struct rdb_input rdb_input_of(struct view *view, const struct rdb_value *value)
{
    return (struct rdb_input){.view = view,
                              .left = decoder_of(value->bytes),
                              .is_of_file = value->is_of_file};
}

bool rdb_input_judge(struct rdb_input *in, enum rdb_verdict verdict)
{
    if (verdict == RDB_TOO_LARGE && in->is_of_file) {
        in->is_too_large = true;
    } else if (in->verdict == RDB_GOOD) {
        in->verdict = verdict;
    }
    return in->verdict == RDB_GOOD;
}

enum rdb_verdict rdb_input_contents(struct rdb_input *in, enum rdb_verdict verdict)
{
    if (verdict != RDB_BAD_FORMAT || !in->is_of_file) {
        return verdict;
    }
    in->is_flawed = true;
    return RDB_GOOD;
}

enum rdb_verdict rdb_input_string(struct rdb_input *in,
                                  struct buf *scratch,
                                  struct bytes *out_string)
{
    enum rdb_verdict verdict = rdb_take_string(in->view, &in->left, scratch, out_string);
    if (verdict != RDB_GOOD) {
        *out_string = (struct bytes){0};
        return verdict;
    }
    in->unpacked_bytes += out_string->size;
    return in->is_of_file || in->unpacked_bytes <= LIMIT_WORKTABLE_BYTES ? RDB_GOOD : RDB_TOO_MUCH;
}

/* ---- types ----------------------------------------------------------------------------------- */

static enum rdb_verdict name_other_type(unsigned type, unsigned version)
{
    bool is_valkey = version >= RDB_VALKEY_VERSION_FIRST;
    if (type == RDB_TYPE_MODULE || type == RDB_TYPE_MODULE_2) {
        return RDB_MODULE;
    }
    if (type == RDB_TYPE_STREAM || type == RDB_TYPE_STREAM_2 || type == RDB_TYPE_STREAM_3) {
        return RDB_STREAM;
    }
    if (version < RDB_EXPIRING_HASH_VERSION || type < RDB_TYPE_EXPIRING_HASH) {
        return RDB_BAD_FORMAT;
    }
    return !is_valkey && type <= RDB_TYPE_STREAM_5 ? RDB_STREAM : RDB_OTHER_TYPE;
}

static bool has_layout(unsigned type, unsigned version)
{
    if ((type >= RDB_TYPE_EXPIRING_HASH && version < RDB_EXPIRING_HASH_VERSION) ||
        (type > RDB_TYPE_EXPIRING_HASH && version >= RDB_VALKEY_VERSION_FIRST)) {
        return false;
    }
    return type < COUNT_OF(layouts) && layouts[type].shape != SHAPE_NONE;
}

enum rdb_verdict rdb_collection_type(struct bytes payload, enum object_type *out_type)
{
    if (payload.size == RDB_FOOTER_BYTES) {
        return RDB_BAD_FORMAT;
    }
    struct rdb_value value = rdb_value_of(payload);
    return rdb_value_type(&value, out_type);
}

enum rdb_verdict rdb_value_type(const struct rdb_value *value, enum object_type *out_type)
{
    unsigned type = value->type;
    unsigned version = value->version;
    if (type > RDB_TYPE_LAST_OF_VERSION_10 && version <= RDB_VERSION) {
        return RDB_BAD_FORMAT;
    }
    if (!has_layout(type, version)) {
        return name_other_type(type, version);
    }
    *out_type = layouts[type].type;
    return RDB_GOOD;
}

static enum rdb_expiries expiries_of(unsigned type, unsigned version)
{
    if (type < RDB_TYPE_EXPIRING_HASH || type > RDB_TYPE_EXPIRING_LISTPACK_2) {
        return RDB_EXPIRIES_NONE;
    }
    if (version >= RDB_VALKEY_VERSION_FIRST) {
        return RDB_EXPIRIES_BEHIND;
    }
    return layouts[type].shape == SHAPE_PACKED ? RDB_EXPIRIES_PACKED : RDB_EXPIRIES_BEFORE;
}

enum rdb_expiries rdb_expiries_of(struct bytes payload)
{
    return expiries_of(payload.data[0], rdb_version_of(payload));
}

uint8_t rdb_plain_type(enum object_type type)
{
    for (size_t i = 0; i < COUNT_OF(layouts); i++) {
        if (layouts[i].type == type && layouts[i].shape == SHAPE_PLAIN) {
            return (uint8_t)i;
        }
    }
    unreachable("every collection has a plain layout");
}

/* ---- parts of elements ----------------------------------------------------------------------- */

/* This and the following functions return true while the reader has not failed. */
static bool judge(struct rdb_reader *r, enum rdb_verdict verdict)
{
    return rdb_input_judge(&r->in, verdict);
}

/* This also requires that all fields so far were there. */
static bool require(struct rdb_reader *r, bool condition)
{
    return judge(r, condition && !r->in.left.has_failed ? RDB_GOOD : RDB_BAD_FORMAT);
}

/* Works like require, but the value of a file is read on. */
static bool expect(struct rdb_reader *r, bool condition)
{
    return require(r, condition || rdb_input_contents(&r->in, RDB_BAD_FORMAT) == RDB_GOOD);
}

static bool spend(struct rdb_reader *r, uint64_t work)
{
    return judge(r, view_spend(r->in.view, work) ? RDB_GOOD : RDB_STOPPED);
}

static bool is_plain(const struct rdb_reader *r)
{
    return r->layout->shape == SHAPE_PLAIN || r->layout->shape == SHAPE_TEXT_SCORES;
}

static bool take_string(struct rdb_reader *r, struct buf *scratch, struct bytes *out_string)
{
    return spend(r, WORK_ITEM) && judge(r, rdb_input_string(&r->in, scratch, out_string));
}

static bool take_text(struct rdb_reader *r, struct buf *scratch, struct bytes *out_text)
{
    if (is_plain(r)) {
        return take_string(r, scratch, out_text);
    }
    struct rdb_entry entry = rdb_packed_next(&r->packed);
    *out_text = entry.text;
    if (entry.is_integer) {
        buf_clear(scratch, SIZE_MAX);
        rdb_append_decimal(scratch, entry.integer);
        *out_text = buf_bytes(scratch);
    }
    return spend(r, WORK_ITEM);
}

static bool parse_score(struct rdb_reader *r, struct bytes text, double *out_score)
{
    return spend(r, number_parse_work(text)) && expect(r, number_score_parse(text, out_score));
}

static bool take_text_score(struct rdb_reader *r, double *out_score)
{
    unsigned size = decode_u8(&r->in.left);
    if (size == SCORE_INFINITY || size == SCORE_MINUS_INFINITY) {
        *out_score = size == SCORE_INFINITY ? INFINITY : -INFINITY;
        return true;
    }
    struct bytes text = decode_bytes(&r->in.left, size != SCORE_NAN ? size : 0);
    return expect(r, size != SCORE_NAN) && parse_score(r, text, out_score);
}

static bool take_binary_score(struct rdb_reader *r, double *out_score)
{
    uint64_t bits = decode_u64(&r->in.left);
    memcpy(out_score, &bits, sizeof *out_score);
    return expect(r, !isnan(*out_score));
}

static bool take_score(struct rdb_reader *r, double *out_score)
{
    struct bytes text;
    if (r->layout->shape == SHAPE_PLAIN) {
        return take_binary_score(r, out_score);
    }
    if (r->layout->shape == SHAPE_TEXT_SCORES) {
        return take_text_score(r, out_score);
    }
    return take_text(r, &r->value_scratch, &text) && parse_score(r, text, out_score);
}

/* Valkey allows times beyond Redis' latest, which then takes their place. */
static bool note_expiry(struct rdb_reader *r, uint64_t ms, struct element_parts *field)
{
    field->expires_ms = MIN(ms, HASH_EXPIRY_MS_MAX);
    return expect(r, ms <= INT64_MAX);
}

static bool take_expiry_before(struct rdb_reader *r, struct element_parts *field)
{
    uint64_t above = r->expiries == RDB_EXPIRIES_BEFORE ? rdb_decode_count(&r->in.left) : 0;
    return above == 0 ||
           (expect(r, above <= INT64_MAX) && note_expiry(r, r->base_ms + above, field));
}

static bool take_expiry_behind(struct rdb_reader *r, struct element_parts *field)
{
    if (r->expiries == RDB_EXPIRIES_PACKED) {
        struct rdb_entry entry = rdb_packed_next(&r->packed);
        return expect(r, entry.is_integer) && note_expiry(r, (uint64_t)entry.integer, field);
    }
    uint64_t ms = r->expiries == RDB_EXPIRIES_BEHIND ? decode_u64(&r->in.left) : UINT64_MAX;
    return ms == UINT64_MAX || note_expiry(r, ms > 0 ? ms : 1, field);
}

/* ---- elements -------------------------------------------------------------------------------- */

static bool open_packed(struct rdb_reader *r)
{
    uint64_t node =
        r->layout->shape == SHAPE_MIXED_NODES ? rdb_decode_count(&r->in.left) : NODE_PACKED;
    struct bytes string;
    r->parts--;
    enum rdb_packing packing = node == NODE_PLAIN ? RDB_SINGLE : r->layout->packing;
    return require(r, node == NODE_PLAIN || node == NODE_PACKED) &&
           take_string(r, &r->packed_scratch, &string) &&
           (r->in.is_too_large ||
            judge(r,
                  rdb_input_contents(&r->in,
                                     rdb_packed_open(&r->packed, r->in.view, packing, string))));
}

static void open_only_packed(struct rdb_reader *r)
{
    const struct type_ops *ops = type_ops(r->layout->type);
    unsigned entries = ops->has_values || ops->has_scores ? 2 : 1;
    entries += r->expiries == RDB_EXPIRIES_PACKED ? 1 : 0;
    r->parts = 1;
    if (open_packed(r) && expect(r, r->packed.count % entries == 0)) {
        r->count = r->packed.count / entries;
        r->packed.count = r->count * entries;
    }
}

void rdb_reader_open(struct rdb_reader *r, struct view *view, struct bytes payload)
{
    struct rdb_value value = rdb_value_of(payload);
    rdb_reader_open_value(r, view, &value);
}

void rdb_reader_open_value(struct rdb_reader *r, struct view *view, const struct rdb_value *value)
{
    *r = (struct rdb_reader){
        .in = rdb_input_of(view, value),
        .expiries = expiries_of(value->type, value->version),
        .layout = &layouts[value->type],
    };
    buf_init(&r->packed_scratch, LIMIT_VALUE_BYTES);
    buf_init(&r->name_scratch, LIMIT_VALUE_BYTES);
    buf_init(&r->value_scratch, LIMIT_VALUE_BYTES);
    if (r->expiries != RDB_EXPIRIES_NONE && value->type >= RDB_TYPE_EXPIRING_HASH_2) {
        r->base_ms = decode_u64(&r->in.left) - 1; /* The payload starts with the earliest expiry. */
    }
    if (r->layout->shape == SHAPE_PACKED) {
        open_only_packed(r);
        return;
    }
    r->parts = rdb_decode_count(&r->in.left);
    if (require(r, r->parts <= r->in.left.rest.size)) {
        r->count = r->parts; /* Each part takes a byte, so a short payload cannot claim many. */
    }
}

/* Returns false if no element is left. Like Redis, this skips empty nodes. */
static bool advance(struct rdb_reader *r)
{
    if (is_plain(r) && r->parts > 0) {
        r->parts--;
        return true;
    }
    while (r->packed.count == 0) {
        if (r->parts == 0 || !open_packed(r)) {
            return false;
        }
    }
    return true;
}

bool rdb_reader_next(struct rdb_reader *r, struct element_parts *out_element)
{
    *out_element = (struct element_parts){0};
    if (r->in.verdict != RDB_GOOD || !advance(r) || !take_expiry_before(r, out_element) ||
        !take_text(r, &r->name_scratch, &out_element->name)) {
        return false;
    }
    if (type_ops(r->layout->type)->has_values) {
        return take_text(r, &r->value_scratch, &out_element->value) &&
               take_expiry_behind(r, out_element);
    }
    return !type_ops(r->layout->type)->has_scores || take_score(r, &out_element->score);
}

void rdb_reader_close(struct rdb_reader *r)
{
    buf_deinit(&r->packed_scratch);
    buf_deinit(&r->name_scratch);
    buf_deinit(&r->value_scratch);
}
