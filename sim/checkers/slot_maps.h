/*
 * This checks that the replies to CLUSTER NODES are maps which a Redis Cluster can have, and change
 * as those do. docs/reference/sentinel-and-cluster.md has the rules.
 */
#ifndef SIM_CHECKERS_SLOT_MAPS_H
#define SIM_CHECKERS_SLOT_MAPS_H

#include "base/redis_id.h"
#include "model/data/slot_set.h"
#include "planning/placement/map.h"
#include "sim/machine/network.h"

/* A run has at most so many nodes, one after the other. They are numbered as they are first seen.
 */
#define SLOT_MAPS_NODES 32u

struct slot_map {
    uint64_t boot; /* of the machine that has told it; 0 if there is no map yet */
    unsigned self;
    struct slot_map_node {
        bool is_known;
        uint64_t epoch;
        struct slot_set slots;
    } nodes[SLOT_MAPS_NODES];
};

/* This begins as zeros. */
struct slot_maps {
    unsigned node_count;
    struct redis_id ids[SLOT_MAPS_NODES];
    struct slot_set kept[SLOT_MAPS_NODES]; /* what a node has had in all maps that gave it slots */
    struct slot_map last[SIM_NODES_MAX];   /* by machine */
};

/*
 * Makes the text the machine's last map. Returns the rule that it breaks, or NULL. `members` is
 * what that node knows of the cluster now.
 */
const char *slot_maps_add(struct slot_maps *m,
                          unsigned machine,
                          uint64_t boot,
                          struct bytes text,
                          const struct map *members);
unsigned slot_map_master(const struct slot_map *map, uint16_t slot);

#endif
