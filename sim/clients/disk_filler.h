/*
 * Checks that a client can free disks that it has filled. Most of the space on some disks is taken
 * away. One client writes until it is refused, then deletes all its keys, one by one or with a
 * flush. Its writes must soon succeed again.
 */
#ifndef SIM_CLIENTS_DISK_FILLER_H
#define SIM_CLIENTS_DISK_FILLER_H

#include "sim/machine/env.h"
#include "sim/machine/network.h"

enum disk_filler_state {
    DISK_FILLER_IDLE,
    DISK_FILLER_FILLING,
    DISK_FILLER_FREEING,
    DISK_FILLER_WAITING, /* waiting for a write to succeed */
};

struct disk_filler {
    enum disk_filler_state state; /* read only */
    uint64_t rounds;
    uint64_t bytes_most; /* the most data that existed at once */
    /* private */
    struct world *world;
    struct sim_network *network;
    struct sim_conn *conn;
    struct buf input;
    unsigned keys;     /* keys that currently exist */
    bool is_selected;  /* the client has selected its database */
    bool is_flushed;   /* free by FLUSHDB instead of DEL */
    bool may_fit;      /* some disks have space, so writes may never be refused */
    uint64_t since_us; /* time of the last deletion, or when deleting began */
};

void disk_filler_init(struct disk_filler *g, struct sim_network *network);
void disk_filler_deinit(struct disk_filler *g);
/*
 * Starts a round through `node` that fills the disks of `disks` machines, beginning with that
 * node's. All nodes must be up and otherwise idle.
 */
void disk_filler_start(struct disk_filler *g, unsigned node, unsigned disks, bool is_flushed);

#endif
