/*
 * A rank says how well a voter is placed to lead its group; the lowest is the best. Hand-overs and
 * spreading both go by it, so neither undoes the other (NEAR-1). Each row outweighs those below:
 *
 *   a voter ranks better if it                  or else
 *   hears more nodes                            the clients of some node get errors
 *   has no --non-voting
 *   is in the leader zone
 *   is nearer to half of all voting nodes       most gateways are far from the leader
 *   is nearer to a majority of the group        each commit takes longer than it need
 *
 * "About as near" is not transitive, so the last two rows count the voters that are clearly nearer.
 */
#ifndef PLACEMENT_RANKS_H
#define PLACEMENT_RANKS_H

#include "planning/placement/distance.h"
#include "planning/placement/map.h"

/* This gives the last report of any node in the map. */
struct rank_source {
    struct distance_report (*report_of)(const void *ctx, uint32_t number);
    const void *ctx;
};

struct ranks {
    uint32_t count;
    struct ranked_voter {
        uint32_t node;
        uint32_t rank;
        bool is_far; /* Some other voter is clearly nearer. */
    } voters[MAP_REPLICAS_MAX];
};

struct ranks ranks_of_group(const struct map *map, uint32_t group, struct rank_source source);
/* A node that does not vote has the worst rank. */
struct ranked_voter ranks_find(const struct ranks *ranks, uint32_t node);

#endif
