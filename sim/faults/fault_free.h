/*
 * Records the spans of time in which nothing can excuse a slow answer: all nodes run and are
 * linked, no data is late, no disk is slow or full, and all groups commit under the same leaders.
 */
#ifndef SIM_FAULTS_FAULT_FREE_H
#define SIM_FAULTS_FAULT_FREE_H

#include "sim/checkers/replicas.h"

struct fault_free {
    const struct sim_network *network;
    const struct watch *watch;
    unsigned more_rivals; /* A command may wait in line behind so many, beside the first. */
    /* private */
    struct buf spans;      /* struct span */
    uint64_t changes;      /* faults and changes of leaders, as of the last sample */
    uint64_t memory_holds; /* waits of clients for memory, likewise */
    uint64_t lag_until_us; /* Lag comes and goes up to this time, and so ends no period. */
    bool was_fault_free;
};

void fault_free_init(struct fault_free *w, const struct watch *watch);
void fault_free_deinit(struct fault_free *w);
void fault_free_start(struct fault_free *w);
/*
 * Returns when a fault-free period has first lasted for `us` after from_us, or UINT64_MAX. Unless
 * `us` is 0, the round trips of one command are added to it, and its waits for a lagging apply.
 */
uint64_t fault_free_for(const struct fault_free *w, uint64_t from_us, uint64_t us);
/* Returns whether the machines and the links between them are well now, ignoring one machine. */
bool fault_free_without(const struct fault_free *w, unsigned ignored);

#endif
