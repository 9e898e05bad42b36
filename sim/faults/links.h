/* Faults of the links between hosts: partitions of several shapes, cuts, loss and delay. */
#ifndef SIM_FAULTS_LINKS_H
#define SIM_FAULTS_LINKS_H

#include "sim/machine/network.h"

enum links_shape {
    LINKS_SPLIT,    /* two random sides; with machines down, neither may have a majority */
    LINKS_MINORITY, /* less than half of the machines on one side */
    LINKS_ISOLATE,  /* one machine alone */
    LINKS_BRIDGE,   /* two sides, and one machine that sees both */
};

struct links {
    struct sim_network *network;
    struct prng prng;
    unsigned client_count;
    /* private */
    uint64_t epoch; /* raised by healing, to cancel scheduled changes */
    bool is_partitioned;
    bool is_cut[SIM_HOSTS_MAX][SIM_HOSTS_MAX]; /* cut by the partition or swizzle */
    /* The swizzle visits the links in this order; each is from * SIM_NODES_MAX + to. */
    unsigned order[SIM_NODES_MAX * SIM_NODES_MAX];
    unsigned order_count;
    unsigned order_at;
    bool is_uncutting;
};

void links_init(struct links *l, struct sim_network *network, unsigned client_count);
/*
 * Partitions the network for `us`, in one or both directions. Clients are sometimes confined to one
 * side. `special` is the isolated or bridging machine. Returns false if a partition already exists.
 */
bool links_partition(struct links *l, enum links_shape shape, unsigned special, uint64_t us);
/* Cuts a random link between machines, in one or both directions. */
void links_cut_one(struct links *l, uint64_t us);
/* Cuts the link between a and b in both directions. */
void links_cut_between(struct links *l, unsigned a, unsigned b, uint64_t us);
/* Cuts all links between machines one by one, then restores them in a different order. */
bool links_swizzle(struct links *l);
/* These add packet loss or delay to one link or to all links. */
void links_loss(struct links *l, uint64_t us);
void links_delay(struct links *l, uint64_t us);
/* Adds up to delay_us to the latency in one direction. */
void links_delay_between(struct links *l,
                         unsigned from,
                         unsigned to,
                         uint64_t delay_us,
                         uint64_t us);
/*
 * Gives each direction between two machines a random distance, within the world's round trip, and
 * a random rate of at least bytes_per_s_min. If that is 0, there is no limit.
 */
void links_draw_routes(struct sim_network *n,
                       struct prng *p,
                       unsigned a,
                       unsigned b,
                       uint64_t bytes_per_s_min);
void links_trace_routes(struct sim_network *n, unsigned a, unsigned b);
/* Draws new routes for one link or for all. They stay, also after healing. */
void links_reroute(struct links *l, uint64_t bytes_per_s_min);
void links_heal(struct links *l);

#endif
