/*
 * Checks that a dead client's pipeline stops. Each of these clients dies in the middle of a long
 * pipeline. Once its node has noticed, none of its commands may start. The router sends each of
 * these writes on its own, so at most one was in flight, and only that one may still take effect.
 */
#ifndef SIM_CLIENTS_DYING_H
#define SIM_CLIENTS_DYING_H

#include "sim/machine/network.h"

/* A client receives at least this many replies before it dies. */
/* With a node's usual grace after a reset, most pipelines would run to their end. */
#define DYING_CLIENTS_GRACE_MS 5u
#define DYING_CLIENTS_REPLIES_MIN 20u

struct dying_clients_options {
    bool is_on;
    uint32_t groups;
    uint32_t request_timeout_ms; /* 0 means the node's default */
};

enum dying_clients_phase {
    DYING_CLIENTS_RESTING,
    DYING_CLIENTS_PIPELINING,
    DYING_CLIENTS_DEAD,    /* waiting for the node to notice the death */
    DYING_CLIENTS_LOOKING, /* another client reads what the pipeline wrote */
    DYING_CLIENTS_WAITING, /* giving the pipeline time to continue wrongly */
    DYING_CLIENTS_LOOKING_AGAIN,
};

struct dying_clients {
    struct world *world;
    struct sim_network *network;
    struct dying_clients_options options;
    uint64_t rounds; /* clients that died with their pipeline partly executed */
    /* private */
    struct prng prng;
    enum dying_clients_phase phase;
    bool is_stopping;
    struct sim_conn *conn; /* the live client's, or the dead one's until it is noticed */
    struct buf input;
    uint64_t life; /* raised to invalidate older timers */
    unsigned round;
    int64_t write_count;           /* writes in the pipeline */
    const struct sim_env *gateway; /* of the pipeline */
    uint64_t stops_us;             /* when its grace ends; 0 until it has noticed the reset */
    uint64_t sent_us;
    unsigned replies_left; /* replies until the client dies */
    int64_t seen;          /* the last write that the first read saw */
};

void dying_clients_init(struct dying_clients *g,
                        struct sim_network *network,
                        const struct dying_clients_options *options);
void dying_clients_deinit(struct dying_clients *g);
void dying_clients_start(struct dying_clients *g);
/* Starts no more rounds. The current one finishes once a node answers. */
void dying_clients_stop(struct dying_clients *g);
bool dying_clients_is_idle(const struct dying_clients *g);

#endif
