/*
 * A node's knowledge of which keys are in use. The gateway notes the keys of its clients' commands,
 * and sends them to the nodes that have a replica, past the log (EVICT-14). Nothing here is exact
 * or the same on two nodes, so nothing that is applied may depend on it (EVICT-15).
 *
 * All uses are noted under an LRU or LFU policy, and for a while after a client has shown interest.
 * Otherwise only a trickle of reads is; a busy gateway just says that it skips them.
 */
#ifndef EVICT_RECENCY_H
#define EVICT_RECENCY_H

#include "base/env/env.h"
#include "model/evict/policy.h"
#include "model/evict/use_table.h"
#include "replication/peer/channel.h"

#define RECENCY_CACHE_PART 16u /* The table may take this fraction of --cache-memory. */
#define RECENCY_BATCH_USES 1024u
#define RECENCY_DELAY_MS 10u      /* A use waits this long, and 1 ms more for each node. */
#define RECENCY_TRICKLE_READS 16u /* in a second */
#define RECENCY_INTEREST_MS 3600000u

struct recency_options {
    struct env *env;
    struct channels *channels;
    uint32_t node;
    uint64_t table_bytes;
    /* Lends the numbers of the nodes that have a replica of the slot, and returns their count. */
    uint32_t (*holders)(void *owner, uint16_t slot, const uint32_t **out_nodes);
    void *owner;
};

/* The fields are private. Times are monotonic, and long ago for what has never happened. */
struct recency {
    bool notes_all;
    bool is_skipping; /* The reads of this second or the last were more than a trickle. */
    bool is_stopped;
    uint64_t reads; /* in this second, unless notes_all */
    enum evict_order order;
    struct recency_options options;
    struct env_timer flush_timer;
    struct env_timer second_timer; /* It runs while keys are used, unless the policy needs all. */
    uint64_t started_ms;
    struct recency_times {
        uint64_t skipped_ms; /* A read was last skipped then. */
        uint64_t asked_ms;   /* A client last showed interest then. */
    } own, cluster;
    uint32_t batch_count;
    struct recency_note {
        uint64_t id;
        bool is_write;
    } batch[RECENCY_BATCH_USES];
    struct use_table table;
    struct channel channel;
    struct use_cursor shares[LIMIT_NODES + 1]; /* how much of the table each linked node has got */
    uint32_t shared_last;                      /* The nodes take turns. */
};

struct recency *recency_create(const struct recency_options *options);
void recency_stop(struct recency *r);
/* Ignores all further uses, without a call to the env. r may be NULL. */
void recency_mute(struct recency *r);
void recency_destroy(struct recency *r); /* r may be NULL. */
void recency_set_policy(struct recency *r, enum evict_policy policy);
/* Sends a node that has gained a replica what is known about its keys. New links get that too. */
void recency_share(struct recency *r, uint32_t node);
uint64_t recency_memory(const struct recency *r);

/* Call this once for a command, and note its keys if so. A write shows in the version anyway. */
static inline bool recency_admits(struct recency *r, bool is_write)
{
    return r->notes_all || (!is_write && ++r->reads <= RECENCY_TRICKLE_READS && !r->is_skipping);
}
void recency_note(struct recency *r, uint8_t database, struct bytes key, bool is_write);
/* Notes a RESTORE that names points or idle seconds. They count only if it writes the key. */
void recency_give(struct recency *r,
                  uint8_t database,
                  struct bytes key,
                  enum use_kind kind,
                  uint64_t number);
/* Takes an idle time back because its RESTORE has failed. As in Redis, that is a use. */
void recency_retract(struct recency *r, uint64_t id);
/* Says that a client is interested in idle times, and delivers the uses that wait. */
void recency_ask(struct recency *r);

struct recency_estimate {
    int64_t used_ms;        /* the last known use, by this node's wall clock */
    int64_t credit_ends_ms; /* see use_table.h */
    uint64_t idle_ms;       /* It goes back only as far as uses would be known. */
    uint32_t points;
};
struct recency_estimate recency_estimate(const struct recency *r,
                                         uint8_t database,
                                         struct bytes key,
                                         uint64_t version);
/* Loads the CPU's cache for a recency_estimate. */
void recency_prefetch(const struct recency *r, uint8_t database, struct bytes key);
/* Estimates from the last write alone, and so gives the same on all replicas. */
struct recency_estimate recency_of_version(uint64_t version, uint64_t wall_ms);

static inline bool recency_is_by_frequency(const struct recency *r)
{
    return r->order == EVICT_BY_FREQUENCY;
}

#endif
