/*
 * Read indexes for followers, shared by all groups of the node (READ-7). A follower asks its leader
 * how far it must be to answer reads itself: one message a turn and leader, for all groups and for
 * all reads that arrived before it is sent. The leader answers once a majority has proved that it
 * still leads: itself and the sender, if they are one, else a round (read_rounds.h). An answer
 * counts for its question and all before it.
 *
 * Nothing is asked twice: who waits for an answer in vain asks the leader to read.
 */
#ifndef CONSENSUS_READ_INDEX_H
#define CONSENSUS_READ_INDEX_H

#include "base/list.h"
#include "env/env.h"
#include "peer/peers.h"

/* Questions about one group that wait here for a round; more are dropped. */
#define READ_INDEX_WAITING_MAX 256u

struct read_index;
struct replica;

/* One group's part; inside its replica. */
struct read_index_group {
    /* private */
    struct replica *replica;
    struct list wanted;  /* in read_index.wanted */
    uint64_t leader;     /* replica id: who was asked last */
    uint64_t asked;      /* newest question */
    uint64_t answered;   /* newest that was answered */
    struct list waiting; /* struct question: of followers, oldest first */
    uint32_t waiting_count;
};

struct read_index *read_index_create(struct env *env, struct peers *peers);
/* Memory only. NULL is fine. */
void read_index_destroy(struct read_index *x);

void read_index_add(struct read_index *x, struct read_index_group *g, struct replica *replica);
/* Leadership began or ended here, or the replica stops: questions of others are void. */
void read_index_reset(struct read_index_group *g);

/* Follower: a read arrived. Returns the question that replica_read_index_told will answer. */
uint64_t read_index_ask(struct read_index *x, struct read_index_group *g);
/* Leader: a round was confirmed, or an entry committed: answers what waited for it. */
void read_index_advanced(struct read_index *x, struct read_index_group *g);

/* Sends the questions of this turn. */
void read_index_flush(struct read_index *x);
/* A MESSAGE_READ_INDEX or MESSAGE_READ_INDEX_RESULT. MALFORMED: not one. */
MUST_CHECK enum status read_index_received(struct read_index *x,
                                           uint32_t number,
                                           struct bytes message);

/* The connection to that node is gone, and what it asked with it. */
void read_index_disconnected(struct read_index *x, uint32_t number);

#endif
