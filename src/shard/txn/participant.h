/*
 * The participant table holds a group's part in multi-group transactions: votes, outcomes, key
 * locks and finished watermarks (TXN-1 to TXN-13). It is replicated state and changes only when an
 * entry is applied (TXN-1). It knows nothing about values: the caller compares versions, runs
 * commands and applies effects.
 *
 * A transaction has at most one record, and its first vote is final (TXN-2). A record in any state
 * stays until its coordinator's finished watermark passes it (TXN-8, TXN-9).
 */
#ifndef SHARD_TXN_PARTICIPANT_H
#define SHARD_TXN_PARTICIPANT_H

#include "model/format/txn_record.h"

struct participant;

struct participant *participant_create(void);
void participant_destroy(struct participant *p);
/*
 * Fills the empty table of a group that is split off. It learns which start numbers are closed or
 * ended, as END may come to it without a CLOSE (SPLIT-10). Records and watermarks are the parent's.
 */
void participant_inherit(struct participant *child, const struct participant *parent);

/* ---- votes ----------------------------------------------------------------------------------- */

/* Returns the transaction's state in this group: NONE, a recorded state, or FINISHED. */
enum txn_state participant_state(const struct participant *p, const struct txn_id *id);
/* Returns false for NONE and FINISHED. The record is borrowed until the table next changes. */
bool participant_find(const struct participant *p,
                      const struct txn_id *id,
                      struct txn_record *out_record);
/* Returns true if the coordinator's process is dead and may get no new yes vote (TXN-12). */
bool participant_is_closed(const struct participant *p, const struct txn_id *id);
/*
 * Returns true if any of these locks, encoded as in a record, conflicts with a granted lock. Locks
 * on the whole databases that the asker holds itself are ignored.
 */
bool participant_conflicts(const struct participant *p,
                           struct bytes locks,
                           uint32_t lock_count,
                           uint32_t own_databases);
/*
 * Records the vote on a transaction whose state is NONE. A yes takes its locks; it requires that
 * none of them conflicts, no key appears twice, and the coordinator is not closed.
 */
void participant_vote(struct participant *p,
                      const struct txn_id *id,
                      const struct txn_record *record);
/* Does the same with an encoded record, whose reference it takes over. */
void participant_vote_row(struct participant *p, const struct txn_id *id, struct blob *row);
/* Implements CHECK (TXN-6): writes a tombstone if the state is NONE, then returns the state. */
enum txn_state participant_check_or_abort(struct participant *p, const struct txn_id *id);

/* ---- outcomes -------------------------------------------------------------------------------- */

enum participant_outcome {
    PARTICIPANT_APPLIES,     /* The transaction is prepared: apply or discard its effects. */
    PARTICIPANT_REPEATED,    /* The transaction already has this outcome, or is finished. */
    PARTICIPANT_EARLY_ABORT, /* The abort arrived before PREPARE and leaves a tombstone. */
    PARTICIPANT_VIOLATED,    /* The outcome contradicts the record: halt the replica (TXN-7). */
};

/* Returns what a COMMIT or ABORT would mean now, without changing anything. */
enum participant_outcome participant_judge(const struct participant *p,
                                           const struct txn_id *id,
                                           bool is_commit);
/* Records the outcome and releases the locks. Call it only after APPLIES or REFUSES. */
void participant_settle(struct participant *p, const struct txn_id *id, bool is_commit);
/* Replaces the reply of a committed transaction. It is dropped once its coordinator has it. */
void participant_set_reply(struct participant *p, const struct txn_id *id, struct bytes reply);
/* Notes the number that the commit of a transaction that publishes has taken. */
void participant_set_number(struct participant *p, const struct txn_id *id, uint64_t commit_number);

/* ---- sequenced transactions ------------------------------------------------------------------ */

/* Counts those that are prepared. */
uint64_t participant_sequenced_count(const struct participant *p);
/* Returns true if only sequenced transactions hold any of these keys (SEQ-1). */
bool participant_admits_sequenced(const struct participant *p, struct bytes locks);
/* Finds a transaction that locks the key or its database, and is not sequenced. */
bool participant_find_unsequenced(const struct participant *p,
                                  uint8_t database,
                                  struct bytes key,
                                  struct txn_id *out_id);
/* Makes the transaction the latest of each participant, and writes the ids of those before it. */
void participant_sequence(struct participant *p,
                          const struct txn_id *id,
                          struct bytes participants,
                          uint8_t *out_predecessors);

/* ---- pieces of large transactions ------------------------------------------------------------ */

bool participant_has_pieces(const struct participant *p);
/* Finds the first prepared piece of a head whose sequence is above `after`. */
bool participant_next_piece(const struct participant *p,
                            const struct txn_id *head,
                            uint64_t after,
                            struct txn_id *out_id);
/* Returns the bit mask of the databases that the pieces of a head have locked as a whole. */
uint32_t participant_own_databases(const struct participant *p, const struct txn_id *head);

/* ---- finished watermarks --------------------------------------------------------------------- */

/*
 * Raises the coordinator's finished watermark and drops the records up to it. A lower watermark
 * than before changes nothing. Returns false if one of those transactions is still prepared here;
 * the replica must then halt (TXN-10).
 */
MUST_CHECK bool participant_raise(struct participant *p,
                                  uint32_t node,
                                  uint32_t start_number,
                                  uint64_t watermark);
/*
 * Implements CLOSE (TXN-12) for this and all older start numbers of the node. Returns how many of
 * their transactions are still prepared.
 */
uint64_t participant_close(struct participant *p, uint32_t node, uint32_t start_number);
/*
 * Forgets this and all older start numbers of the node, once all groups have closed them and none
 * has a prepared transaction of theirs. Returns false if that does not hold in this group; the
 * replica must then halt.
 */
MUST_CHECK bool participant_end(struct participant *p, uint32_t node, uint32_t start_number);

/* ---- locks and prepared transactions --------------------------------------------------------- */

/*
 * Finds the transaction that locks the key or its whole database; for a shared lock, one of the
 * holders. Returns false if the key is not locked. This call takes no lock.
 */
bool participant_find_lock(const struct participant *p,
                           uint8_t database,
                           struct bytes key,
                           struct txn_id *out_id,
                           bool *out_is_exclusive);
/* Returns true if the database, or any key in it, is locked. */
bool participant_has_locks(const struct participant *p, uint8_t database);
uint64_t participant_prepared_count(const struct participant *p);
/* Returns the total size of the records of prepared transactions. */
uint64_t participant_prepared_bytes(const struct participant *p);
/* Counts the records in all states, in linear time. */
uint64_t participant_record_count(const struct participant *p);
struct prepared {
    struct txn_id id;
    struct txn_id head; /* the same, unless it is a piece */
    struct txn_record record;
    const struct omap_node *at;
};
/* Steps through them in id order, from all zeros on. The table must not change meanwhile. */
bool participant_next_prepared(const struct participant *p, struct prepared *inout);
/* A piece is *tentative* unless its head has a yes here. Then no group can have committed it. */
static inline bool participant_is_tentative(const struct participant *p,
                                            const struct prepared *vote)
{
    enum txn_state head =
        vote->record.piece > 0 ? participant_state(p, &vote->head) : TXN_STATE_YES;
    return head != TXN_STATE_YES && head != TXN_STATE_COMMITTED;
}

/* ---- the table as rows, for write-backs and snapshots (docs/internals/disk-format.md)
 * ------------------ */

/*
 * Calls row() for each row of kind TXN that changed since the last save or load. A NULL value
 * deletes the row. Sequence 0 names a coordinator's finished watermark; start number 0 names the
 * row that says which start numbers of a node are closed.
 */
void participant_save(struct participant *p,
                      void (*row)(void *ctx, const struct txn_id *id, struct blob *value),
                      void *ctx);
/*
 * Loads one row. Start with an empty table and pass the rows in key order. Returns CORRUPT for an
 * invalid row and UNSUPPORTED for a row of a newer build.
 */
MUST_CHECK enum status participant_load(struct participant *p,
                                        const struct txn_id *id,
                                        struct bytes value);

/* Returns the number of rows that the table occupies once it is fully saved. */
uint64_t participant_rows(const struct participant *p);

/* Returns the memory in use, in bytes. */
uint64_t participant_memory(const struct participant *p);
/* Returns a hash of the content, which tests use to compare replicas. */
uint64_t participant_hash(const struct participant *p);

#endif
