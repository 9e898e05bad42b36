/* This counts what has really happened in a run, as opposed to what was switched on. */
#ifndef SIM_SWARM_COVERAGE_H
#define SIM_SWARM_COVERAGE_H

#include "sim/checkers/excuses.h"
#include "sim/faults/carriers.h"
#include "sim/faults/member_steps.h"
#include "sim/faults/splits.h"

#define COVERAGE_POINTS_MAX 1024u

enum content {
#define CONTENT(name, ...) CONTENT_##name,
#include "sim/swarm/contents.def"
#undef CONTENT
    CONTENT_COUNT
};

/* These are sums over the runs of a suite. */
struct coverage {
    uint64_t contents[CONTENT_COUNT];
    uint64_t faults[SIM_FAULT_COUNT];
    uint64_t holds[HOLD_COUNT];
    uint64_t deaths[DEATH_COUNT];
    uint64_t member_steps[STEP_COUNT];
    uint64_t split_steps[SPLIT_STEP_COUNT];
    uint64_t carrier_steps[CARRIER_STEP_COUNT];
    uint64_t points[COVERAGE_POINTS_MAX];
    struct excuses excuses;
};

struct run;

/* Returns those of the run's rows that have been active so far. */
uint64_t coverage_active_rows(const struct run *r);
void coverage_add(struct coverage *c, const struct run *r);
void coverage_print(const struct coverage *c);

#endif
