/* Kills gateways in each step of a combination (src/gateway/txn/combine/), and notes the steps. */
#ifndef SIM_FAULTS_CARRIERS_H
#define SIM_FAULTS_CARRIERS_H

#include "sim/faults/faults.h"
#include "sim/faults/txn_phases.h"

/* The steps of a carrier's attempt come first. They are the gateway's phases in enum death. */
enum carrier_step {
    CARRIER_GATHERS = DEATH_OF_GATEWAY_COUNT,
    CARRIER_FETCHES, /* It reserves keys or reads them. */
    CARRIER_STEP_COUNT,
};

struct carriers {
    struct faults *faults;
    bool has_killed[CARRIER_STEP_COUNT];
    /* private */
    struct prng prng;
    unsigned aim;    /* a step */
    uint64_t aim_us; /* No gateway is killed before this time. */
};

void carriers_init(struct carriers *c, struct faults *faults);
/* May crash the machine, whose node has just ended a turn. */
void carriers_turned(struct carriers *c, struct sim_env *e);

#endif
