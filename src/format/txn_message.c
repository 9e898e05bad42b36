#include "format/txn_message.h"

#include <xxhash.h>

#include "base/assert.h"
#include "base/endian.h"
#include "keyspace/effects.h"
#include "protocol/resp_reply.h"
#include "protocol/resp_writer.h"

#define ID_BYTES 16u
#define WORK_BYTES 56u /* followed by participants, compares, body */
#define COMPARE_BYTES 16u
#define ORDER_BYTES 24u
#define LOOK_BYTES 28u /* id, time, and 1 for a scan; followed by the body */
#define LOOK_TIME 16u
#define LOOK_IS_SCAN 24u
#define KEY_BYTES 8u
#define ANSWER_BYTES 32u /* followed by replies, versions, rows */
#define ROW_BYTES 4u
#define VERSION_BYTES 8u
#define PARTICIPANT_BYTES 2u
#define FLAGS_ALL                                                                                  \
    ((unsigned)(TXN_STRICT | TXN_WAITS_FOR_LOCKS | TXN_IS_EFFECTS | TXN_MUST_NOT_OVERTAKE |        \
                TXN_HAS_RESERVED | TXN_IS_LARGE))

enum work_field {
    WORK_ID = 0,
    WORK_WATERMARK = 16,
    WORK_TIME = 24,
    WORK_FLAGS = 32,
    WORK_PARTICIPANTS = 36,
    WORK_COMPARES = 40,
    WORK_COMPARES_BYTES = 44,
    WORK_COMMANDS = 48,
    WORK_PIECE = 52,
};

enum compare_field {
    COMPARE_DATABASE = 0,
    COMPARE_IS_WATCHED = 1,
    COMPARE_ZEROS = 2,
    COMPARE_KEY_BYTES = 4,
    COMPARE_VERSION = 8,
};

enum answer_field {
    ANSWER_STATE = 0,
    ANSWER_IS_WATCHED = 1,
    ANSWER_ZEROS = 2,
    ANSWER_REPLIES = 4,
    ANSWER_PREPARED = 8,
    ANSWER_REPLIES_BYTES = 16,
    ANSWER_VERSIONS_BYTES = 20,
    ANSWER_ROWS_BYTES = 24,
    ANSWER_PAGES_BYTES = 28,
};

/* ---- pieces ---------------------------------------------------------------------------------- */

/* Takes `size` bytes off the front of *rest. Returns false if there are too few. */
static bool take(struct bytes *rest, uint64_t size, struct bytes *out_bytes)
{
    if (size > rest->size) {
        return false;
    }
    *out_bytes = bytes_of(rest->data, (size_t)size);
    *rest = bytes_of(rest->data + size, rest->size - (size_t)size);
    return true;
}

static void put_id(uint8_t *out_bytes, const struct txn_id *id)
{
    put_u32_le(out_bytes, id->node);
    put_u32_le(out_bytes + 4, id->start_number);
    put_u64_le(out_bytes + 8, id->sequence);
}

static struct txn_id get_id(const uint8_t *bytes)
{
    return (struct txn_id){
        .node = get_u32_le(bytes),
        .start_number = get_u32_le(bytes + 4),
        .sequence = get_u64_le(bytes + 8),
    };
}

/* ---- compares -------------------------------------------------------------------------------- */

void txn_compare_append(struct buf *compares, const struct txn_compare *c)
{
    ensure(c->database < DATABASE_COUNT && c->key.size <= LIMIT_KEY_BYTES);
    uint8_t *p = buf_reserve(compares, COMPARE_BYTES);
    memset(p, 0, COMPARE_BYTES);
    p[COMPARE_DATABASE] = c->database;
    p[COMPARE_IS_WATCHED] = c->is_watched ? 1 : 0;
    put_u32_le(p + COMPARE_KEY_BYTES, (uint32_t)c->key.size);
    put_u64_le(p + COMPARE_VERSION, c->version);
    buf_extend(compares, COMPARE_BYTES);
    buf_append_bytes(compares, c->key);
}

enum status txn_compare_take(struct bytes *compares, struct txn_compare *out_compare)
{
    struct bytes head;
    struct bytes key;
    struct bytes rest = *compares;
    if (!take(&rest, COMPARE_BYTES, &head)) {
        return STATUS_MALFORMED;
    }
    const uint8_t *p = head.data;
    uint32_t key_bytes = get_u32_le(p + COMPARE_KEY_BYTES);
    if (get_u16_le(p + COMPARE_ZEROS) != 0) {
        return STATUS_UNSUPPORTED;
    }
    if (p[COMPARE_DATABASE] >= DATABASE_COUNT || p[COMPARE_IS_WATCHED] > 1 ||
        key_bytes > LIMIT_KEY_BYTES || !take(&rest, key_bytes, &key)) {
        return STATUS_MALFORMED;
    }
    *out_compare = (struct txn_compare){
        .database = p[COMPARE_DATABASE],
        .is_watched = p[COMPARE_IS_WATCHED] == 1,
        .version = get_u64_le(p + COMPARE_VERSION),
        .key = key,
    };
    *compares = rest;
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

size_t txn_work_head_bytes(uint32_t participant_count, size_t compares_bytes)
{
    return WORK_BYTES + (size_t)participant_count * PARTICIPANT_BYTES + compares_bytes;
}

void txn_work_append(struct buf *out, const struct txn_work *w)
{
    ensure((w->flags & ~FLAGS_ALL) == 0);
    ensure(w->participants.size == (size_t)w->participant_count * PARTICIPANT_BYTES);
    ensure((w->flags & TXN_IS_EFFECTS) == 0 || w->command_count == 0);
    uint8_t *p = buf_reserve(out, WORK_BYTES);
    memset(p, 0, WORK_BYTES);
    put_id(p + WORK_ID, &w->id);
    put_u64_le(p + WORK_WATERMARK, w->watermark);
    put_u64_le(p + WORK_TIME, w->time_ms);
    put_u32_le(p + WORK_FLAGS, w->flags);
    put_u32_le(p + WORK_PARTICIPANTS, w->participant_count);
    put_u32_le(p + WORK_COMPARES, w->compare_count);
    put_u32_le(p + WORK_COMPARES_BYTES, (uint32_t)w->compares.size);
    put_u32_le(p + WORK_COMMANDS, w->command_count);
    put_u32_le(p + WORK_PIECE, w->piece);
    buf_extend(out, WORK_BYTES);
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

static bool are_participants(struct bytes participants)
{
    for (size_t i = PARTICIPANT_BYTES; i < participants.size; i += PARTICIPANT_BYTES) {
        const uint8_t *p = participants.data + i;
        if (get_u16_le(p) <= get_u16_le(p - PARTICIPANT_BYTES)) {
            return false;
        }
    }
    return true;
}

enum status txn_work_read(struct bytes argument, struct txn_work *out_work)
{
    struct bytes head;
    struct bytes rest = argument;
    if (!take(&rest, WORK_BYTES, &head)) {
        return STATUS_MALFORMED;
    }
    const uint8_t *p = head.data;
    unsigned flags = get_u32_le(p + WORK_FLAGS);
    uint32_t piece = get_u32_le(p + WORK_PIECE);
    if ((flags & ~FLAGS_ALL) != 0 || (piece != 0 && (flags & TXN_IS_LARGE) == 0)) {
        return STATUS_UNSUPPORTED;
    }
    struct txn_work w = {
        .id = get_id(p + WORK_ID),
        .watermark = get_u64_le(p + WORK_WATERMARK),
        .time_ms = get_u64_le(p + WORK_TIME),
        .flags = flags,
        .piece = piece,
        .participant_count = get_u32_le(p + WORK_PARTICIPANTS),
        .compare_count = get_u32_le(p + WORK_COMPARES),
        .command_count = get_u32_le(p + WORK_COMMANDS),
    };
    bool is_effects = (w.flags & TXN_IS_EFFECTS) != 0;
    bool is_good =
        take(&rest, (uint64_t)w.participant_count * PARTICIPANT_BYTES, &w.participants) &&
        take(&rest, get_u32_le(p + WORK_COMPARES_BYTES), &w.compares);
    if (!is_good || !are_participants(w.participants) || (is_effects && w.command_count > 0) ||
        (piece > 0 && piece >= w.id.sequence)) {
        return STATUS_MALFORMED;
    }
    w.body = rest;
    enum status status = check_compares(w.compares, w.compare_count);
    if (status == STATUS_OK) {
        status = is_effects ? effects_check(w.body) : check_commands(w.body, w.command_count);
    }
    if (status == STATUS_OK) {
        *out_work = w;
    }
    return status;
}

void txn_work_forbid_overtaking(uint8_t *argument)
{
    put_u32_le(argument + WORK_FLAGS,
               get_u32_le(argument + WORK_FLAGS) | (unsigned)TXN_MUST_NOT_OVERTAKE);
}

uint64_t txn_work_hash(const struct txn_work *w)
{
    uint8_t head[24];
    put_u64_le(head, w->time_ms);
    put_u32_le(head + 8, w->flags & ~(unsigned)TXN_MUST_NOT_OVERTAKE);
    put_u32_le(head + 12, w->participant_count);
    put_u32_le(head + 16, w->compare_count);
    put_u32_le(head + 20, w->command_count);
    uint64_t hash = XXH3_64bits(head, sizeof head);
    hash = XXH3_64bits_withSeed(w->participants.data, w->participants.size, hash);
    hash = XXH3_64bits_withSeed(w->compares.data, w->compares.size, hash);
    return XXH3_64bits_withSeed(w->body.data, w->body.size, hash);
}

/* ---- orders and keys ------------------------------------------------------------------------- */

void txn_order_append(struct buf *out, const struct txn_order *order)
{
    uint8_t *p = buf_reserve(out, ORDER_BYTES);
    put_id(p, &order->id);
    put_u64_le(p + ID_BYTES, order->watermark);
    buf_extend(out, ORDER_BYTES);
}

enum status txn_order_read(struct bytes argument, struct txn_order *out_order)
{
    if (argument.size != ORDER_BYTES) {
        return STATUS_MALFORMED;
    }
    struct txn_order order = {
        .id = get_id(argument.data),
        .watermark = get_u64_le(argument.data + ID_BYTES),
    };
    if (order.id.start_number == 0 || order.id.sequence > TXN_SEQUENCE_MAX ||
        order.watermark > TXN_SEQUENCE_MAX) {
        return STATUS_MALFORMED;
    }
    *out_order = order;
    return STATUS_OK;
}

void txn_look_append(struct buf *out, const struct txn_look *look)
{
    uint8_t *p = buf_reserve(out, LOOK_BYTES);
    put_id(p, &look->lock);
    put_u64_le(p + LOOK_TIME, look->time_ms);
    put_u32_le(p + LOOK_IS_SCAN, look->is_scan ? 1 : 0);
    buf_extend(out, LOOK_BYTES);
    buf_append_bytes(out, look->body);
}

enum status txn_look_read(struct bytes argument, struct txn_look *out_look)
{
    struct bytes head;
    if (!take(&argument, LOOK_BYTES, &head)) {
        return STATUS_MALFORMED;
    }
    struct txn_id id = get_id(head.data);
    if (id.start_number == 0 || id.sequence == 0 || id.sequence > TXN_SEQUENCE_MAX ||
        get_u32_le(head.data + LOOK_IS_SCAN) > 1) {
        return STATUS_MALFORMED;
    }
    *out_look = (struct txn_look){
        .lock = id,
        .time_ms = get_u64_le(head.data + LOOK_TIME),
        .is_scan = get_u32_le(head.data + LOOK_IS_SCAN) == 1,
        .body = argument,
    };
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
    uint8_t *p = buf_reserve(out, KEY_BYTES);
    put_u16_le(p, key->database);
    put_u16_le(p + 2, key->wants_all ? WANTS_ALL : key->pages.size > 0 ? WANTS_SOME : WANTS_NONE);
    put_u32_le(p + 4, (uint32_t)key->key.size);
    buf_extend(out, KEY_BYTES);
    buf_append_bytes(out, key->key);
    if (!key->wants_all && key->pages.size > 0) {
        txn_row_append(out, key->pages);
    }
}

enum status txn_key_take(struct bytes *keys, struct txn_key *out_key)
{
    struct bytes head;
    struct bytes size;
    struct txn_key key = {0};
    struct bytes rest = *keys;
    if (!take(&rest, KEY_BYTES, &head) || get_u16_le(head.data) >= DATABASE_COUNT ||
        get_u16_le(head.data + 2) > WANTS_ALL || get_u32_le(head.data + 4) > LIMIT_KEY_BYTES ||
        !take(&rest, get_u32_le(head.data + 4), &key.key)) {
        return STATUS_MALFORMED;
    }
    if (get_u16_le(head.data + 2) == WANTS_SOME &&
        (!take(&rest, ROW_BYTES, &size) || !take(&rest, get_u32_le(size.data), &key.pages) ||
         key.pages.size == 0 || key.pages.size % sizeof(uint32_t) != 0)) {
        return STATUS_MALFORMED;
    }
    key.database = head.data[0];
    key.wants_all = get_u16_le(head.data + 2) == WANTS_ALL;
    *out_key = key;
    *keys = rest;
    return STATUS_OK;
}

/* ---- answers --------------------------------------------------------------------------------- */

static bool write_answer(struct view *view, struct buf *out, const struct txn_answer *a)
{
    ensure(a->versions.size % VERSION_BYTES == 0);
    uint8_t *p = buf_reserve(out, ANSWER_BYTES);
    memset(p, 0, ANSWER_BYTES);
    p[ANSWER_STATE] = (uint8_t)a->state;
    p[ANSWER_IS_WATCHED] = a->is_watched ? 1 : 0;
    put_u32_le(p + ANSWER_REPLIES, a->reply_count);
    put_u64_le(p + ANSWER_PREPARED, a->prepared);
    put_u32_le(p + ANSWER_REPLIES_BYTES, (uint32_t)a->replies.size);
    put_u32_le(p + ANSWER_VERSIONS_BYTES, (uint32_t)a->versions.size);
    put_u32_le(p + ANSWER_ROWS_BYTES, (uint32_t)a->rows.size);
    put_u32_le(p + ANSWER_PAGES_BYTES, (uint32_t)a->pages.size);
    buf_extend(out, ANSWER_BYTES);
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
    size_t size = ANSWER_BYTES + a->replies.size + a->versions.size + a->rows.size + a->pages.size;
    size_t at = 0;
    resp_write_bulk_room(reply, size, &at);
    size_t end = reply->size;
    reply->size = at; /* The answer is appended into the room, which it fills exactly. */
    bool is_done = write_answer(view, reply, a);
    reply->size = end;
    return is_done;
}

/* Returns true if the bytes are exactly `count` RESP values. */
static bool are_replies(struct bytes replies, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        size_t size = 0;
        if (resp_reply_size(replies, &size) != STATUS_OK) {
            return false;
        }
        replies = bytes_of(replies.data + size, replies.size - size);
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
    struct bytes head;
    struct bytes rest = reply;
    if (!take(&rest, ANSWER_BYTES, &head)) {
        return STATUS_MALFORMED;
    }
    const uint8_t *p = head.data;
    struct txn_answer a = {
        .state = (enum txn_state)p[ANSWER_STATE],
        .is_watched = p[ANSWER_IS_WATCHED] == 1,
        .reply_count = get_u32_le(p + ANSWER_REPLIES),
        .prepared = get_u64_le(p + ANSWER_PREPARED),
    };
    bool is_good = p[ANSWER_STATE] <= TXN_STATE_FINISHED && p[ANSWER_IS_WATCHED] <= 1 &&
                   get_u16_le(p + ANSWER_ZEROS) == 0 &&
                   take(&rest, get_u32_le(p + ANSWER_REPLIES_BYTES), &a.replies) &&
                   take(&rest, get_u32_le(p + ANSWER_VERSIONS_BYTES), &a.versions) &&
                   take(&rest, get_u32_le(p + ANSWER_ROWS_BYTES), &a.rows) &&
                   take(&rest, get_u32_le(p + ANSWER_PAGES_BYTES), &a.pages) && rest.size == 0;
    if (!is_good || a.versions.size % VERSION_BYTES != 0 || !are_rows(a.rows) ||
        effects_check(a.pages) != STATUS_OK || !are_replies(a.replies, a.reply_count)) {
        return STATUS_MALFORMED;
    }
    *out_answer = a;
    return STATUS_OK;
}

void txn_row_append(struct buf *out, struct bytes object)
{
    uint8_t *p = buf_reserve(out, ROW_BYTES);
    put_u32_le(p, (uint32_t)object.size);
    buf_extend(out, ROW_BYTES);
    buf_append_bytes(out, object);
}

bool txn_row_write(struct view *view, struct buf *out, const struct object *object)
{
    put_u32_le(buf_reserve(out, ROW_BYTES), object != NULL ? (uint32_t)object_size(object) : 0);
    buf_extend(out, ROW_BYTES);
    return object == NULL || view_append_object(view, out, object);
}

enum status txn_row_take(struct bytes *rows, struct bytes *out_object)
{
    struct bytes head;
    struct bytes object;
    struct object decoded;
    struct bytes rest = *rows;
    if (!take(&rest, ROW_BYTES, &head) || !take(&rest, get_u32_le(head.data), &object) ||
        (object.size > 0 && object_decode(object, &decoded) != STATUS_OK)) {
        return STATUS_MALFORMED;
    }
    *out_object = object;
    *rows = rest;
    return STATUS_OK;
}
