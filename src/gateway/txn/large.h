/*
 * A large transaction has too many keys for one entry, or needs whole databases. All of an attempt
 * up to the vote is straight code on the fiber of run_fetched.c, which waits there for the groups:
 * it locks databases, fetches rows, runs the commands and sends their effects in pieces (PIECE-1).
 * Only the files of src/gateway/txn include this header.
 */
#ifndef GATEWAY_TXN_LARGE_H
#define GATEWAY_TXN_LARGE_H

#include "gateway/txn/internal.h"

/* A script gets this much more time for each key that it has needed or listed. */
#define TXN_KEY_US 50u
/* A run that should not guess fetches at least so many keys one by one. */
#define TXN_PATIENCE_MIN 16u

/* An attempt ends before its vote for the first of these reasons that it meets. */
enum large_stop {
    LARGE_GOES_ON,
    LARGE_CONFLICT, /* A key has changed or is locked, or an answer is missing. */
    LARGE_ERROR,    /* The client gets `error`. */
    LARGE_GIVEN_UP, /* The txn is being freed, so nothing may be sent any more. */
};

struct large_group {
    struct call renewal;
    struct buf keys;  /* of the ROWS that is being gathered, or is in flight */
    uint64_t lock_id; /* the sequence of the piece that locks the databases */
};

struct txn_large {
    struct txn *t;
    enum large_stop stop;
    struct buf error;
    uint32_t locked;        /* bit mask of the databases that all groups have locked */
    uint32_t awaited;       /* readings that the fiber waits for */
    bool has_pieces;        /* Some piece with keys has been sent. */
    bool is_error_of_group; /* A group has answered with `error`. */
    struct txn_due renewal_due;
    uint64_t charged; /* its part of manager.large_bytes */
    /* fetch.c keeps these. */
    uint64_t patience;     /* So many keys of a run are fetched one by one, before it guesses. */
    uint64_t patience_min; /* It grows when a run names other keys than the one before. */
    uint64_t sure_gets;    /* that of `recorded` after the run before */
    uint32_t batch_keys;   /* A fetch asks for at most so many. */
    uint64_t fetched_keys; /* one by one, in this run */
    uint64_t granted_us;   /* what each run of a script gets on top of its time */
    uint64_t needed_keys;  /* one by one or after a guess, in all runs */
    struct omap page_runs; /* extent → how many pages its next fetch brings */
    /* listing.c keeps these. */
    struct omap chunks;
    struct buf filter;      /* of the last listing */
    uint64_t scanned_slots; /* by all listings of this attempt */
    uint8_t listed_database;
    struct large_group groups[];
};

/* large.c */
/* Starts an attempt. A GATEWAY transaction that is not large yet becomes so. */
void txn_large_begin(struct txn *t);
/* On the fiber: does all of the attempt up to the vote on its head. */
void txn_large_run(struct txn *t);
/* Goes on after a run for which txn_large_is_stopped holds. May free t. */
void txn_large_end(struct txn *t);
/* Aborts the pieces of an attempt that will not ask for the votes on its head. */
void txn_large_give_up(struct txn *t);
/* Lets a transaction that is large or long lock its databases in its next attempt (PIECE-6). */
void txn_large_mind_failure(struct txn *t);
void txn_large_destroy(struct txn *t);
/* On the fiber: pauses it. Returns false if it must end now. */
MUST_CHECK bool txn_large_pause(struct txn *t);
/* On the fiber: these end the attempt, unless it has a reason already. They return false. */
bool txn_large_stop(struct txn *t, enum large_stop why);
bool txn_large_refuse(struct txn *t, const char *what, uint64_t limit);
/* On the fiber: returns the call for a request to a group, which txn_large_wait waits for. */
struct call *txn_large_ask(struct txn *t, uint32_t place);
/* On the fiber: waits for all answers. Returns false if the attempt has stopped. */
MUST_CHECK bool txn_large_wait(struct txn *t);
/* On the fiber: sends a piece, with TXN_IS_EFFECTS or TXN_WAITS_FOR_LOCKS as its flag. */
MUST_CHECK bool txn_large_send_piece(struct txn *t, struct plan_group *share, unsigned flag);

/* Returns true if the run must end, also because it has found that it needs further databases. */
static inline bool txn_large_is_stopped(const struct txn *t)
{
    return t->large != NULL ? t->large->stop != LARGE_GOES_ON || t->databases != t->large->locked
                            : t->databases != 0;
}

static inline bool txn_large_is_waiting(const struct txn *t)
{
    return t->large != NULL && t->large->awaited > 0;
}

static inline bool txn_large_has_pieces(const struct txn *t)
{
    return t->large != NULL && t->large->has_pieces;
}

static inline bool txn_large_has_locked(const struct txn *t, uint8_t database)
{
    return t->large != NULL && (t->large->locked & 1u << database) != 0;
}

/* A large plan has all groups. */
static inline uint32_t txn_large_place(const struct txn *t, uint16_t slot)
{
    return router_group_of_slot(t->m->router, slot) - 1;
}

/* fetch.c, all on the fiber */
extern const struct view_source txn_fetch_source;
/* Asks a group to read a locked database. The body is that of struct txn_look. */
void txn_fetch_look(struct txn *t, uint32_t place, bool is_scan, struct bytes body);
/* Fetches the keys that a run has guessed. Returns false if the attempt has stopped. */
MUST_CHECK bool txn_fetch_missed(struct txn *t);
/* Accounts for what has been fetched. Returns false, and stops the attempt, beyond the limits. */
MUST_CHECK bool txn_fetch_fits(struct txn *t);
/* Gives the scripts more time for so many further keys. */
void txn_fetch_grant(struct txn *t, uint64_t keys);
/* Returns how many keys a run may guess. */
uint64_t txn_fetch_guesses_max(const struct txn *t);

/* listing.c, all on the fiber */
/* Runs a command on whole databases. Without their locks it stops the run, to come back with them.
 */
enum command_result txn_listing_run(struct txn *t, struct command_call *call);
/* If the last listing has this key, calls fn for it and for some that follow, and returns true. */
bool txn_listing_each_from(struct txn *t,
                           uint8_t database,
                           struct bytes key,
                           void (*fn)(struct txn *t, uint8_t database, struct bytes key));

/* pieces.c */
/*
 * On the fiber: divides the compares of a run, and its effects if there is a write set, between
 * pieces and heads, and sends the pieces. Returns false if the attempt has stopped.
 */
MUST_CHECK bool txn_pieces_send(struct txn *t,
                                const struct write_set *write_set,
                                const struct changes *events);

#endif
