/*
 * A client that writes its whole pipeline before it reads any reply, as redis-py, Jedis and
 * phpredis do. The replies exceed the buffers of the network and the node, so the two deadlock if
 * each waits for the other to read. The client must get either all replies, or an error followed by
 * a close.
 */
#ifndef SIM_CLIENTS_WHOLE_PIPELINES_H
#define SIM_CLIENTS_WHOLE_PIPELINES_H

#include "sim/machine/network.h"

enum writers_phase {
    WRITERS_RESTING,
    WRITERS_CONNECTING,
    WRITERS_WRITING, /* writing without reading */
    WRITERS_READING,
};

struct writers {
    struct world *world;
    struct sim_network *network;
    bool is_on;
    uint64_t rounds; /* pipelines whose replies were judged, up to the last or to a close */
    /* private */
    struct prng prng;
    enum writers_phase phase;
    bool is_stopping;
    struct sim_conn *conn;
    struct buf input;
    uint64_t life; /* raised to invalidate older timers */
    unsigned round;
    unsigned count;  /* commands in the pipeline */
    unsigned told;   /* replies so far */
    int64_t counted; /* the last reply of INCR */
    bool is_refused; /* one error replaced all remaining replies; a close follows */
};

void writers_init(struct writers *w, struct sim_network *network, bool is_on);
void writers_deinit(struct writers *w);
void writers_start(struct writers *w);
/* Lets the current round finish and starts no more. */
void writers_stop(struct writers *w);
bool writers_is_idle(const struct writers *w);

#endif
