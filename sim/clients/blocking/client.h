/* A caller is a client that makes one call at a time, and reports it to the handouts. */
#ifndef SIM_CLIENTS_BLOCKING_CLIENT_H
#define SIM_CLIENTS_BLOCKING_CLIENT_H

#include "sim/checkers/popped_elements.h"

struct caller {
    struct workload *workload;
    struct handouts *handouts;
    void (*done)(struct caller *c); /* It is not called for a caller that vanishes. */
    void *owner;
    struct queue_op call; /* the current or last one; FATE_REFUSED if it could not be sent */
    unsigned node;
    bool is_busy;
    /* private */
    struct sim_conn *conn;
    struct buf input;
    bool had_level; /* The node knew blocking pops when the call was sent. */
};

void caller_init(struct caller *c,
                 struct workload *workload,
                 struct handouts *handouts,
                 void (*done)(struct caller *c),
                 void *owner);
void caller_deinit(struct caller *c);
/* Makes a call, on the same connection as the last one if that leads to the node. */
void caller_ask(struct caller *c, unsigned node, const struct queue_op *call);
/* Closes or resets the connection, if there is one. An open call gets an unknown fate. */
void caller_vanish(struct caller *c, bool is_reset);

#endif
