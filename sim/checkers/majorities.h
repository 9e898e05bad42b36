/*
 * This checker sees each configuration that any leader puts in force, committed or not. No host or
 * zone may hold a majority of its voters, and a cluster that has reached five copies keeps five.
 * It knows where a node is from the machines, not from what the map says.
 */
#ifndef SIM_CHECKERS_MAJORITIES_H
#define SIM_CHECKERS_MAJORITIES_H

#include "sim/checkers/replicas.h"

enum failure_domain {
    FAILURE_HOST,
    FAILURE_ZONE,
    FAILURE_DOMAIN_COUNT
};

/* All zeros is the initial state. */
struct majorities {
    uint64_t changes;     /* of any group's voters */
    unsigned last_mover;  /* the machine whose vote has last come or gone */
    bool has_five_copies; /* All groups have had five voters since the map last asked for three. */
    /* Fewer than three have been members since the cluster was last at rest. */
    bool are_few[FAILURE_DOMAIN_COUNT];
    /* private */
    bool has_served; /* Some node has admitted clients. The promise begins then (MOVE-18). */
    uint32_t epoch;
    unsigned domains[FAILURE_DOMAIN_COUNT][ROSTER_NUMBERS_MAX + 1]; /* by node number */
    uint64_t voters[SIM_NODES_MAX][SIM_GROUPS_MAX]; /* by leader; a bit for each node number */
};

/* Returns the number of the machine's host or zone. Without a zone it is that of the host. */
unsigned failure_domain_of(const struct sim_env *e, enum failure_domain kind);
/* Call this when a write is acknowledged, whatever the nodes say about their founding. */
void majorities_serve(struct majorities *m);
/* Call this after each turn of a node. */
void majorities_turned(struct majorities *m, const struct sim_env *e);
/* Call this if the replicas are as the map wishes. From then on its promises hold. */
void majorities_at_rest(struct majorities *m, const struct map *map);

#endif
