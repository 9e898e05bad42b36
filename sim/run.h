/*
 * One simulated run, fully determined by its recipe. A cluster forms and clients work under faults.
 * Then the faults are healed, all keys are read, the replicas are compared and the histories are
 * checked.
 */
#ifndef SIM_RUN_H
#define SIM_RUN_H

#include "sim/plans/plan.h"
#include "sim/swarm/coverage.h"

struct run_result {
    bool is_failed;
    char failure[512];
    uint64_t active_rows;
    struct layout layout;
    unsigned nodes;
    uint32_t groups; /* including the metadata group */
    unsigned older_level;
    uint64_t virtual_us;
    uint64_t events;
    uint64_t operations;
    uint64_t faults;
    uint64_t leader_changes;
    uint64_t hash;
};

/* Adds what has happened to `coverage`. A failure is explained in out_report. */
struct run_result run_seed(const struct recipe *recipe,
                           struct coverage *coverage,
                           struct buf *out_report);

#endif
