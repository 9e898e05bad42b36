/* The shard's transaction code shares these definitions. Include this only within src/shard. */
#ifndef SHARD_TXN_INTERNAL_H
#define SHARD_TXN_INTERNAL_H

#include "model/format/txn_message.h"
#include "shard/shard_internal.h"

/* A gateway's clock may be at most this far ahead of the leader's (ORD-4). */
#define SHARD_CLOCK_AHEAD_MS 500u

/* Returns true if a command of the entry that is being applied may not bring this time. */
static inline bool shard_is_too_far_ahead(const struct shard *s, uint64_t time_ms)
{
    return time_ms > s->state.time_ms && time_ms > s->progress.stamp_ms + SHARD_CLOCK_AHEAD_MS;
}
/*
 * Limits the effects, replies and locks of a prepared transaction, whose row must fit into a
 * snapshot chunk.
 */
#define SHARD_TXN_RECORD_BYTES LIMIT_PREPARED_BYTES
/*
 * Limits the total size of a group's prepared transactions, unless there is only one. Every replica
 * keeps them in memory, and they may arrive faster than their outcomes.
 */
#define SHARD_TXN_PREPARED_BYTES LIMIT_GROUP_PREPARED_BYTES
/* A large transaction may raise that total to this, which has room for its locks as well. */
#define SHARD_TXN_PIECES_BYTES LIMIT_GROUP_PIECES_BYTES
/* Limits the encoded size of one transaction command in an entry. */
#define SHARD_TXN_REQUEST_BYTES (LIMIT_COMMAND_BYTES + MIB)
/* Limits the reply of ROWS, which must fit into a message between nodes. */
#define SHARD_TXN_ROWS_BYTES LIMIT_FETCHED_ROWS_BYTES
/* Limits the number of keys that one PREPARE locks. */
#define SHARD_TXN_LOCKS LIMIT_OLD_KEYS

/* ---- shard_keys.c ---------------------------------------------------------------------------- */

/*
 * Validates the argument of an internal command. Returns CORRUPT if it is invalid and UNSUPPORTED
 * if a newer build wrote it. After OK, decoding its parts cannot fail.
 */
MUST_CHECK enum status shard_validate(struct shard *s,
                                      const struct command *command,
                                      struct bytes argument);

/* Decodes an argument that shard_validate has validated. */
static inline struct txn_work shard_work_in(struct bytes argument)
{
    struct txn_work work;
    enum status status = txn_work_open(argument, &work);
    ensure(status == STATUS_OK);
    return work;
}

/* Iterates over the commands of a transaction. The current one's arguments are in s->body_args. */
struct body {
    struct entry_reader reader;
    struct shard_command c;
    struct bytes encoded;
    uint32_t left;
    enum status status; /* says why the iteration has ended early */
    bool has_scripts;   /* It is that of a SCRIPTRUN. */
    bool needs_keys;    /* A command on a whole database is invalid. */
};

static inline struct body body_of(const struct txn_work *work)
{
    struct body b = {.left = work->command_count};
    entry_reader_of(work->body, &b.reader);
    return b;
}

static inline struct body body_of_scripts(const struct txn_work *work)
{
    struct body b = body_of(work);
    b.has_scripts = true;
    return b;
}

/* Returns false at the end of the body, or at an invalid command. */
bool body_try_next(struct shard *s, struct body *b);

/* Does the same for a body that shard_validate has validated. */
static inline bool body_next(struct shard *s, struct body *b)
{
    bool has_next = body_try_next(s, b);
    ensure(b->status == STATUS_OK);
    return has_next;
}

bool shard_each_work_key(struct shard *s,
                         const struct txn_work *work,
                         command_key_fn fn,
                         void *ctx);
/* Visits keys that txn_key_append has written. */
bool shard_each_listed_key(struct shard *s, struct bytes keys, command_key_fn fn, void *ctx);
struct shard_databases shard_work_databases(const struct txn_work *work);

/* Decodes the SCAN in a TXNREAD, with its arguments into s->body_args. */
MUST_CHECK enum status shard_read_scan(struct shard *s,
                                       const struct txn_look *look,
                                       struct shard_command *out);

/* ---- vote_locks.c ---------------------------------------------------------------------------- */

/*
 * Appends one lock per key, in the strongest mode needed (TXN-3). Returns the number of locks, and
 * the bit mask of the databases in which the work names a key.
 */
uint32_t shard_collect_locks(struct shard *s,
                             const struct txn_work *work,
                             struct buf *out,
                             uint32_t *out_databases);

/* ---- staging.c ------------------------------------------------------------------------------- */

/* Returns false for pages that do not continue their extent, and for a head that has lost some. */
bool shard_staging_allows(const struct shard *s, const struct txn_work *work);
/* Returns those of a gateway's effects that its record keeps. They may be in the empty `scratch`.
 */
struct bytes shard_staging_kept(const struct shard *s,
                                const struct txn_work *work,
                                struct buf *scratch);
/* Writes the pages that a PREPARE stages, if any. It may pause first, as view_copy does. */
MUST_CHECK bool shard_staging_write(struct shard *s, const struct txn_work *work);
/* Leaves the pages that a piece has staged, if any, to their object or to a chore. */
void shard_staging_end(struct shard *s, const struct txn_id *id, bool is_commit);

/* ---- votes.c --------------------------------------------------------------------------------- */

/* These apply EXEC and the writes whose names begin with TXN. */
shard_run_fn shard_exec_apply;
shard_run_fn shard_reserve_apply;
shard_run_fn shard_prepare_apply;
shard_run_fn shard_order_apply; /* those whose argument is a struct txn_order */
bool shard_has_locks_in(const struct shard *s, uint32_t databases);
/* Returns the effects that this COMMIT would write next: its record's, or those of a piece. */
struct bytes shard_commit_effects(const struct shard *s, struct bytes argument);
/* Returns their size, together with that of the pages in pieces. */
uint64_t shard_commit_bytes(const struct shard *s, struct bytes argument);
/*
 * Hides the due fields of keys whose compares have passed, as their run may have done (EXP-8). That
 * changes versions, so the command must be past its last pause.
 */
void shard_txn_hide_fields(struct shard *s, const struct txn_work *work);
/*
 * Deletes the transaction's expired keys before anything is compared or counted. A replica that
 * starts the transaction again would otherwise find fewer of them than one that does not (STEP-4).
 * It hides due fields too, but for effects only those of watched keys (EXP-8).
 * Reports whether the transaction may have to pause, and returns false on NOT_CACHED.
 */
MUST_CHECK bool shard_txn_settle_keys(struct shard *s,
                                      const struct txn_work *work,
                                      bool *out_is_heavy);
/*
 * Applies effects, or without them the write set, to the rows. Every key that they delete counts as
 * having existed (TXN-22). It may pause before it writes.
 */
MUST_CHECK enum status shard_txn_do_effects(struct shard *s, const struct bytes *effects);

/* ---- sequenced.c ----------------------------------------------------------------------------- */

/* Returns false if a PREPARE is sequenced only in part, or has what could fail after its vote. */
bool sequenced_is_valid(const struct txn_work *work);
bool sequenced_detail_is_valid(const struct shard *s, enum command_id id, struct bytes detail);
/* Returns the record that an EXECUTE with this argument would run, or all zeros. */
struct txn_record sequenced_record_of(const struct shard *s, struct bytes argument);

/* ---- writes/space.c -------------------------------------------------------------------------- */

/* Returns true if the disks have space for these commands. */
bool shard_has_space_for_work(struct shard *s, const struct txn_work *work);

/* ---- writes/grow.c --------------------------------------------------------------------------- */

/* Returns true if some command may write more than its own size. All replicas agree on this. */
bool shard_work_grows(const struct txn_work *work);

/* ---- execute.c ------------------------------------------------------------------------------- */

/* These answer EXECREAD, VERSIONS, ROWS and TXNREAD. */
shard_run_fn shard_read_exec;
shard_run_fn shard_read_versions;
shard_run_fn shard_read_rows;
shard_run_fn shard_read_locked;

/* Holds the state for running the commands of one body in order. exec_init initializes it. */
struct exec {
    /* The caller sets these inputs. */
    struct view *view;
    uint64_t now_ms;
    uint64_t seed;
    struct write_set *write_set; /* If this is set, what the view writes into it is limited. */
    struct recency *recency;     /* set only for a read (EVICT-15) */
    uint64_t budget;             /* 0 unless the whole run can still be refused (MEM-5) */
    uint64_t read_budget;        /* If it cannot, each command that only reads still can. */
    /* exec_run sets these results. */
    struct command_walked walked;
    struct buf replies;
    uint32_t reply_count;
    bool is_over_budget;  /* The run stopped early for that, and writes_too_much is set too. */
    bool is_too_large;    /* Some replies were replaced by errors because of their size. */
    bool writes_too_much; /* The run stopped early, and its writes must be discarded. */
    bool is_fenced;       /* A guard has failed and ended the run. Its error counts as the first. */
    bool has_failed;      /* A handler failed; the next two fields locate the first error. */
    size_t error_at;
    size_t error_bytes;
};

void exec_init(struct exec *e, struct view *view, uint64_t now_ms, uint64_t seed);
void exec_deinit(struct exec *e);
/* Runs the commands of the body. Returns false if the view reports NOT_CACHED. */
MUST_CHECK bool exec_run(struct shard *s, struct exec *e, const struct txn_work *work);

struct comparison {
    bool differs;        /* Some version does. */
    bool is_watched;     /* That of a watched key does. */
    bool has_due_fields; /* Some key has fields that are due and not hidden. */
};

/* Looks up the keys of all compares, in order. Returns false if the view reports NOT_CACHED. */
MUST_CHECK bool exec_compare(struct shard *s,
                             struct view_local *view,
                             const struct txn_work *work,
                             struct comparison *out);
/* Returns true if the transaction must have no effect, and answer with exec_error. */
static inline bool exec_is_undone(const struct exec *e, const struct txn_work *work)
{
    return e->is_fenced || (e->has_failed && (work->flags & TXN_STRICT) != 0);
}
static inline struct bytes exec_error(const struct exec *e)
{
    return bytes_of(e->replies.data + e->error_at, e->error_bytes);
}
/* Returns the replies of a finished run, or the error that undoes it. Both are borrowed. */
struct txn_answer exec_outcome(const struct exec *e, const struct txn_work *work);
/* Writes the answer as one RESP bulk. */
void exec_answer(struct buf *reply, const struct txn_answer *answer);

/* ---- told_time.c ----------------------------------------------------------------------------- */

/* Raises the group's highest time, as work is applied. */
void shard_take_told_time(struct shard *s, const struct txn_work *work);
/* Forgets a highest time that is void, as the group's time is set back. */
void shard_rewind_told_time(struct shard *s, uint64_t stamp_ms);
/* Returns whether the leader may propose work that has called TIME, and notes that it does. */
MUST_CHECK bool shard_admit_told_time(struct shard *s, const struct txn_work *work);

#endif
