/*
 * Clients that run transactions over several keys, and therefore over several groups. Their history
 * must be strictly serializable (checkers/list_append.h), and these invariants must hold:
 * - Bank: money moves between accounts, and the total never changes.
 * - Places: a token moves between keys (RENAME, or COPY and DEL) and is always in exactly one.
 * - Trio: three keys are set, set if absent, or deleted together, and are always equal.
 * - Shelf: one transaction flushes and fills a database, which always has zero or three keys.
 * - WATCH: EXEC does nothing if the client itself wrote a watched key, or if one expired.
 *
 * In a run with sets, lists also have these shapes, in which the same checker can judge them:
 * - A sorted set. An append adds its tag with the score -1 and then doubles all scores, so the
 * ranks are the order of the appends.
 * - A set beside a string of tags. An append writes both. The string shows the order, and the
 *   members show which appends a read has seen. SORT reads such strings through a pattern.
 *
 * The clients share the counters and timeouts of the workload, which must outlive them.
 */
#ifndef SIM_CLIENTS_TXN_TRANSACTIONS_H
#define SIM_CLIENTS_TXN_TRANSACTIONS_H

#include "sim/checkers/list_append.h"
#include "sim/checkers/script_chains.h"
#include "sim/checkers/tally.h"
#include "sim/clients/workload.h"

#define DEALS_CLIENTS_MAX 10u
#define DEALS_LISTS_MAX 16u
#define DEALS_ACCOUNTS_MAX 6u
#define DEALS_PLACES 4u
#define DEALS_GROUPS_MAX 8u
#define DEALS_TRIO 3u
#define DEALS_SHELF_DATABASE "14" /* used by no other client */
#define DEALS_SHELF 3u            /* keys in the shelf's database when it is not empty */

struct deals_options {
    unsigned clients; /* 0 disables transactions */
    unsigned lists;   /* lists in use at a time */
    unsigned accounts;
    uint32_t groups; /* data groups */
    uint64_t think_us_max;
    uint64_t pipeline_period_us;
    unsigned pipelines;  /* further clients, which send once in that period (pipelines.h) */
    bool has_auditor;    /* The last of the clients is the auditor (client.h). */
    bool may_split;      /* `groups` is only the number that the cluster begins with. */
    bool has_real_lists; /* Lists replace the strings of tags as soon as the level allows it. */
    bool has_sets;       /* Sets and sorted sets take turns with those lists. */
    bool has_listings;   /* Scripts list, count and flush keys (listing.c). */
};

struct txn_client; /* defined in client.h */
struct image;

struct deals {
    struct world *world;
    struct sim_network *network;
    struct workload *workload;
    struct deals_options options;
    struct append_history history;
    struct chains chains;
    struct txn_client *txn_clients; /* the last one reads everything at the end */
    struct deal_pipeline *pipelines;
    unsigned txn_client_count;
    uint64_t done;        /* transactions that took effect */
    uint64_t changed;     /* EXEC answered nil */
    uint64_t failed;      /* strict transactions that failed */
    uint64_t appended;    /* acknowledged appends */
    uint64_t sums;        /* reads of the bank's total */
    struct tally pushed;  /* acknowledged appends to real lists */
    struct tally on_sets; /* This and the next count acknowledged appends and reads. */
    struct tally on_sorted_sets;
    struct tally sorts;
    struct tally notes; /* This and the next three count scripts (scripts.h). */
    struct tally transfers;
    struct tally loaded;
    struct tally listings;
    /* If set, this is called when EXEC or a multi-group command has been sent to a node. */
    void (*sent)(void *owner, unsigned node, const uint32_t *groups, unsigned group_count);
    void *owner;
    /* private */
    uint32_t lists[DEALS_LISTS_MAX]; /* the lists in use, as keys of the history */
    uint64_t token_since_us;         /* since when the token exists; UINT64_MAX until seen */
    uint32_t real_first; /* Earlier lists are strings of tags; UINT32_MAX while all are. */
    int64_t value_next;
    int64_t passing; /* what the last answered EVAL of a new text returns, or 0 */
};

void deals_init(struct deals *d, struct workload *workload, const struct deals_options *options);
void deals_deinit(struct deals *d);
void deals_start(struct deals *d);
bool deals_is_idle(const struct deals *d);
/*
 * Returns when the oldest unanswered command was sent, or UINT64_MAX if there is none. Commands
 * sent to nodes that have since died are ignored.
 */
uint64_t deals_waits_since(const struct deals *d);
/* Returns whether WATCH now detects a key that was created and deleted again (LEVEL_DELETIONS). */
bool deals_know_deletions(const struct deals *d);
/* Starts a client that reads everything through `node`, retrying until it has all answers. */
void deals_read_all(struct deals *d, unsigned node);
/* Takes in a backup that has just ended. */
void deals_judge_backup(struct deals *d, struct image *m, uint64_t began_us);
/* Checks the history. A violation fails the run and is explained in out_report. */
void deals_check(struct deals *d, struct buf *out_report);

#endif
