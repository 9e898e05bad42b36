/*
 * A transaction that has a script or is large runs as straight code on the fiber of run.c,
 * and waits there for the groups whenever it lacks a row or a page. Only the files of
 * src/gateway/txn include this header.
 */
#ifndef GATEWAY_TXN_FETCHED_WAITS_H
#define GATEWAY_TXN_FETCHED_WAITS_H

#include "gateway/txn/fetched/predict.h"
#include "gateway/txn/internal.h"

/* A script gets this much more time for each key that it has needed or listed. */
#define TXN_KEY_US 50u
/* A run that should not guess waits for keys at least so many times. */
#define TXN_PATIENCE_MIN 16u

/* An attempt ends before its vote for the first of these reasons that it meets. */
enum run_stop {
    RUN_GOES_ON,
    RUN_CONFLICT, /* A key has changed or is locked, a group has split, or an answer is missing. */
    RUN_ERROR,    /* The client gets `error`. */
    RUN_GIVEN_UP, /* The txn is being freed, so nothing may be sent any more. */
};

struct run_group {
    struct call call;
    struct buf keys; /* of the ROWS that is being gathered, or is in flight */
};

struct txn_run {
    enum run_stop stop;
    uint32_t awaited; /* calls that the fiber waits for */
    struct buf error;
    bool is_error_of_group; /* A group has answered with `error`. */
    /* fetch.c keeps these. */
    bool cannot_predict;   /* A fetch with predicted keys has failed. */
    uint32_t batch_keys;   /* A fetch asks for at most so many. */
    uint32_t guesses;      /* runs of this attempt that have guessed */
    uint64_t charged;      /* its part of manager.large_bytes */
    uint64_t patience;     /* A run waits for keys so many times, before it guesses. */
    uint64_t patience_min; /* It grows when a run names other keys than the one before. */
    uint64_t sure_gets;    /* that of the view after the run before */
    uint64_t waits;        /* for keys, in this run */
    uint64_t granted_us;   /* what each run of a script gets on top of its time */
    uint64_t needed_keys;  /* waited for or guessed, in all runs */
    struct omap page_runs; /* extent → how often its pages have been fetched */
    struct omap versions;  /* unless the plan is large: key name → its version, for validation */
    struct predictor predictor;
    const struct command_call *call; /* the command that a script is calling, or NULL */
    struct run_group *groups[];      /* by txn_run_place; each is NULL until it is needed */
};

/* fetched/waits.c */
/* Readies t->run for an attempt, and creates it for the first. */
void txn_run_begin(struct txn *t);
void txn_run_destroy(struct txn *t);
struct run_group *txn_run_group(struct txn *t, uint32_t place);
/* On the fiber: pauses it. Returns false if it must end now. */
MUST_CHECK bool txn_run_pause(struct txn *t);
/* On the fiber: these end the attempt, unless it has a reason already. They return false. */
bool txn_run_stop(struct txn *t, enum run_stop why);
bool txn_run_refuse(struct txn *t, const char *what, uint64_t limit);
/* On the fiber: returns the call for a request to a group, which txn_run_wait waits for. */
struct call *txn_run_ask(struct txn *t, uint32_t place);
/* On the fiber: waits for all answers. Returns false if the attempt has stopped. */
MUST_CHECK bool txn_run_wait(struct txn *t);

static inline bool txn_run_is_waiting(const struct txn *t)
{
    return t->run != NULL && t->run->awaited > 0;
}

/* Returns the place of a slot's group among all groups, and so also in a large plan. */
static inline uint32_t txn_run_place(const struct txn *t, uint16_t slot)
{
    return plan_owner(&t->plan, t->m, slot) - 1;
}

/* fetch.c, all on the fiber */
extern const struct view_source txn_fetch_source;
/* Asks a group to read a locked database. The body is that of struct txn_look. */
void txn_fetch_look(struct txn *t, uint32_t place, bool is_scan, struct bytes body);
/* Asks a group for keys of one database, as txn_key_append has written them. */
void txn_fetch_ask(struct txn *t, uint32_t place, uint8_t database, struct bytes keys);
/* If a group's refusal of a fetch has stopped the attempt, lets it go on and returns true. */
bool txn_fetch_forgive(struct txn *t);
/* Accounts for what has been fetched. Returns false, and stops the attempt, beyond the limits. */
MUST_CHECK bool txn_fetch_fits(struct txn *t);
/* Gives the scripts more time for so many further keys. */
void txn_fetch_grant(struct txn *t, uint64_t keys);
/* Returns how many keys a run may guess. */
uint64_t txn_fetch_guesses_max(const struct txn *t);
/* Runs the commands until a run has had all its rows, or the attempt has stopped. */
void txn_fetch_run(struct txn *t);
/* Forgets all that the attempt has fetched. */
void txn_fetch_forget(struct txn *t);
/* Counts further keys as needed, which may make the plan large. Returns false if that stops it. */
MUST_CHECK bool txn_fetch_count(struct txn *t, uint64_t keys);

/* used_keys.c, all on the fiber of a plan with scripts that is not large */
/* Keeps the versions that a group has sent for these keys. Returns false if they do not match. */
MUST_CHECK bool txn_used_note_versions(struct txn *t, struct bytes keys, struct bytes versions);
/* Makes the keys of the plan spare, unless they are reserved. */
void txn_used_begin(struct txn *t);
/* Gives the plan the keys that the attempt has used, and their groups. Returns false if it cannot.
 */
MUST_CHECK bool txn_used_adopt(struct txn *t);
/* Ends the attempt, because its keys do not fit into a plan that is not large. Returns false. */
bool txn_used_refuse(struct txn *t);

#endif
