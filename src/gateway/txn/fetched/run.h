/* A transaction of the way GATEWAY runs here, on fetched rows. run.c explains how. */
#ifndef GATEWAY_TXN_FETCHED_RUN_H
#define GATEWAY_TXN_FETCHED_RUN_H

#include "base/fiber.h"
#include "command/script/script.h"
#include "gateway/txn/txn.h"
#include "messaging/notify/changes.h"
#include "model/keyspace/view_recorded.h"
#include "model/keyspace/write_set.h"

struct plan_group;

struct txn_fetched {
    /* These last from one attempt to the next. */
    uint32_t databases;   /* bit mask of those that it must lock before it runs */
    unsigned key_runs;    /* runs that have missed keys since it last reserved */
    uint64_t pages;       /* that it fetches, if they are many; otherwise 0 */
    uint64_t added_bytes; /* about what its last run would add to the data */
    uint64_t refresh;     /* of the libraries, which its functions need; 0 before it has asked */
    struct refresh_waiter waiter;
    bool cannot_reserve;
    bool is_out_of_memory; /* A group has said OOM, which its scripts are now told. */
    /* These belong to one attempt. */
    struct view_recorded view; /* the rows */
    struct fiber *fiber; /* It runs the commands. Invariant: NULL unless READING or ANSWERED. */
    uint32_t reserved;   /* So many groups have been asked to reserve its keys. */
    unsigned steps;      /* pauses of the fiber */
    /* These belong to one run of the commands. */
    struct script_runner runner;
    struct buf replies; /* only the error, if has_error or a script has not returned */
    struct command_lookups lookups;
    uint32_t command_at;    /* the index of the command that has run last */
    unsigned growth;        /* TXN_GROWS and TXN_IS_DENIABLE */
    unsigned guessed_steps; /* since it first missed something */
    uint64_t guessed_keys;  /* that it had missed at its last pause */
    bool lacks_memory;      /* The last run did not fit into the memory of some node. */
    bool is_in_commands;    /* The fiber is running them. Invariant: false without a fiber. */
    bool has_error;
    bool has_effects;
    bool fits; /* It has stayed within the limits. */
};

/* Frees the fiber and the rows, and forgets their result. view_recorded_init may follow. */
void txn_gateway_forget(struct txn *t);
/* Returns true if its functions need a refresh of the libraries, which is then under way. */
bool txn_gateway_refresh(struct txn *t);
/* Runs the commands on the fetched rows, then starts a vote or a validation. */
void txn_gateway_run(struct txn *t);
/* On the fiber: runs the commands once, and keeps the effects if no row was missing. */
void txn_gateway_run_once(struct txn *t);
/* On the fiber: adds the rows and pages of an answer about these keys to the recorded view. */
MUST_CHECK bool txn_gateway_record(struct txn *t, struct bytes keys, struct txn_answer *answer);
/* Adds a compare for a key that the run has read. */
void txn_gateway_compare(struct txn *t, struct plan_group *share, struct txn_key key);
/* On the fiber: appends an effect to a share, whose compares must be complete. */
MUST_CHECK bool txn_gateway_keep(struct txn *t, struct plan_group *share, const struct effect *e);
/* On the fiber: calls fn for each effect of a run, and then for each of its events. */
MUST_CHECK bool txn_gateway_each_effect(struct txn *t,
                                        const struct write_set *write_set,
                                        const struct changes *events,
                                        write_set_effect_fn fn,
                                        void *ctx);
/* Appends the error for keys that plan_add_keys has found too many. */
void txn_gateway_write_too_many(struct buf *out);
/* Collects the names of the keys that the client watches. */
void txn_gateway_watched(struct txn *t, struct omap *out_watched);
/* Answers the client after validation has succeeded. */
void txn_gateway_answer(struct txn *t);

#endif
