/*
 * A large transaction has too many keys for one entry, or needs whole databases. All of an attempt
 * up to the vote is straight code on the fiber of run.c, which waits there for the groups:
 * it locks databases, fetches rows, runs the commands and sends their effects in pieces (PIECE-1).
 * Only the files of src/gateway/txn include this header.
 */
#ifndef GATEWAY_TXN_FETCHED_LARGE_H
#define GATEWAY_TXN_FETCHED_LARGE_H

#include "gateway/txn/fetched/waits.h"

struct large_group {
    struct call renewal;
    uint64_t lock_id; /* the sequence of the piece that locks the databases */
};

struct txn_large {
    struct txn *t;
    uint32_t locked;    /* bit mask of the databases that all groups have locked */
    bool has_pieces;    /* Some piece with keys has been sent. */
    bool locks_in_turn; /* Asking all groups for their locks at once has taken too long. */
    struct txn_due renewal_due;
    struct txn_due locks_due;
    /* listing.c keeps these. */
    struct omap chunks;
    struct buf filter;      /* of the last listing */
    uint64_t scanned_slots; /* by all listings of this attempt */
    uint8_t listed_database;
    /* consult.c keeps these, for one attempt. */
    struct omap answers;         /* question → the reply of its routine */
    uint64_t routine_count;      /* that it has started */
    uint64_t searched_us;        /* by the commands that have ended */
    uint64_t searching_since_us; /* the start of the running command, less searched_us */
    struct large_group groups[];
};

/* fetched/large.c */
/* Makes a GATEWAY transaction large. A run that is under way goes on with its rows. */
void txn_large_create(struct txn *t);
/* Starts an attempt. A GATEWAY transaction that is not large yet becomes so. */
void txn_large_begin(struct txn *t);
/* On the fiber: does all of the attempt up to the vote on its head. */
void txn_large_run(struct txn *t);
/* Aborts the pieces of an attempt that will not ask for the votes on its head. */
void txn_large_give_up(struct txn *t);
/* Lets a transaction that is large or long lock its databases in its next attempt (PIECE-6). */
void txn_large_escalate(struct txn *t);
void txn_large_destroy(struct txn *t);
/* On the fiber: sends a piece, with TXN_IS_EFFECTS or TXN_WAITS_FOR_LOCKS as its flag. */
MUST_CHECK bool txn_large_send_piece(struct txn *t, struct plan_group *share, unsigned flag);

/* Returns true if the run must end, also because it has found that it needs further databases. */
static inline bool txn_run_is_stopped(const struct txn *t)
{
    return (t->run != NULL && t->run->stop != RUN_GOES_ON) ||
           t->fetched.databases != (t->large != NULL ? t->large->locked : 0);
}

static inline bool txn_large_has_pieces(const struct txn *t)
{
    return t->large != NULL && t->large->has_pieces;
}

static inline bool txn_large_has_locked(const struct txn *t, uint8_t database)
{
    return t->large != NULL && (t->large->locked & 1u << database) != 0;
}

/* Returns the head of a read under the lock that the group at this place has granted. */
static inline struct txn_look txn_large_look(const struct txn *t, uint32_t place)
{
    struct txn_look look = {.lock = t->attempt->id, .time_ms = t->fetched.view.now_ms};
    look.lock.sequence = t->large->groups[place].lock_id;
    return look;
}

/* consult.c, all on the fiber */
/* Runs a command with the policy COMMAND_BY_INDEX, once its database is locked. */
enum command_result txn_consult_run(struct txn *t, struct command_call *call);
/* Implements script_runner.consult for such a command. */
MUST_CHECK bool txn_consult(struct script_runner *runner,
                            const struct command_call *call,
                            struct bytes brief,
                            struct buf *out);

/* listing.c, all on the fiber */
/* Runs a command on whole databases. Without their locks it stops the run, to come back with them.
 */
enum command_result txn_listing_run(struct txn *t, struct command_call *call);
/* If the last listing has this key, calls fn for it and for some that follow, and returns true. */
bool txn_listing_each_from(struct txn *t,
                           uint8_t database,
                           struct bytes key,
                           void (*fn)(struct txn *t, uint8_t database, struct bytes key));

/* fetched/transfer.c */
/* Readies the view for the RENAMEs of a run, which need not be large yet. */
void txn_transfer_begin(struct txn *t);
/* On the fiber: stages the pages of renamed objects. Returns false if the attempt has stopped. */
MUST_CHECK bool txn_transfer_all(struct txn *t, const struct write_set *write_set);

static inline uint64_t txn_piece_bytes(const struct txn_manager *m)
{
    return (uint64_t)TXN_PIECE_BYTES / TXN_PIECE_KEYS * txn_piece_keys(m);
}

/* fetched/pieces.c */
/*
 * On the fiber: divides the compares of a run, and its effects if there is a write set, between
 * pieces and heads, and sends the pieces. Returns false if the attempt has stopped.
 */
MUST_CHECK bool txn_pieces_send(struct txn *t,
                                const struct write_set *write_set,
                                const struct changes *events);

#endif
