/*
 * Checks that a dead client's pipeline stops. A ghost is a client that dies in the middle of a long
 * pipeline. Once its node has noticed, none of its commands may start. The router sends each of
 * these writes on its own, so at most one was in flight, and only that one may still take effect.
 */
#ifndef SIM_CLIENTS_DYING_H
#define SIM_CLIENTS_DYING_H

#include "sim/machine/network.h"

/* A client receives at least this many replies before it dies. */
#define GHOSTS_REPLIES_MIN 20u

struct ghosts_options {
    bool is_on;
    uint32_t groups;
    uint32_t request_timeout_ms; /* 0 means the node's default */
};

enum ghosts_phase {
    GHOSTS_RESTING,
    GHOSTS_PIPELINING,
    GHOSTS_DEAD,    /* waiting for the node to notice the death */
    GHOSTS_LOOKING, /* another client reads what the pipeline wrote */
    GHOSTS_WAITING, /* giving the pipeline time to continue wrongly */
    GHOSTS_LOOKING_AGAIN,
};

struct ghosts {
    struct world *world;
    struct sim_network *network;
    struct ghosts_options options;
    uint64_t rounds; /* clients that died with their pipeline partly executed */
    /* private */
    struct prng prng;
    enum ghosts_phase phase;
    bool is_stopping;
    struct sim_conn *conn; /* the live client's, or the dead one's until it is noticed */
    struct buf input;
    uint64_t life; /* raised to invalidate older timers */
    unsigned round;
    int64_t write_count; /* writes in the pipeline */
    uint64_t sent_us;
    unsigned replies_left; /* replies until the client dies */
    int64_t seen;          /* the last write that the first read saw */
};

void ghosts_init(struct ghosts *g,
                 struct sim_network *network,
                 const struct ghosts_options *options);
void ghosts_deinit(struct ghosts *g);
void ghosts_start(struct ghosts *g);
/* Starts no more rounds. The current one finishes once a node answers. */
void ghosts_stop(struct ghosts *g);
bool ghosts_is_idle(const struct ghosts *g);

#endif
