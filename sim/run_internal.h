/* This is the state of a run, shared by its phases (run.c) and its setup (run_seed.c). */
#ifndef SIM_RUN_INTERNAL_H
#define SIM_RUN_INTERNAL_H

#include "sim/deals.h"
#include "sim/failover.h"
#include "sim/ghosts.h"
#include "sim/glut.h"
#include "sim/heavy.h"
#include "sim/large.h"
#include "sim/objects.h"
#include "sim/orphans.h"
#include "sim/run.h"
#include "sim/skew.h"
#include "sim/slow_reads.h"
#include "sim/writers.h"

struct run {
    struct world world;
    struct plan plan;
    struct sim_network network;
    struct sim_env nodes[SIM_NODES_MAX];
    struct workload workload;
    struct watch watch;
    struct faults faults;
    struct failover failover;
    struct glut glut;
    struct deals deals;
    struct orphans orphans;
    struct deaths deaths;
    struct ghosts ghosts;
    struct writers writers;
    struct slow_reads slow_reads;
    struct large large;
    struct heavy heavy;
    struct objects objects;
    struct waiters waiters;
    struct tenants tenants;
    struct bearers bearers;
    struct subscribers subscribers;
    struct admin admin;
    struct steps steps;
    struct scenario scenario;
    struct skew skew;
    bool has_queued; /* A node was seen to fill as many copies at a time as it may. */
    struct prng prng;
    struct buf *report;
};

/* Takes a run from its first boot to its last comparison of replicas. */
void run_phases(struct run *r);
void run_for(struct run *r, uint64_t us);
/* Lets the cluster grow and shrink, and judges the shares after each change (run_spread.c). */
void run_spread(struct run *r);
/* Judges the shares once more, after healing. */
void run_spread_judge(struct run *r);
/* Tells a story about named locks (run_leases.c). */
void run_leases(struct run *r);
/* Tells the story of the plan `subscribers` (run_subscribers.c). */
void run_subscribers(struct run *r);
/* Restarts the nodes in turn, and judges what the clients of the others see (run_restarts.c). */
void run_restarts(struct run *r);
/* Tells stories about copied directories (run_copies.c). The second ends the run. */
void run_copies(struct run *r);
void run_copies_restore_all(struct run *r);
/* Returns whether the event that the plan is meant to cause has happened. */
bool run_has_purpose(const struct run *r);

#endif
