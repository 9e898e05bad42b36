/*
 * Records the spans of time in which nothing can excuse a slow answer: all nodes run and are
 * linked, no data is late, no disk is slow or full, and all groups commit under the same leaders.
 */
#ifndef SIM_FAULTS_CALM_SPANS_H
#define SIM_FAULTS_CALM_SPANS_H

#include "sim/checkers/replicas.h"

struct weather {
    const struct sim_network *network;
    const struct watch *watch;
    /* private */
    struct buf spans; /* struct span */
    uint64_t changes; /* faults and changes of leaders, as of the last sample */
    bool was_fair;
};

void weather_init(struct weather *w, const struct watch *watch);
void weather_deinit(struct weather *w);
void weather_start(struct weather *w);
/* Returns when the weather has first been fair for `us` on end after from_us, or UINT64_MAX. */
uint64_t weather_fair_for(const struct weather *w, uint64_t from_us, uint64_t us);
/* Returns whether the machines and the links between them are well now, ignoring one machine. */
bool weather_is_fair_without(const struct weather *w, unsigned ignored);

#endif
