/*
 * The gateway's side of transactions over any keys (docs/internals/transactions.md). Each node has
 * one manager. It coordinates the transactions of this node's clients, recovers those that other
 * coordinators left prepared in groups led here, and tells groups which records they may forget.
 */
#ifndef GATEWAY_TXN_TXN_H
#define GATEWAY_TXN_TXN_H

#include "gateway/router/router.h"
#include "model/format/txn_message.h"

#define TXN_PARTICIPANTS_MAX LIMIT_GROUPS
/* Below LEVEL_LARGE, a transaction names at most this many keys, watched ones included. */
#define TXN_KEYS_MAX LIMIT_OLD_KEYS
/* This bounds commands and watched keys together, so that they fit into one internal command. */
#define TXN_BYTES_MAX LIMIT_TRANSACTION_BYTES
/*
 * After this many no(conflict) votes a transaction becomes pessimistic. One is enough: waiting in
 * the lock queue takes no longer than a back-off, and under contention every failed attempt costs
 * all clients log entries and syncs.
 */
#define TXN_CONFLICTS_MAX 1u
/* A transaction is recovered once it has been prepared for this long in a group led here. */
#define TXN_RECOVERY_MS 500u
/* If its coordinator is alive, a successor waits at least this many round trips for it. */
#define TXN_RECOVERY_TRIPS 4u
/*
 * Recovery waits this long instead while the coordinator is known to be alive, because the
 * transaction may be in the lock queue of another group (TXN-16).
 */
#define TXN_RECOVERY_HEARD_MS 5000u
#define TXN_RECOVERY_HEARD_TRIPS 40u

struct census;
struct routines;
struct settings;
struct txn_manager;

struct txn_options {
    uint32_t node;
    /* The start number must be on disk, and above all earlier ones of this node (TXN-11). */
    uint32_t start_number;
    uint64_t sequence_base; /* Sequences, and the serials of extents, lie above it (DUP-1). */
    const struct slot_table *slots;    /* borrowed for the manager's lifetime */
    const struct router_group *groups; /* borrowed likewise */
    /* This is borrowed. It is the level that all nodes have confirmed; NULL means the first. */
    const uint32_t *level;
    const bool *may_have_lost; /* Some group may have lost entries (RECOVER-5); may be NULL. */
    struct scripts *scripts;   /* borrowed; NULL if no script is ever submitted */
    struct routines *routines; /* borrowed; NULL if no search is ever submitted */
    const struct settings *settings; /* borrowed, for the time of scripts; NULL for the default */
    /* If not 0, a piece has about this many keys, and a transaction with more is large. */
    uint32_t piece_keys;
    const struct census *census;            /* borrowed; may be NULL */
    const struct history_settings *history; /* likewise */
    const struct loading_state *asked_load; /* likewise; what a node without replicas has heard */
};

struct txn_manager *txn_create(struct env *env,
                               struct router *router,
                               struct stats *stats,
                               const struct txn_options *options);
/* Stops all timers, for a clean shutdown. */
void txn_stop(struct txn_manager *m);
/* Frees memory and does nothing else. Accepts NULL. */
void txn_destroy(struct txn_manager *m);

/* ---- requests of clients --------------------------------------------------------------------- */

/* A queued command has passed command_resolve and is never LOCAL. */
struct txn_command {
    const struct command *command;
    const struct bytes *args; /* args[0] is the name; borrowed until txn_submit returns */
    size_t arg_count;
    uint8_t database;
    uint8_t resp; /* 0 selects that of the request */
};

enum txn_outcome {
    TXN_COMMITTED,    /* `replies` has one RESP value per command, in order */
    TXN_CHANGED,      /* a watched key has changed: EXEC answers nil */
    TXN_FAILED,       /* a strict or fenced transaction had no effect; `replies` has the error */
    TXN_NOT_EXECUTED, /* will never execute; `replies` has an error such as CLUSTERDOWN */
    TXN_UNKNOWN,      /* may have executed; `replies` has an UNKNOWNRESULT error */
};

/* The caller owns the request and keeps it alive until done() is called. */
struct txn_request {
    /* Set by the caller: */
    const struct txn_command *commands; /* borrowed until txn_submit returns */
    size_t command_count;
    /* If not NULL, this has the arguments of the only command, and txn_submit may take it over. */
    struct buf *memory;
    const struct txn_compare *watches; /* borrowed until txn_submit returns */
    size_t watch_count;
    bool is_strict;
    bool publishes; /* done() sends messages of no script. This needs LEVEL_COMMIT_ORDER. */
    uint8_t resp;
    uint32_t staleness_ms;            /* as in struct router_request; only for a lone command */
    struct router_pipeline *pipeline; /* orders it among the connection's other commands */
    struct buf *replies;              /* appended to before done() */
    void (*done)(struct txn_request *r, enum txn_outcome outcome);
    /*
     * If this is not NULL, `commands` is only a portion (txn_portion). Each call replaces it with
     * the next one, which is borrowed until the following call. The call after the last portion
     * returns false.
     */
    bool (*next_portion)(struct txn_request *r);
    /* private */
    struct txn *txn;
    struct txn_id absence_id; /* of the lock that it runs under (absence.h), or zeros */
    bool is_carrier; /* It is no client's: it runs a combination, or takes an absence lock. */
};

/*
 * Starts a transaction. Unless the node stops first, done() is always called, but never from inside
 * this call. Every command must have passed txn_allows.
 */
void txn_submit(struct txn_manager *m, struct txn_request *r);
/*
 * Returns how many of a transaction's commands its request may bring at a time. Copying all those
 * of a large one in a single turn would stall the loop.
 */
size_t txn_portion(const struct txn_manager *m, size_t command_count);
/*
 * Returns whether a transaction may contain the command at this cluster level (base/level.h). If
 * not, *out_error points to a static error text.
 */
bool txn_allows(const struct command *command, unsigned level, const char **out_error);
/* Returns what script_time_args does. */
const struct bytes *txn_time_args(struct txn_manager *m);
/* Returns whether no single group can or should run the command, so that it needs a transaction. */
bool txn_needs(const struct router *router,
               const struct command *command,
               const struct bytes *args,
               size_t arg_count);

/*
 * This request reads the current versions of keys for WATCH (TXN-21), in pipeline order. done() is
 * called as for txn_submit. On success `versions` has one version per key; otherwise `error` has
 * the error reply.
 */
struct txn_watch_request {
    /* Set by the caller: */
    const struct txn_key *keys; /* borrowed until txn_watch returns */
    size_t key_count;
    struct router_pipeline *pipeline;
    uint64_t *versions; /* [key_count], each 0 or an earlier result, which stays if it holds */
    struct buf *error;
    void (*done)(struct txn_watch_request *r, bool is_good);
    /* private */
    struct txn *txn;
};
void txn_watch(struct txn_manager *m, struct txn_watch_request *r);

/* ---- calls from the node --------------------------------------------------------------------- */

/* Submits pending COMMITs if the router has something to send. Call right before router_flush. */
void txn_flush(struct txn_manager *m);
/* Reports that the slot table has a further group. */
void txn_add_group(struct txn_manager *m, uint32_t number);

/*
 * Ends the transactions and client sessions of a removed node, up to this start number, in all
 * groups (TXN-12). Call it periodically, for one node at a time, until it returns true.
 */
bool txn_close_node(struct txn_manager *m, uint32_t node, uint32_t start_number);

/* These counters are shown by INFO and `dougong transactions`. */
struct txn_counts {
    uint64_t open; /* unanswered transactions and WATCHes of this node's clients */
    uint64_t committed;
    uint64_t changed;     /* aborted because a watched key had changed */
    uint64_t failed;      /* strict transactions aborted by an error */
    uint64_t unknown;     /* answered UNKNOWNRESULT */
    uint64_t conflicts;   /* attempts that were retried after a no(conflict) vote */
    uint64_t pessimistic; /* attempts that prepared group by group after the first conflict */
    uint64_t sequenced;   /* attempts that have committed by way of the sequencer */
    uint64_t recovered;   /* transactions of other coordinators that this node resolved */
    uint64_t read_again;  /* read-only validations that found a different version */
    uint64_t combined;  /* commands and transactions that have committed as part of a combination */
    uint64_t dissolved; /* combinations whose members had to run by themselves */
};
struct txn_counts txn_counts(const struct txn_manager *m);

/*
 * Describes an open transaction that this node coordinates or that a group led here has prepared.
 */
struct txn_shown {
    struct txn_id id;
    bool is_coordinator;
    bool is_carrier; /* Only the coordinator knows this. */
    uint32_t group;  /* the prepared group; 0 if is_coordinator */
    const char *state;
    uint64_t age_us;
    uint32_t participant_count;
    uint16_t participants[TXN_PARTICIPANTS_MAX];
};
void txn_each_open(struct txn_manager *m,
                   void (*fn)(void *ctx, const struct txn_shown *shown),
                   void *ctx);
/* Calls fn for each unfinished attempt that this node coordinates. The age is reported as 0. */
void txn_each_own(const struct txn_manager *m,
                  void (*fn)(void *ctx, const struct txn_shown *shown),
                  void *ctx);

/* Asserts the invariants that hold between two turns. */
void txn_check(const struct txn_manager *m);
/* Returns the bytes of memory that open transactions use. */
uint64_t txn_memory(const struct txn_manager *m);

#endif
