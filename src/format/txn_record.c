#include "format/txn_record.h"

#include "base/assert.h"
#include "base/endian.h"

#define RECORD_BYTES 40u /* followed by participants, locks, reply, effects */
#define PARTICIPANT_BYTES 2u
#define LOCK_BYTES 8u /* followed by the key */

enum record_field {
    RECORD_STATE = 0,
    RECORD_ZEROS = 1, /* three bytes */
    RECORD_PIECE = 4, /* 0 below LEVEL_LARGE */
    RECORD_CONTENT = 8,
    RECORD_TIME = 16,
    RECORD_PARTICIPANTS = 24,
    RECORD_LOCKS = 28,
    RECORD_LOCKS_BYTES = 32,
    RECORD_REPLY_BYTES = 36,
};

enum lock_field {
    LOCK_DATABASE = 0,
    LOCK_MODE = 1,
    LOCK_ZEROS = 2,
    LOCK_KEY_BYTES = 4,
};

/* Builds below LEVEL_READS know only 0 and EXCLUSIVE. */
enum lock_mode {
    LOCK_MODE_EXCLUSIVE = 1u << 0,
    LOCK_MODE_DATABASE = 1u << 1,
};

/* ---- locks ----------------------------------------------------------------------------------- */

void txn_lock_append(struct buf *locks, const struct txn_lock *lock)
{
    ensure(lock->database < DATABASE_COUNT && lock->key.size <= LIMIT_KEY_BYTES);
    ensure(!lock->is_database || lock->key.size == 0);
    uint8_t *p = buf_reserve(locks, LOCK_BYTES + lock->key.size);
    memset(p, 0, LOCK_BYTES);
    p[LOCK_DATABASE] = lock->database;
    p[LOCK_MODE] = (uint8_t)((lock->is_exclusive ? LOCK_MODE_EXCLUSIVE : 0u) |
                             (lock->is_database ? LOCK_MODE_DATABASE : 0u));
    put_u32_le(p + LOCK_KEY_BYTES, (uint32_t)lock->key.size);
    if (lock->key.size > 0) {
        memcpy(p + LOCK_BYTES, lock->key.data, lock->key.size);
    }
    buf_extend(locks, LOCK_BYTES + lock->key.size);
}

enum status txn_lock_take(struct bytes *locks, struct txn_lock *out_lock)
{
    const uint8_t *p = locks->data;
    if (locks->size < LOCK_BYTES) {
        return STATUS_MALFORMED;
    }
    if (get_u16_le(p + LOCK_ZEROS) != 0) {
        return STATUS_UNSUPPORTED;
    }
    size_t key_bytes = get_u32_le(p + LOCK_KEY_BYTES);
    bool is_database = (p[LOCK_MODE] & LOCK_MODE_DATABASE) != 0;
    if (p[LOCK_DATABASE] >= DATABASE_COUNT ||
        p[LOCK_MODE] > (LOCK_MODE_EXCLUSIVE | LOCK_MODE_DATABASE) ||
        key_bytes > (is_database ? 0 : LIMIT_KEY_BYTES) || key_bytes > locks->size - LOCK_BYTES) {
        return STATUS_MALFORMED;
    }
    *out_lock = (struct txn_lock){
        .database = p[LOCK_DATABASE],
        .is_exclusive = (p[LOCK_MODE] & LOCK_MODE_EXCLUSIVE) != 0,
        .is_database = is_database,
        .key = bytes_of(p + LOCK_BYTES, key_bytes),
    };
    *locks = bytes_of(p + LOCK_BYTES + key_bytes, locks->size - LOCK_BYTES - key_bytes);
    return STATUS_OK;
}

static enum status check_locks(struct bytes locks, uint32_t count)
{
    struct txn_lock lock;
    for (uint32_t i = 0; i < count; i++) {
        enum status status = txn_lock_take(&locks, &lock);
        if (status != STATUS_OK) {
            return status == STATUS_UNSUPPORTED ? status : STATUS_CORRUPT;
        }
    }
    return locks.size == 0 ? STATUS_OK : STATUS_CORRUPT;
}

/* ---- participants ---------------------------------------------------------------------------- */

/* Participants must be in ascending order, so that a set of groups has only one encoding. */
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

/* ---- records --------------------------------------------------------------------------------- */

size_t txn_record_size(const struct txn_record *r)
{
    return RECORD_BYTES + r->participants.size + r->locks.size + r->reply.size + r->effects.size;
}

static uint8_t *put(uint8_t *at, struct bytes bytes)
{
    if (bytes.size > 0) {
        memcpy(at, bytes.data, bytes.size);
    }
    return at + bytes.size;
}

/* Returns true if the record has the fields that its state requires, and none that it forbids. */
static bool is_consistent(const struct txn_record *r)
{
    bool is_stored = r->state > TXN_STATE_NONE && r->state < TXN_STATE_FINISHED;
    bool is_prepared = r->state == TXN_STATE_YES;
    bool is_good =
        is_stored && r->participants.size == (size_t)r->participant_count * PARTICIPANT_BYTES;
    if (!is_prepared) {
        is_good = is_good && r->lock_count == 0 && r->effects.size == 0 && r->piece == 0;
    }
    if (r->state == TXN_STATE_NO_VOTE) {
        is_good = is_good && r->reply.size == 0 && r->participant_count == 0;
    }
    return is_good && (!is_prepared || r->participant_count > 0);
}

/* Writes what precedes the reply and the effects, and returns their place. */
static uint8_t *encode_head(const struct txn_record *r, uint8_t *out_bytes)
{
    ensure(is_consistent(r) && are_participants(r->participants));
    ensure(check_locks(r->locks, r->lock_count) == STATUS_OK);
    ensure(txn_record_size(r) <= UINT32_MAX);
    memset(out_bytes, 0, RECORD_BYTES);
    out_bytes[RECORD_STATE] = (uint8_t)r->state;
    put_u32_le(out_bytes + RECORD_PIECE, r->piece);
    put_u64_le(out_bytes + RECORD_CONTENT, r->content_hash);
    put_u64_le(out_bytes + RECORD_TIME, r->time_ms);
    put_u32_le(out_bytes + RECORD_PARTICIPANTS, r->participant_count);
    put_u32_le(out_bytes + RECORD_LOCKS, r->lock_count);
    put_u32_le(out_bytes + RECORD_LOCKS_BYTES, (uint32_t)r->locks.size);
    put_u32_le(out_bytes + RECORD_REPLY_BYTES, (uint32_t)r->reply.size);
    uint8_t *at = put(out_bytes + RECORD_BYTES, r->participants);
    return put(at, r->locks);
}

void txn_record_encode(const struct txn_record *r, uint8_t *out_bytes)
{
    (void)put(put(encode_head(r, out_bytes), r->reply), r->effects);
}

struct blob *txn_record_row(struct view *view, const struct txn_record *r)
{
    struct blob *row = blob_create(txn_record_size(r));
    uint8_t *at = encode_head(r, row->data);
    if (!view_copy(view, at, r->reply) || !view_copy(view, at + r->reply.size, r->effects)) {
        blob_unref(row);
        return NULL;
    }
    return row;
}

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

enum status txn_record_decode(struct bytes bytes, struct txn_record *out_record)
{
    static const uint8_t zeros[RECORD_PIECE - RECORD_ZEROS];
    const uint8_t *p = bytes.data;
    if (bytes.size < RECORD_BYTES) {
        return STATUS_CORRUPT;
    }
    if (p[RECORD_STATE] > TXN_STATE_FINISHED ||
        memcmp(p + RECORD_ZEROS, zeros, sizeof zeros) != 0) {
        return STATUS_UNSUPPORTED;
    }
    struct txn_record r = {
        .state = (enum txn_state)p[RECORD_STATE],
        .piece = get_u32_le(p + RECORD_PIECE),
        .content_hash = get_u64_le(p + RECORD_CONTENT),
        .time_ms = get_u64_le(p + RECORD_TIME),
        .participant_count = get_u32_le(p + RECORD_PARTICIPANTS),
        .lock_count = get_u32_le(p + RECORD_LOCKS),
    };
    struct bytes rest = bytes_of(p + RECORD_BYTES, bytes.size - RECORD_BYTES);
    bool is_good =
        take(&rest, (uint64_t)r.participant_count * PARTICIPANT_BYTES, &r.participants) &&
        take(&rest, get_u32_le(p + RECORD_LOCKS_BYTES), &r.locks) &&
        take(&rest, get_u32_le(p + RECORD_REPLY_BYTES), &r.reply);
    r.effects = rest;
    if (!is_good || !is_consistent(&r) || !are_participants(r.participants)) {
        return STATUS_CORRUPT;
    }
    enum status status = check_locks(r.locks, r.lock_count);
    if (status == STATUS_OK) {
        *out_record = r;
    }
    return status;
}
