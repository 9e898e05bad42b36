/*
 * ReadIndex rounds, shared by all groups of the node: at the end of each turn one message per peer
 * asks about all groups that have new reads. An answer to round n counts for n and all before it:
 * it was given after n was sent, so after every read that waits for n arrived (READ-1, READ-3).
 */
#ifndef CONSENSUS_READ_ROUNDS_H
#define CONSENSUS_READ_ROUNDS_H

#include "consensus/engine.h"
#include "env/env.h"
#include "peer/peers.h"

/* If a majority takes longer than this, everybody is asked again. */
#define READ_ROUNDS_AGAIN_MS 10u

struct read_rounds;
struct replica;

/* One group's part; inside its replica. */
struct round_group {
    /* private */
    struct list link;   /* in rounds.groups */
    struct list wanted; /* in rounds.wanted */
    struct replica *replica;
    uint64_t asked;     /* newest round that reads wait for */
    uint64_t sent;      /* newest that asked about the group; 0: the next one asks everybody */
    uint64_t confirmed; /* a quorum answered this round or a later one */
    unsigned count;
    struct {
        uint64_t id;
        uint64_t round; /* newest that it answered */
    } answers[ENGINE_MEMBERS_MAX];
};

struct read_rounds *read_rounds_create(struct env *env, struct peers *peers);
/* Memory only. NULL is fine. */
void read_rounds_destroy(struct read_rounds *r);

void read_rounds_add(struct read_rounds *r, struct round_group *g, struct replica *replica);
/* Leadership began or ended: answers so far mean nothing. */
void read_rounds_reset(struct round_group *g);
/* A read arrived: returns the round that has to be confirmed for it. */
uint64_t read_rounds_ask(struct read_rounds *r, struct round_group *g);

/*
 * Sends the probes of this turn. Reads of a group that come while a round about it is under way
 * gather for the next one: it leaves with the answer to the last.
 */
void read_rounds_flush(struct read_rounds *r);
/* A MESSAGE_READ_ROUND or MESSAGE_READ_ROUND_RESULT. MALFORMED: not one. */
MUST_CHECK enum status read_rounds_received(struct read_rounds *r,
                                            uint32_t number,
                                            struct bytes message);
/* A new connection to that node: what was asked may be lost, ask again. */
void read_rounds_connected(struct read_rounds *r, uint32_t number);

#endif
