/*
 * A leader confirms by a read round that it still leads before it answers reads (Raft's ReadIndex).
 * All groups of the node share the rounds: at the end of a turn, one message per peer covers all
 * groups with new reads. An answer to round n also counts for earlier rounds, because it was given
 * after every read that waits for any of them arrived (READ-1, READ-3).
 */
#ifndef CONSENSUS_READ_ROUNDS_H
#define CONSENSUS_READ_ROUNDS_H

#include "base/env/env.h"
#include "replication/consensus/engine.h"
#include "replication/peer/peers.h"

/*
 * Reads wait no longer than this for the round before theirs. If a majority takes this much longer
 * than two round trips to answer, all voters are asked again.
 */
#define READ_ROUNDS_AGAIN_MS 10u

struct read_rounds;
struct replica;

/* This is the per-group state, embedded in the group's replica. */
struct round_group {
    uint32_t majority_ms; /* round trip to the nearest majority; the replica keeps it */
    /* private */
    struct list link;   /* in read_rounds.groups */
    struct list wanted; /* in read_rounds.wanted */
    struct replica *replica;
    uint64_t asked;     /* newest round that reads wait for */
    uint64_t sent;      /* newest round sent to a majority; if 0, the next asks all voters */
    uint64_t sent_ms;   /* its time, if the majority is not near */
    uint64_t confirmed; /* newest round that a majority has confirmed */
    unsigned count;
    struct {
        uint64_t id;
        uint64_t round; /* newest round that this voter answered */
    } answers[ENGINE_MEMBERS_MAX];
};

struct read_rounds *read_rounds_create(struct env *env, struct peers *peers);
/* Frees memory without calling the env. Accepts NULL. */
void read_rounds_destroy(struct read_rounds *r);

void read_rounds_add(struct read_rounds *r, struct round_group *g, struct replica *replica);
void read_rounds_remove(struct read_rounds *r, struct round_group *g);
/* Forgets all rounds and answers of the group. Call it when leadership begins or ends. */
void read_rounds_reset(struct round_group *g);
/* Registers a new read and returns the round that must be confirmed for it. */
uint64_t read_rounds_ask(struct read_rounds *r, struct round_group *g);

/*
 * Sends this turn's round. A group has one round in flight at a time. Reads that arrive meanwhile
 * share the next round, which is sent once the previous one is confirmed. Further rounds only
 * piggyback on writes that this turn makes anyway, so flush the router first.
 */
void read_rounds_flush(struct read_rounds *r);
/* Handles a MESSAGE_READ_ROUND or MESSAGE_READ_ROUND_RESULT, or returns MALFORMED. */
MUST_CHECK enum status read_rounds_received(struct read_rounds *r,
                                            uint32_t number,
                                            struct bytes message);
/* Repeats open rounds after a node connects, since they may be lost with its old connection. */
void read_rounds_connected(struct read_rounds *r, uint32_t number);

#endif
