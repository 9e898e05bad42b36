/*
 * Nodes that fail together form a failure domain: a zone, or a host within a zone. This module
 * measures how much a group's copies have in common, and what that leaves each node to hold.
 */
#ifndef PLACEMENT_DOMAINS_H
#define PLACEMENT_DOMAINS_H

#include "planning/placement/map.h"

enum domain_level {
    DOMAIN_ZONE,
    DOMAIN_HOST,
    DOMAIN_NODE,
    DOMAIN_LEVEL_COUNT
};

/* These are some nodes of one group. Invariant: none is there twice. */
struct seats {
    uint32_t count;
    uint16_t nodes[MAP_REPLICAS_MAX];
};

struct domains {
    const struct map *map;
    /* A domain is named by its first node. A host without a zone is a zone of its own. */
    uint16_t of[DOMAIN_LEVEL_COUNT][LIMIT_NODES + 1];
    double space[LIMIT_NODES + 1]; /* at [number], from space_parts */
    uint32_t preferred;            /* the leader zone, if it has a wanted node; else 0 */
    unsigned guards;               /* from majorities_guards */
};

void domains_init(struct domains *d, const struct map *map);
bool domains_are_same(const struct map *map, enum domain_level level, uint32_t a, uint32_t b);
/* Returns true if the node's guarded domains each have fewer than `most` of the seats. */
bool domains_admit(const struct domains *d,
                   unsigned guards,
                   uint32_t node,
                   const struct seats *seats,
                   uint32_t most);
/* Returns the guards that bind so many copies. None do if some are to be spare replicas. */
static inline unsigned domains_guards_for(const struct domains *d, uint32_t copies)
{
    return copies == map_copies(d->map) ? d->guards : 0;
}

/* A shared zone outweighs any number of shared hosts. */
static inline uint32_t domains_pair(const struct domains *d, uint32_t a, uint32_t b)
{
    return (d->of[DOMAIN_ZONE][a] == d->of[DOMAIN_ZONE][b] ? MAP_REPLICAS_MAX : 0u) +
           (d->of[DOMAIN_HOST][a] == d->of[DOMAIN_HOST][b] ? 1u : 0u);
}

/* Returns true if there is a leader zone, and no seat but that of `without` is in it. */
bool domains_lack_preferred(const struct domains *d, const struct seats *seats, uint32_t without);

/*
 * Measures what a node has in common with the seats, leaving out that of the node `without`. Being
 * all outside the leader zone counts too, so whatever avoids overlap keeps a seat there. That costs
 * no safety, because the first seat in a zone shares nothing (NEAR-4).
 */
static inline uint32_t domains_overlap(const struct domains *d,
                                       uint32_t node,
                                       const struct seats *seats,
                                       uint32_t without)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; i < seats->count; i++) {
        sum += seats->nodes[i] != without ? domains_pair(d, node, seats->nodes[i]) : 0;
    }
    if (d->preferred != 0 && d->of[DOMAIN_ZONE][node] != d->preferred &&
        domains_lack_preferred(d, seats, without)) {
        sum++;
    }
    return sum;
}

/* Sums the overlap of all pairs. */
uint32_t domains_overlap_within(const struct domains *d, const struct seats *seats);
/* Returns the least overlap that so many copies can have on the wanted nodes. */
uint32_t domains_least_overlap(const struct domains *d, uint32_t copies);
/*
 * Sets how many copies of so many groups each node should hold, at [number]. They are divided by
 * weight among zones, then hosts, then nodes, as far as every group keeps the least overlap and
 * the disks have space.
 */
void domains_share(const struct domains *d,
                   uint32_t groups,
                   uint32_t copies,
                   double out_shares[LIMIT_NODES + 1]);

static inline bool seats_have(const struct seats *seats, uint32_t node)
{
    for (uint32_t i = 0; i < seats->count; i++) {
        if (seats->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

static inline void seats_add(struct seats *seats, uint32_t node)
{
    ensure(seats->count < MAP_REPLICAS_MAX);
    ensure_slow(!seats_have(seats, node));
    seats->nodes[seats->count++] = (uint16_t)node;
}

static inline void seats_replace(struct seats *seats, uint32_t from, uint32_t to)
{
    ensure(seats_have(seats, from) && !seats_have(seats, to));
    for (uint32_t i = 0; i < seats->count; i++) {
        seats->nodes[i] = seats->nodes[i] == from ? (uint16_t)to : seats->nodes[i];
    }
}

static inline void seats_remove(struct seats *seats, uint32_t node)
{
    uint32_t last = seats->nodes[--seats->count];
    if (last != node) {
        seats_replace(seats, node, last);
    }
}

#endif
