/* This client makes a few groups much busier than the others, by reading one key of each. */
#ifndef SIM_CLIENTS_BUSY_GROUPS_H
#define SIM_CLIENTS_BUSY_GROUPS_H

#include "sim/checkers/replicas.h"

#define SKEW_GROUPS 4u

struct skew {
    uint32_t groups[SKEW_GROUPS];
    unsigned count; /* 0 while the client is off */
    /* private */
    const struct watch *watch;
    const struct sim_env *gateway;
    struct sim_conn *conn;
    bool is_connected;
    struct buf batch;
};

void skew_init(struct skew *s, const struct watch *watch);
void skew_deinit(struct skew *s);
/* Picks groups that this machine leads, so it both leads and holds all of the load. */
void skew_start(struct skew *s, const struct sim_env *e);
void skew_stop(struct skew *s);

#endif
