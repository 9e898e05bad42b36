/*
 * This module lets followers answer reads (READ-7). A follower asks its leader for a read index,
 * the entry that it must have applied first. One request per turn and leader covers all groups of
 * the node and all reads that arrived before it is sent. The leader answers once a majority has
 * confirmed its leadership. If leader and sender form a majority, the request itself is the
 * confirmation. Otherwise the leader runs a read round (read_rounds.h). An answer also counts for
 * all earlier requests.
 *
 * Requests are never repeated. If no answer comes, the read goes to the leader instead.
 */
#ifndef CONSENSUS_READ_INDEX_H
#define CONSENSUS_READ_INDEX_H

#include "base/env/env.h"
#include "base/list.h"
#include "replication/peer/peers.h"

/* At most this many requests per group wait at the leader. Further requests are dropped. */
#define READ_INDEX_WAITING_MAX 256u
/* The request with this number is a subscription. Its answers name commits, but serve no read. */
#define READ_INDEX_SUBSCRIPTION 0u
/* A subscription that is not repeated ends after this many answers. */
#define READ_INDEX_SUBSCRIPTION_ANSWERS 1000u

struct read_index;
struct replica;

/* This is the per-group state, embedded in the group's replica. */
struct read_index_group {
    /* private */
    struct replica *replica;
    struct list wanted;  /* in read_index.wanted */
    uint64_t leader;     /* id of the replica that was asked last */
    uint64_t asked;      /* number of the newest request sent */
    uint64_t answered;   /* number of the newest request answered */
    struct list waiting; /* followers' requests (struct question), oldest first */
    uint32_t waiting_count;
};

struct read_index *read_index_create(struct env *env, struct peers *peers);
/* Frees memory without calling the env. Accepts NULL. */
void read_index_destroy(struct read_index *x);

void read_index_add(struct read_index *x, struct read_index_group *g, struct replica *replica);
void read_index_remove(struct read_index *x, struct read_index_group *g);
/* Drops the group's pending requests. Call it when leadership begins or ends, or at a stop. */
void read_index_reset(struct read_index_group *g);

/* Registers a read at a follower. Returns the number of the request that will cover it. */
uint64_t read_index_ask(struct read_index *x, struct read_index_group *g);
/* Asks the leader, which must be known, to tell its commit index now and whenever it rises. */
void read_index_subscribe(struct read_index *x, const struct read_index_group *g);
/* Answers waiting requests at the leader, after a round was confirmed or an entry committed. */
void read_index_advanced(struct read_index *x, struct read_index_group *g);

/* Sends the requests of this turn. */
void read_index_flush(struct read_index *x);
/* Handles a MESSAGE_READ_INDEX or MESSAGE_READ_INDEX_RESULT, or returns MALFORMED. */
MUST_CHECK enum status read_index_received(struct read_index *x,
                                           uint32_t number,
                                           struct bytes message);

/* Drops the waiting requests of a node whose connection has ended. */
void read_index_disconnected(struct read_index *x, uint32_t number);
/* Returns true if this leader and that replica, which was in its term, are a majority. */
bool read_index_is_proof(const struct read_index_group *g, uint64_t sender);

#endif
