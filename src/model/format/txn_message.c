#include "model/format/txn_message.h"

#include <xxhash.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "model/keyspace/effects.h"

#define WORK_BYTES 56u /* followed by participants, compares, body */
#define WORK_FLAGS_AT 32u
/* With this flag, which struct txn_work does not show, the told time precedes the participants. */
#define WORK_HAS_TOLD (1u << 11)
#define TOLD_BYTES 16u
#define COMPARE_BYTES 16u
#define ORDER_BYTES 24u
#define LOOK_BYTES 28u /* id, time, and 1 for a scan; followed by the body */
#define KEY_BYTES 8u
#define ANSWER_BYTES 32u       /* followed by replies, versions, rows */
#define ANSWER_ORDER_BYTES 16u /* told_us and commit_number follow, unless both are 0. */
#define VERSION_BYTES 8u
#define FLAGS_ALL                                                                                  \
    ((unsigned)(TXN_STRICT | TXN_WAITS_FOR_LOCKS | TXN_IS_EFFECTS | TXN_MUST_NOT_OVERTAKE |        \
                TXN_HAS_RESERVED | TXN_IS_LARGE | TXN_IS_COMBINED | TXN_GROWS | TXN_IS_DENIABLE |  \
                TXN_IS_SEQUENCED | TXN_PUBLISHES))
#define FLAGS_OF_CUT ((unsigned)(TXN_STRICT | TXN_WAITS_FOR_LOCKS | TXN_MUST_NOT_OVERTAKE))

static inline void encode_id(struct encoder *e, const struct txn_id *id)
{
    encode_u32(e, id->node);
    encode_u32(e, id->start_number);
    encode_u64(e, id->sequence);
}

static inline struct txn_id decode_id(struct decoder *d)
{
    struct txn_id id = {.node = decode_u32(d)};
    id.start_number = decode_u32(d);
    id.sequence = decode_u64(d);
    return id;
}

struct txn_id txn_id_get(const uint8_t *bytes)
{
    struct decoder d = decoder_of(bytes_of(bytes, TXN_ID_BYTES));
    return decode_id(&d);
}

void txn_id_put(uint8_t *out_bytes, const struct txn_id *id)
{
    struct encoder e = encoder_of(out_bytes, TXN_ID_BYTES);
    encode_id(&e, id);
}

struct bytes txn_predecessor_in(struct bytes reply, struct bytes participants, uint32_t group)
{
    struct resp_value ids;
    size_t count = participants.size / TXN_PARTICIPANT_BYTES;
    bool is_whole = resp_value_read(&reply, &ids) == STATUS_OK && ids.type == RESP_TYPE_BULK &&
                    ids.text.size == count * TXN_ID_BYTES;
    for (size_t i = 0; is_whole && i < count; i++) {
        if (get_u16_le(participants.data + i * TXN_PARTICIPANT_BYTES) == group) {
            return bytes_of(ids.text.data + i * TXN_ID_BYTES, TXN_ID_BYTES);
        }
    }
    return (struct bytes){0};
}

/* ---- compares -------------------------------------------------------------------------------- */

void txn_compare_append(struct buf *compares, const struct txn_compare *c)
{
    ensure(c->database < DATABASE_COUNT && c->key.size <= LIMIT_KEY_BYTES);
    struct encoder e = encoder_append(compares, COMPARE_BYTES);
    encode_u8(&e, c->database);
    encode_u8(&e, c->is_watched);
    encode_zeros(&e, 2);
    encode_u32(&e, (uint32_t)c->key.size);
    encode_u64(&e, c->version);
    buf_append_bytes(compares, c->key);
}

enum status txn_compare_take(struct bytes *compares, struct txn_compare *out_compare)
{
    if (compares->size < COMPARE_BYTES) {
        return STATUS_MALFORMED;
    }
    struct decoder d = decoder_of(*compares);
    struct txn_compare c = {.database = decode_u8(&d)};
    uint8_t is_watched = decode_u8(&d);
    if (!decode_zeros(&d, 2)) {
        return STATUS_UNSUPPORTED;
    }
    uint32_t key_bytes = decode_u32(&d);
    c.version = decode_u64(&d);
    c.key = decode_bytes(&d, key_bytes);
    c.is_watched = is_watched == 1;
    if (d.has_failed || c.database > DATABASE_HOLDERS || is_watched > 1 ||
        key_bytes > LIMIT_KEY_BYTES) {
        return STATUS_MALFORMED;
    }
    *out_compare = c;
    *compares = d.rest;
    return STATUS_OK;
}

static enum status check_compares(struct bytes compares, uint32_t count)
{
    struct txn_compare compare;
    for (uint32_t i = 0; i < count; i++) {
        enum status status = txn_compare_take(&compares, &compare);
        if (status != STATUS_OK) {
            return status;
        }
    }
    return compares.size == 0 ? STATUS_OK : STATUS_MALFORMED;
}

/* ---- work ------------------------------------------------------------------------------------ */

size_t txn_work_head_bytes(uint32_t participant_count, size_t compares_bytes, struct told_time told)
{
    return WORK_BYTES + (told.last_us != 0 ? TOLD_BYTES : 0) +
           (size_t)participant_count * TXN_PARTICIPANT_BYTES + compares_bytes;
}

void txn_work_append(struct buf *out, const struct txn_work *w)
{
    ensure((w->flags & ~FLAGS_ALL) == 0);
    ensure(w->participants.size == (size_t)w->participant_count * TXN_PARTICIPANT_BYTES);
    ensure((w->flags & TXN_IS_EFFECTS) == 0 || w->command_count == 0);
    struct encoder e = encoder_append(out, WORK_BYTES);
    encode_id(&e, &w->id);
    encode_u64(&e, w->watermark);
    encode_u64(&e, w->time_ms);
    encode_u16(&e, (uint16_t)(w->flags | (w->told.last_us != 0 ? WORK_HAS_TOLD : 0)));
    encode_u16(&e, w->hold_ms);
    encode_u32(&e, w->participant_count);
    encode_u32(&e, w->compare_count);
    encode_u32(&e, (uint32_t)w->compares.size);
    encode_u32(&e, w->command_count);
    encode_u32(&e, w->piece);
    if (w->told.last_us != 0) {
        buf_append_u64(out, w->told.first_us);
        buf_append_u64(out, w->told.last_us);
    }
    buf_append_bytes(out, w->participants);
    buf_append_bytes(out, w->compares);
    buf_append_bytes(out, w->body);
}

/* Checks that the body is exactly `count` commands. The shard validates their content. */
static enum status check_commands(struct bytes body, uint32_t count)
{
    struct entry_reader reader;
    entry_reader_of(body, &reader);
    for (uint32_t i = 0; i < count; i++) {
        struct entry_command c;
        struct bytes arg;
        enum status status = entry_is_read(&reader) ? STATUS_MALFORMED : entry_next(&reader, &c);
        if (status != STATUS_OK) {
            return status == STATUS_UNSUPPORTED ? status : STATUS_MALFORMED;
        }
        for (uint32_t a = 0; a < c.arg_count; a++) {
            status = entry_next_arg(&reader, &arg);
            ensure(status == STATUS_OK); /* entry_next has validated the arguments. */
        }
    }
    return entry_is_read(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

enum status txn_work_open(struct bytes argument, struct txn_work *out_work)
{
    if (argument.size < WORK_BYTES) {
        return STATUS_MALFORMED;
    }
    struct decoder d = decoder_of(argument);
    struct txn_work *w = out_work; /* Copying fields that were just stored would stall the CPU. */
    w->id = decode_id(&d);
    w->watermark = decode_u64(&d);
    w->time_ms = decode_u64(&d);
    w->flags = decode_u16(&d);
    w->hold_ms = decode_u16(&d);
    w->participant_count = decode_u32(&d);
    w->compare_count = decode_u32(&d);
    uint32_t compares_bytes = decode_u32(&d);
    w->command_count = decode_u32(&d);
    w->piece = decode_u32(&d);
    w->told = (struct told_time){0};
    if ((w->flags & WORK_HAS_TOLD) != 0) {
        w->flags &= ~WORK_HAS_TOLD;
        w->told.first_us = decode_u64(&d);
        w->told.last_us = decode_u64(&d);
        decoder_require(&d, w->told.last_us != 0 && w->told.first_us <= w->told.last_us);
    }
    if ((w->flags & ~FLAGS_ALL) != 0 || (w->piece != 0 && (w->flags & TXN_IS_LARGE) == 0) ||
        (w->hold_ms != 0 && (w->participant_count != 1 || (w->flags & ~FLAGS_OF_CUT) != 0))) {
        return STATUS_UNSUPPORTED;
    }
    w->participants = decode_bytes(&d, (uint64_t)w->participant_count * TXN_PARTICIPANT_BYTES);
    w->compares = decode_bytes(&d, compares_bytes);
    w->body = d.rest;
    bool is_effects = (w->flags & TXN_IS_EFFECTS) != 0;
    if (d.has_failed || (is_effects && w->command_count > 0) ||
        (w->piece > 0 && w->piece >= w->id.sequence)) {
        return STATUS_MALFORMED;
    }
    return STATUS_OK;
}

enum status txn_work_read(struct bytes argument, struct txn_work *out_work)
{
    struct txn_work w;
    enum status status = txn_work_open(argument, &w);
    if (status != STATUS_OK) {
        return status;
    }
    if (!txn_participants_ascend(w.participants)) {
        return STATUS_MALFORMED;
    }
    status = check_compares(w.compares, w.compare_count);
    if (status == STATUS_OK) {
        bool is_effects = (w.flags & TXN_IS_EFFECTS) != 0;
        status = is_effects ? effects_check(w.body) : check_commands(w.body, w.command_count);
    }
    if (status == STATUS_OK) {
        *out_work = w;
    }
    return status;
}

void txn_work_forbid_overtaking(uint8_t *argument)
{
    put_u32_le(argument + WORK_FLAGS_AT,
               get_u32_le(argument + WORK_FLAGS_AT) | (unsigned)TXN_MUST_NOT_OVERTAKE);
}

uint64_t txn_work_hash(const struct txn_work *w)
{
    uint8_t head[24];
    struct encoder e = encoder_of(head, sizeof head);
    encode_u64(&e, w->time_ms);
    encode_u32(&e, w->flags & ~(unsigned)TXN_MUST_NOT_OVERTAKE);
    encode_u32(&e, w->participant_count);
    encode_u32(&e, w->compare_count);
    encode_u32(&e, w->command_count);
    uint64_t hash = XXH3_64bits(head, sizeof head);
    hash = XXH3_64bits_withSeed(w->participants.data, w->participants.size, hash);
    hash = XXH3_64bits_withSeed(w->compares.data, w->compares.size, hash);
    return XXH3_64bits_withSeed(w->body.data, w->body.size, hash);
}

/* ---- orders and keys ------------------------------------------------------------------------- */

void txn_order_append(struct buf *out, const struct txn_order *order)
{
    struct encoder e = encoder_append(out, ORDER_BYTES);
    encode_id(&e, &order->id);
    encode_u64(&e, order->watermark);
    buf_append_bytes(out, order->detail);
}

enum status txn_order_read(struct bytes argument, struct txn_order *out_order)
{
    struct decoder d = decoder_of(argument);
    struct txn_order order = {.id = decode_id(&d)};
    order.watermark = decode_u64(&d);
    order.detail = d.rest;
    if (d.has_failed || order.id.start_number == 0 || order.id.sequence > TXN_SEQUENCE_MAX ||
        order.watermark > TXN_SEQUENCE_MAX) {
        return STATUS_MALFORMED;
    }
    *out_order = order;
    return STATUS_OK;
}

void txn_look_append(struct buf *out, const struct txn_look *look)
{
    struct encoder e = encoder_append(out, LOOK_BYTES);
    encode_id(&e, &look->lock);
    encode_u64(&e, look->time_ms);
    encode_u32(&e, look->is_scan);
    buf_append_bytes(out, look->body);
}

enum status txn_look_read(struct bytes argument, struct txn_look *out_look)
{
    struct decoder d = decoder_of(argument);
    struct txn_look look = {.lock = decode_id(&d)};
    look.time_ms = decode_u64(&d);
    look.is_scan = decode_bool(&d);
    decoder_require(&d, decode_zeros(&d, 3));
    look.body = d.rest;
    if (d.has_failed || look.lock.start_number == 0 || look.lock.sequence == 0 ||
        look.lock.sequence > TXN_SEQUENCE_MAX) {
        return STATUS_MALFORMED;
    }
    *out_look = look;
    return STATUS_OK;
}

uint64_t txn_key_bytes(size_t key_size)
{
    return KEY_BYTES + (uint64_t)key_size;
}

/* A key says which pages it asks for. The numbers of SOME follow the key, framed like a row. */
enum wants {
    WANTS_NONE = 0,
    WANTS_SOME = 1,
    WANTS_ALL = 2,
};

void txn_key_append(struct buf *out, const struct txn_key *key)
{
    ensure(key->database < DATABASE_COUNT && key->key.size <= LIMIT_KEY_BYTES);
    struct encoder e = encoder_append(out, KEY_BYTES);
    encode_u16(&e, key->database);
    encode_u16(&e, key->wants_all ? WANTS_ALL : key->pages.size > 0 ? WANTS_SOME : WANTS_NONE);
    encode_u32(&e, (uint32_t)key->key.size);
    buf_append_bytes(out, key->key);
    if (!key->wants_all && key->pages.size > 0) {
        txn_row_append(out, key->pages);
    }
}

enum status txn_key_take(struct bytes *keys, struct txn_key *out_key)
{
    struct decoder d = decoder_of(*keys);
    uint16_t database = decode_u16(&d);
    uint16_t wants = decode_u16(&d);
    struct txn_key key = {.database = (uint8_t)database, .wants_all = wants == WANTS_ALL};
    key.key = decode_sized(&d);
    if (wants == WANTS_SOME) {
        key.pages = decode_sized(&d);
        decoder_require(&d, key.pages.size > 0 && key.pages.size % sizeof(uint32_t) == 0);
    }
    if (d.has_failed || database > DATABASE_HOLDERS || wants > WANTS_ALL ||
        key.key.size > LIMIT_KEY_BYTES) {
        return STATUS_MALFORMED;
    }
    *out_key = key;
    *keys = d.rest;
    return STATUS_OK;
}

/* ---- answers --------------------------------------------------------------------------------- */

static bool has_order(const struct txn_answer *a)
{
    return (a->told_us | a->commit_number) != 0;
}

static bool write_answer(struct view *view, struct buf *out, const struct txn_answer *a)
{
    ensure(a->versions.size % VERSION_BYTES == 0);
    struct encoder e = encoder_append(out, ANSWER_BYTES);
    encode_u8(&e, (uint8_t)a->state);
    encode_u8(&e, a->is_watched);
    encode_u8(&e, a->has_traces);
    encode_u8(&e, has_order(a));
    encode_u32(&e, a->reply_count);
    encode_u64(&e, a->prepared);
    encode_u32(&e, (uint32_t)a->replies.size);
    encode_u32(&e, (uint32_t)a->versions.size);
    encode_u32(&e, (uint32_t)a->rows.size);
    encode_u32(&e, (uint32_t)a->pages.size);
    if (has_order(a)) {
        buf_append_u64(out, a->told_us);
        buf_append_u64(out, a->commit_number);
    }
    return view_append(view, out, a->replies) && view_append(view, out, a->versions) &&
           view_append(view, out, a->rows) && view_append(view, out, a->pages);
}

void txn_answer_append(struct buf *out, const struct txn_answer *a)
{
    bool is_done = write_answer(NULL, out, a);
    ensure(is_done);
}

bool txn_answer_reply(struct view *view, struct buf *reply, const struct txn_answer *a)
{
    size_t size = ANSWER_BYTES + (has_order(a) ? ANSWER_ORDER_BYTES : 0) + a->replies.size +
                  a->versions.size + a->rows.size + a->pages.size;
    size_t at = 0;
    resp_write_bulk_room(reply, size, &at);
    size_t end = reply->size;
    reply->size = at; /* The answer is appended into the room, which it fills exactly. */
    bool is_done = write_answer(view, reply, a);
    reply->size = end;
    return is_done;
}

void txn_answer_renumber(uint8_t *reply, size_t size, uint64_t commit_number)
{
    struct resp_value bulk;
    struct bytes rest = bytes_of(reply, size);
    if (resp_value_read(&rest, &bulk) == STATUS_OK && bulk.type == RESP_TYPE_BULK &&
        bulk.text.size >= ANSWER_BYTES + ANSWER_ORDER_BYTES) {
        put_u64_le(reply + (bulk.text.data - reply) + ANSWER_BYTES + sizeof(uint64_t),
                   commit_number);
    }
}

/* Returns true if the bytes are exactly `count` RESP values. */
static bool are_replies(struct bytes replies, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        size_t size = 0;
        if (resp_reply_size(replies, &size) != STATUS_OK) {
            return false;
        }
        replies = bytes_from(replies, size);
    }
    return replies.size == 0;
}

static bool are_rows(struct bytes rows)
{
    struct bytes object;
    while (rows.size > 0) {
        if (txn_row_take(&rows, &object) != STATUS_OK) {
            return false;
        }
    }
    return true;
}

enum status txn_answer_read(struct bytes reply, struct txn_answer *out_answer)
{
    struct decoder d = decoder_of(reply);
    struct txn_answer a = {.state = (enum txn_state)decode_u8(&d)};
    a.is_watched = decode_bool(&d);
    a.has_traces = decode_bool(&d);
    bool is_ordered = decode_bool(&d);
    decoder_require(&d, a.state <= TXN_STATE_FINISHED);
    a.reply_count = decode_u32(&d);
    a.prepared = decode_u64(&d);
    struct decoder sizes = decoder_of(decode_bytes(&d, 4 * sizeof(uint32_t)));
    a.told_us = is_ordered ? decode_u64(&d) : 0;
    a.commit_number = is_ordered ? decode_u64(&d) : 0;
    decoder_require(&d, is_ordered == has_order(&a));
    a.replies = decode_bytes(&d, decode_u32(&sizes));
    a.versions = decode_bytes(&d, decode_u32(&sizes));
    a.rows = decode_bytes(&d, decode_u32(&sizes));
    a.pages = decode_bytes(&d, decode_u32(&sizes));
    if (!decoder_is_done(&d) || a.versions.size % VERSION_BYTES != 0 || !are_rows(a.rows) ||
        effects_check(a.pages) != STATUS_OK || !are_replies(a.replies, a.reply_count)) {
        return STATUS_MALFORMED;
    }
    *out_answer = a;
    return STATUS_OK;
}

void txn_row_append(struct buf *out, struct bytes object)
{
    buf_append_sized(out, object);
}

bool txn_row_write(struct view *view, struct buf *out, const struct object *object)
{
    buf_append_u32(out, object != NULL ? (uint32_t)object_size(object) : 0);
    return object == NULL || view_append_object(view, out, object);
}

enum status txn_row_take(struct bytes *rows, struct bytes *out_object)
{
    struct object decoded;
    struct decoder d = decoder_of(*rows);
    struct bytes object = decode_sized(&d);
    if (d.has_failed || (object.size > 0 && object_decode(object, &decoded) != STATUS_OK)) {
        return STATUS_MALFORMED;
    }
    *out_object = object;
    *rows = d.rest;
    return STATUS_OK;
}
