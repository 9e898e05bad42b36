/* Adds up what the runs of a suite have contained. */
#ifndef SIM_SUMMARY_H
#define SIM_SUMMARY_H

#include "sim/run.h"

struct suite {
    enum plan_kind plan; /* PLAN_KIND_COUNT lets each seed choose. */
    uint64_t from;
    uint64_t count;
};

/* Totals of a suite, and minimums over its multi-node runs with faults. */
struct summary {
    uint64_t runs[PLAN_KIND_COUNT];
    uint64_t judged; /* multi-node runs with faults */
    uint64_t virtual_us_min;
    uint64_t operations_min;
    uint64_t faults_min;
    uint64_t leader_changes_min;
    uint64_t in_vain;        /* judged runs that missed their plan's purpose */
    uint64_t with_snapshots; /* judged runs with a snapshot transfer */
    uint64_t with_garbage;
    uint64_t snapshots;
    uint64_t segments_released;
    uint64_t segments_max;
    uint64_t no_space;
    uint64_t reads_when_full;
    uint64_t deletions_when_full;
    uint64_t failover_us_max;
    uint64_t deals;
    uint64_t deals_changed;
    uint64_t deals_failed;
    uint64_t orphans;
    uint64_t orphans_us_max;
    uint64_t with_deals; /* runs with lists and a bank */
    uint64_t dying_clients;
    uint64_t with_dying_clients;
    uint64_t with_slow_reads;
    uint64_t slow_reads_write_us_max;
    uint64_t with_large; /* runs with enough large operations amid faults */
    uint64_t with_heavy; /* runs with a heavy value */
    uint64_t heavy_write_us_max;
    uint64_t followed;
    uint64_t with_followed; /* runs with enough follower reads amid faults */
    uint64_t containing[RUN_CONTENT_COUNT];
    uint64_t fault_count[SIM_FAULT_COUNT];
    uint64_t holds[HOLD_COUNT];
    uint64_t death_count[DEATH_COUNT];
    uint64_t step_count[STEP_COUNT];
};

void summary_add(struct summary *s, const struct run_result *r);
/* Prints the totals, and returns false if too many seeds ran in vain. */
bool summary_report(const struct summary *s, const struct suite *suite);

#endif
