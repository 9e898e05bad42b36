/*
 * This module encodes and decodes a group's record of one transaction, which is the value of a row
 * of kind TXN (docs/internals/disk-format.md; golden bytes in
 * tests/unit/model/format/test_txn_record.c).
 */
#ifndef FORMAT_TXN_RECORD_H
#define FORMAT_TXN_RECORD_H

#include "base/assert.h"
#include "base/bytes.h"
#include "base/limits.h"
#include "base/status.h"
#include "model/keyspace/view.h"

/* Identifies a transaction by its coordinator and a sequence number (TXN-11). */
struct txn_id {
    uint32_t node;
    uint32_t start_number; /* incremented and synced each time that node starts */
    uint64_t sequence;     /* starts at 1 and has no gaps */
};

/* Returns a key for maps in memory whose order does not matter. */
static inline struct bytes txn_id_name(const struct txn_id *id)
{
    _Static_assert(sizeof *id == 2 * sizeof(uint64_t), "an id has no padding");
    return bytes_of(id, sizeof *id);
}

static inline bool txn_id_equal(const struct txn_id *a, const struct txn_id *b)
{
    return bytes_equal(txn_id_name(a), txn_id_name(b));
}

/* The metadata group orders sequenced transactions, and is the first participant of each. */
#define TXN_SEQUENCER 0u

/* No real sequence ever reaches this limit. */
#define TXN_SEQUENCE_MAX (UINT64_MAX - 1)

/* These numbers are stored on disk: only append to the list. */
enum txn_state {
    TXN_STATE_NONE = 0,        /* no record, and above the finished watermark; never stored */
    TXN_STATE_YES = 1,         /* prepared: its keys are locked until the outcome is applied */
    TXN_STATE_NO_CONFLICT = 2, /* Another transaction had locked a key. */
    TXN_STATE_NO_COMPARE = 3,  /* A key does not have the expected version. */
    TXN_STATE_NO_ERROR = 4,    /* A command of a strict transaction failed; see `reply`. */
    TXN_STATE_NO_VOTE = 5,     /* tombstone: CHECK or ABORT arrived before PREPARE */
    TXN_STATE_COMMITTED = 6,
    TXN_STATE_ABORTED = 7, /* aborted after being prepared */
    /*
     * The id is at or below the finished watermark. This is neither yes nor no, and is never
     * stored.
     */
    TXN_STATE_FINISHED = 8,
};

struct txn_lock {
    uint8_t database;
    bool is_exclusive; /* false for a shared lock, on a key that is only read or compared */
    /*
     * The lock covers all keys of the database, even absent ones, and `key` is empty (LEVEL_READS).
     */
    bool is_database;
    struct bytes key;
};

/* Returns the id of the transaction that a piece belongs to, its head (PIECE-1). */
static inline struct txn_id txn_head_of(const struct txn_id *id, uint32_t piece)
{
    return (struct txn_id){id->node, id->start_number, id->sequence - piece};
}

/* A decoded record borrows from its encoded bytes. */
struct txn_record {
    enum txn_state state;
    uint32_t piece;        /* in a prepared piece: how far its sequence is above its head's */
    uint64_t content_hash; /* A repeated PREPARE must have the same txn_work_hash. */
    uint64_t time_ms;      /* transaction time; keys due by then count as expired (ORD-6) */
    /* These two need LEVEL_COMMIT_ORDER. */
    bool publishes;
    uint64_t commit_number; /* as in struct txn_answer; only if it publishes */
    uint32_t participant_count;
    uint32_t lock_count;
    struct bytes participants; /* all groups involved, as ascending little-endian u16 */
    struct bytes locks;        /* read with txn_lock_take */
    struct bytes reply;        /* this group's replies, sent with the vote (TXN-18) */
    struct bytes effects;      /* while prepared: the changes that COMMIT will apply */
    struct bytes work;         /* in their place, if it is sequenced: the argument of its PREPARE */
};

/* Appends a lock to the locks of a record under construction. */
void txn_lock_append(struct buf *locks, const struct txn_lock *lock);
/* Takes the next lock off the front of *locks. Returns MALFORMED or UNSUPPORTED on failure. */
MUST_CHECK enum status txn_lock_take(struct bytes *locks, struct txn_lock *out_lock);
/* Does the same for valid locks. Returns false at their end. */
static inline bool txn_lock_next(struct bytes *locks, struct txn_lock *out_lock)
{
    if (locks->size == 0) {
        return false;
    }
    enum status status = txn_lock_take(locks, out_lock);
    ensure(status == STATUS_OK);
    return true;
}

#define TXN_PARTICIPANT_BYTES 2u
/* Participants must be in ascending order, so that a set of groups has only one encoding. */
bool txn_participants_ascend(struct bytes participants);

size_t txn_record_size(const struct txn_record *record);
/* Writes txn_record_size(record) bytes. */
void txn_record_encode(const struct txn_record *record, uint8_t *out_bytes);
/* Returns the same bytes as a new blob. It may pause, and fail, as view_copy_blob does. */
struct blob *txn_record_row(struct view *view, const struct txn_record *record);
/*
 * Decodes and validates a record, except for the content of its reply and effects. Returns CORRUPT
 * if it is invalid and UNSUPPORTED if a newer build wrote it.
 */
MUST_CHECK enum status txn_record_decode(struct bytes bytes, struct txn_record *out_record);
/* Decodes a record in constant time, and validates only that its parts lie within the bytes. */
MUST_CHECK enum status txn_record_open(struct bytes bytes, struct txn_record *out_record);

/* Returns true for a yes that writes nothing and binds no other group, such as that of a cut. */
static inline bool txn_record_is_releasable(const struct txn_record *record)
{
    return record->state == TXN_STATE_YES && record->participant_count == 1 && record->piece == 0 &&
           record->effects.size == 0;
}

static inline bool txn_state_is_no(enum txn_state state)
{
    return state >= TXN_STATE_NO_CONFLICT && state <= TXN_STATE_NO_VOTE;
}

#endif
