#include "model/format/txn_record.h"

#include "base/assert.h"
#include "base/codec.h"

#define RECORD_BYTES 40u /* followed by participants, locks, reply, effects */
#define LOCK_BYTES 8u    /* followed by the key */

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
    struct encoder e = encoder_append(locks, LOCK_BYTES + lock->key.size);
    encode_u8(&e, lock->database);
    encode_u8(&e,
              (uint8_t)((lock->is_exclusive ? LOCK_MODE_EXCLUSIVE : 0u) |
                        (lock->is_database ? LOCK_MODE_DATABASE : 0u)));
    encode_zeros(&e, 2);
    encode_u32(&e, (uint32_t)lock->key.size);
    encode_bytes(&e, lock->key);
}

enum status txn_lock_take(struct bytes *locks, struct txn_lock *out_lock)
{
    if (locks->size < LOCK_BYTES) {
        return STATUS_MALFORMED;
    }
    struct decoder d = decoder_of(*locks);
    struct txn_lock lock = {.database = decode_u8(&d)};
    uint8_t mode = decode_u8(&d);
    if (!decode_zeros(&d, 2)) {
        return STATUS_UNSUPPORTED;
    }
    lock.is_exclusive = (mode & LOCK_MODE_EXCLUSIVE) != 0;
    lock.is_database = (mode & LOCK_MODE_DATABASE) != 0;
    lock.key = decode_sized(&d);
    if (d.has_failed || lock.database >= DATABASE_COUNT ||
        mode > (LOCK_MODE_EXCLUSIVE | LOCK_MODE_DATABASE) ||
        lock.key.size > (lock.is_database ? 0 : LIMIT_KEY_BYTES)) {
        return STATUS_MALFORMED;
    }
    *out_lock = lock;
    *locks = d.rest;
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

bool txn_participants_ascend(struct bytes participants)
{
    for (size_t i = TXN_PARTICIPANT_BYTES; i < participants.size; i += TXN_PARTICIPANT_BYTES) {
        const uint8_t *p = participants.data + i;
        if (get_u16_le(p) <= get_u16_le(p - TXN_PARTICIPANT_BYTES)) {
            return false;
        }
    }
    return true;
}

/* ---- records --------------------------------------------------------------------------------- */

size_t txn_record_size(const struct txn_record *r)
{
    return RECORD_BYTES + (r->publishes ? sizeof r->commit_number : 0) + r->participants.size +
           r->locks.size + r->reply.size + r->effects.size + r->work.size;
}

/* Returns true if the record has the fields that its state requires, and none that it forbids. */
static bool is_consistent(const struct txn_record *r)
{
    bool is_stored = r->state > TXN_STATE_NONE && r->state < TXN_STATE_FINISHED;
    bool is_prepared = r->state == TXN_STATE_YES;
    bool is_good =
        is_stored && r->participants.size == (size_t)r->participant_count * TXN_PARTICIPANT_BYTES;
    if (!is_prepared) {
        is_good = is_good && r->lock_count == 0 && r->effects.size == 0 && r->piece == 0;
    }
    if (r->work.size > 0) {
        is_good = is_good && is_prepared && r->effects.size == 0 && r->piece == 0 &&
                  r->participant_count > 1;
    }
    if (r->state == TXN_STATE_NO_VOTE) {
        is_good = is_good && r->reply.size == 0 && r->participant_count == 0;
    }
    return is_good && (!is_prepared || r->participant_count > 0);
}

static struct bytes tail_of(const struct txn_record *r)
{
    return r->work.size > 0 ? r->work : r->effects;
}

/* Writes what precedes the reply and the effects, and returns their place. */
static struct encoder encode_head(const struct txn_record *r, uint8_t *out_bytes)
{
    ensure(is_consistent(r) && txn_participants_ascend(r->participants));
    ensure(check_locks(r->locks, r->lock_count) == STATUS_OK);
    ensure(txn_record_size(r) <= UINT32_MAX);
    struct encoder e = encoder_of(out_bytes, txn_record_size(r));
    encode_u8(&e, (uint8_t)r->state);
    encode_u8(&e, r->work.size > 0); /* It is 0 below LEVEL_PIPELINES. */
    encode_u8(&e, r->publishes);
    encode_zeros(&e, 1);
    encode_u32(&e, r->piece); /* It is 0 below LEVEL_LARGE. */
    encode_u64(&e, r->content_hash);
    encode_u64(&e, r->time_ms);
    encode_u32(&e, r->participant_count);
    encode_u32(&e, r->lock_count);
    encode_u32(&e, (uint32_t)r->locks.size);
    encode_u32(&e, (uint32_t)r->reply.size);
    if (r->publishes) {
        encode_u64(&e, r->commit_number);
    }
    encode_bytes(&e, r->participants);
    encode_bytes(&e, r->locks);
    return e;
}

void txn_record_encode(const struct txn_record *r, uint8_t *out_bytes)
{
    struct encoder e = encode_head(r, out_bytes);
    encode_bytes(&e, r->reply);
    encode_bytes(&e, tail_of(r));
}

struct blob *txn_record_row(struct view *view, const struct txn_record *r)
{
    struct blob *row = blob_create(txn_record_size(r));
    uint8_t *at = encode_head(r, row->data).at;
    if (!view_copy(view, at, r->reply) || !view_copy(view, at + r->reply.size, tail_of(r))) {
        blob_unref(row);
        return NULL;
    }
    return row;
}

enum status txn_record_open(struct bytes bytes, struct txn_record *out_record)
{
    if (bytes.size < RECORD_BYTES) {
        return STATUS_CORRUPT;
    }
    struct decoder d = decoder_of(bytes);
    struct txn_record r = {.state = (enum txn_state)decode_u8(&d)};
    uint8_t is_sequenced = decode_u8(&d);
    uint8_t publishes = decode_u8(&d);
    if (r.state > TXN_STATE_FINISHED || is_sequenced > 1 || publishes > 1 || !decode_zeros(&d, 1)) {
        return STATUS_UNSUPPORTED;
    }
    r.piece = decode_u32(&d);
    r.content_hash = decode_u64(&d);
    r.time_ms = decode_u64(&d);
    r.participant_count = decode_u32(&d);
    r.lock_count = decode_u32(&d);
    uint32_t locks_bytes = decode_u32(&d);
    uint32_t reply_bytes = decode_u32(&d);
    r.publishes = publishes == 1;
    r.commit_number = r.publishes ? decode_u64(&d) : 0;
    r.participants = decode_bytes(&d, (uint64_t)r.participant_count * TXN_PARTICIPANT_BYTES);
    r.locks = decode_bytes(&d, locks_bytes);
    r.reply = decode_bytes(&d, reply_bytes);
    *(is_sequenced ? &r.work : &r.effects) = d.rest;
    if (d.has_failed || (is_sequenced && r.work.size == 0)) {
        return STATUS_CORRUPT;
    }
    *out_record = r;
    return STATUS_OK;
}

enum status txn_record_decode(struct bytes bytes, struct txn_record *out_record)
{
    struct txn_record r;
    enum status status = txn_record_open(bytes, &r);
    if (status != STATUS_OK) {
        return status;
    }
    if (!is_consistent(&r) || !txn_participants_ascend(r.participants)) {
        return STATUS_CORRUPT;
    }
    status = check_locks(r.locks, r.lock_count);
    if (status == STATUS_OK) {
        *out_record = r;
    }
    return status;
}
