/*
 * Checks that a value of the maximum size does not disturb other clients. While it is sent and
 * stored, on links of 1 Gb/s and disks of 200 MB/s, small writes to other groups must stay fast.
 * checkers/replicas.h fails the run if there is an election meanwhile.
 */
#ifndef SIM_CLIENTS_LARGEST_VALUE_H
#define SIM_CLIENTS_LARGEST_VALUE_H

#include "sim/machine/env.h"

struct heavy_client; /* defined in largest_value.c */

struct heavy {
    struct world *world;
    struct sim_network *network;
    uint64_t rounds;     /* heavy values written and read back */
    uint64_t writes;     /* small writes in the meantime */
    uint64_t longest_us; /* the slowest small write */
    /* private */
    struct prng prng;
    uint32_t groups;
    struct heavy_client *clients;
    struct sim_network_options usual;
};

void heavy_init(struct heavy *h, struct sim_network *network, uint32_t groups);
void heavy_deinit(struct heavy *h);
void heavy_start(struct heavy *h);
/* Returns true once all rounds are done and all clients have disconnected. */
bool heavy_is_idle(const struct heavy *h);
/* Restores the previous speeds of links and disks. */
void heavy_stop(struct heavy *h);

#endif
