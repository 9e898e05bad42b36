/*
 * The core of a simulated machine. Usually a node's code takes no virtual time, and random delays
 * stand in for it. If the network has prices, work keeps the core busy instead: output leaves when
 * the work before it is paid for, and the next turn begins when the core is free. Input gathers
 * meanwhile, so batches grow with the load as they do on a real node.
 */
#ifndef SIM_MACHINE_CPU_H
#define SIM_MACHINE_CPU_H

#include <stdint.h>

#define US_PS 1000000u

struct sim_env;

enum sim_cost {
    SIM_COST_BLOCK, /* a basic block; only a build with the option count_blocks has any */
    SIM_COST_POLL,
    SIM_COST_READ, /* These three are about sockets. */
    SIM_COST_WRITE,
    SIM_COST_BYTE,
    SIM_COST_SYNC, /* with its file write, and the switches to the worker and back */
    SIM_COST_COUNT,
};

struct sim_prices {
    uint64_t cpu_ps[SIM_COST_COUNT];
    uint64_t sync_wait_us; /* The core is free while a worker waits for the disk. */
};

struct sim_cpu {
    uint64_t counts[SIM_COST_COUNT];
    uint64_t used_ps;
    /* private */
    uint64_t free_at_ps;
    uint64_t blocks_seen;
};

/* These enclose the node's code, whose basic blocks are charged. */
void sim_cpu_enter(struct sim_env *e);
void sim_cpu_leave(struct sim_env *e);
void sim_cpu_charge(struct sim_env *e, enum sim_cost cost, uint64_t count);
/* Returns how long the core is still busy with what has been charged. */
uint64_t sim_cpu_busy_us(const struct sim_env *e);
/* Returns how long the running turn has taken so far. Outside a turn, that is 0. */
uint64_t sim_cpu_turn_us(struct sim_env *e);

#endif
