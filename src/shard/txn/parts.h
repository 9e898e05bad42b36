/* Only this folder, the table of parts and the tests see these fields. */
#ifndef SHARD_TXN_PARTS_H
#define SHARD_TXN_PARTS_H

#include "model/format/partial_cut.h"
#include "shard/txn/internal.h"
#include "shard/txn/reservations.h"

struct cooldown {
    uint32_t databases; /* These are locked in group 1, or cool down. */
    uint32_t cooling;   /* Invariant: a part of those. */
    /* A locked database has had its lock since this time, and one that cools down waits for it. */
    uint64_t times_us[DATABASES_STORED];
    struct shard_timer timer;
};

struct lock_queue {
    struct list writes;       /* struct shard_request, in the order they will be served */
    struct list reads;        /* struct shard_request, in arrival order */
    struct omap names;        /* keys, databases and order tokens of the queued writes */
    struct omap order_tokens; /* order tokens of the queued reads */
    uint32_t write_count;     /* Invariant: the length of `writes`. */
    uint32_t read_count;      /* Invariant: the length of `reads`. */
    uint64_t write_bytes;
    /* Maps each key that an unapplied PREPARE may lock to the number of the last such proposal. */
    struct omap tail;
    size_t deferred_bytes;   /* of the names that enter `tail` only if somebody asks */
    uint32_t tail_sequenced; /* So many of the unapplied PREPAREs are sequenced. */
    uint32_t tail_count;     /* number of unapplied PREPAREs; `tail` is empty without any */
    bool is_inheriting;      /* Entries of an earlier leader are not applied yet. */
    bool has_changed;        /* A lock may have been released, so the queue must be rechecked. */
    struct reservations reserved;
    struct shard_timer lapse_timer; /* Invariant: it runs while a key is reserved. */
    uint64_t ticket;                /* of the write that is being checked */
    struct buf name;                /* scratch */
    struct cooldown cooldown;
};

shard_fn lock_queue_init;
shard_fn lock_queue_deinit;
/* Judges the queued writes again, and nothing else. */
void lock_queue_release_writes(struct shard *s);
void lock_queue_check(const struct shard *s);
void cut_hold_check(const struct shard *s);
void shard_prepared_check(const struct shard *s);
/* Refuses all, and makes a new leader queue writes until its inherited entries are applied. */
shard_fn lock_queue_inherit;
/* Returns the work of the command in s->args if it is a PREPARE, and otherwise all zeros. */
struct txn_work lock_queue_prepare_of(const struct shard *s, const struct command *command);

/* ---- votes.c --------------------------------------------------------------------------------- */
/* Answers with the recorded state and replies, or with NONE or FINISHED if there is no record. */
void vote_answer_recorded(struct shard *s, const struct txn_id *id, struct buf *reply);
/* Halts on a protocol violation: the state of this replica, or of another, cannot be trusted. */
enum status vote_violated(struct shard *s, const struct txn_id *id, const char *rule);
/* Records an outcome whose effects are written, and frees the locks. */
void vote_settle(struct shard *s, const struct txn_id *id, bool is_commit);
/* Runs a body and writes its effects, after shard_txn_settle_keys. */
MUST_CHECK enum status shard_txn_run(struct shard *s,
                                     struct exec *e,
                                     const struct txn_work *work,
                                     bool is_heavy);

/* ---- sequenced.c ----------------------------------------------------------------------------- */
/* Returns the argument of its PREPARE while a sequenced transaction is prepared, else no bytes. */
struct bytes sequenced_work(const struct shard *s, const struct txn_id *id);
/* Returns the budget of the entry if it holds for sequenced transactions, or else 0 (SEQ-4). */
uint64_t sequenced_budget(const struct shard *s);
bool sequenced_has_known_size(struct shard *s, const struct txn_work *work);
/* These apply SEQUENCE and EXECUTE. */
void sequenced_place(struct shard *s, const struct txn_order *order);
MUST_CHECK enum status sequenced_execute(struct shard *s,
                                         const struct txn_order *order,
                                         const struct command_call *call);

/* ---- sequence_queue.c ------------------------------------------------------------------------ */
struct sequence_queue {
    struct list waiting;    /* struct shard_request */
    uint32_t count;         /* Invariant: the length of `waiting`. */
    struct txn_id gathered; /* of the latest EXECUTE */
};

shard_fn sequence_queue_init;
shard_fn sequence_queue_release;
shard_fn sequence_queue_refuse;
/* Gathers, queues or refuses an EXECUTE. */
void sequence_queue_submit(struct shard *s, struct shard_request *r);
void sequence_queue_check(const struct shard *s);

/* ---- drain.c --------------------------------------------------------------------------------- */
struct drain {
    bool has_waiters;        /* Requests waited for keys when the last turn ended. */
    bool has_unjudged;       /* A sequenced PREPARE is queued until the end of this one. */
    struct cutoffs *cutoffs; /* NULL except while those are judged */
    struct omap
        expiring; /* Maps a drained key to the proposal with its expiry, which a read awaits. */
};

shard_fn drain_deinit;
bool drain_delays(struct shard *s, const struct txn_work *work);
void drain_check(const struct shard *s);

/* ---- cut_hold.c ------------------------------------------------------------------------------ */
enum cut_phase {
    CUT_NONE,
    CUT_WAITS,
    CUT_DRAINS,
    CUT_LOCKS,
};

struct cut_hold {
    enum cut_phase phase; /* NONE unless this node leads */
    struct txn_id id;     /* all zeros for a plain command */
    uint32_t hold_ms;
    uint64_t release; /* the proposal of its lapse while that waits to be proposed, or 0 */
    bool has_lapsed;  /* That is in the log, so what is logged now finds no lock of this cut. */
    struct lost_groups lost;  /* none unless the cut is partial */
    struct shard_timer timer; /* Invariant: it runs in WAITS and DRAINS, and never in NONE. */
    struct shard_timer gate;  /* While it runs, large transactions get no further (BACKUP-14). */
    uint64_t last_vote;       /* the last proposal with a PREPARE that is no piece */
};

static inline bool cut_holds_votes(const struct cut_hold *h)
{
    return h->phase == CUT_DRAINS || h->phase == CUT_LOCKS;
}

/* Returns true if a cut has locked all databases in the applied state. */
bool cut_has_locks(const struct shard *s);
/* Returns true if the PREPARE of a cut need not wait for any open vote (BACKUP-12, BACKUP-13). */
bool cut_passes_votes(struct shard *s, const struct txn_work *work);
/* Returns true if this is the plain command of a cut, and the same holds for it. */
bool cut_passes_plainly(const struct shard *s, const struct command *command);
/* Returns true if this is the head of a large transaction, and a cut has passed it. */
bool cut_bars_head(const struct shard *s, const struct txn_work *work);
/* Returns true if a cut would have to wait for a large transaction. */
bool cut_meets_large(const struct shard *s);
/* Returns true if the command in s->args is of a large transaction, and waits for a cut. */
bool cut_hold_delays_large(const struct shard *s, const struct command *command);
/* Moves on to the phase that the applied state allows. It may gather a command. */
void cut_hold_update(struct shard *s);
/* Returns true if the PREPARE of a cut has to stay in the lock queue. */
bool cut_hold_delays(const struct shard *s, const struct txn_work *cut, bool are_databases_free);
/* Returns true if this pessimistic PREPARE must vote no instead of waiting (BACKUP-9). */
bool cut_hold_turns_away(const struct shard *s, const struct txn_work *work);
/* Notes that the PREPARE of a cut joins a proposal. Returns false if it must vote no. */
MUST_CHECK bool cut_hold_lock(struct shard *s, const struct txn_work *cut);

/* ---- cooldown.c ------------------------------------------------------------------------------ */
/* Returns true for the piece with which a large transaction locks databases (PIECE-4). */
static inline bool shard_locks_databases(const struct txn_work *work)
{
    const unsigned flags = TXN_IS_LARGE | TXN_WAITS_FOR_LOCKS;
    return (work->flags & flags) == flags && work->piece != 0;
}

/* Call this for each PREPARE that joins a proposal, with the databases that it locks. */
void cooldown_note_lock(struct shard *s, const struct txn_work *work, uint32_t databases);
/* Returns true if this PREPARE has to wait for an earlier lock and its cool-down. */
bool cooldown_delays(const struct shard *s, const struct txn_work *work, uint32_t databases);
/* Begins the cool-down of the databases that have been released, and ends those that are over. */
shard_fn cooldown_update;

/* ---- prepared.c ------------------------------------------------------------------------------ */
struct vote_ages {
    /* Maps an id to the time and number of its vote. Invariant: only open votes, none restored. */
    struct omap since;
    uint64_t last; /* local number of the last yes vote applied; starts at 1 */
};

void shard_prepared_init(struct shard *s);
/* Returns true if a vote up to this number is open, other than a tentative piece. */
bool shard_prepared_has_firm(const struct shard *s, uint64_t number);
/* These note that a yes vote, or its outcome, has been applied just now. */
void shard_prepared_add(struct shard *s, const struct txn_work *work);
void shard_prepared_remove(struct shard *s, const struct txn_id *id);

#endif
