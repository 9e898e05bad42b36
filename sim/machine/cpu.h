/*
 * The core of a simulated machine. Usually a node's code takes no virtual time, and random delays
 * stand in for it. If the network has prices, work keeps the core busy instead: output leaves when
 * the work before it is paid for, and the next turn begins when the core is free. Input gathers
 * meanwhile, so batches grow with the load as they do on a real node.
 *
 * A node's threads share one core, unless it is given the cores of a host. Each piece of work of a
 * thread then takes the core that is free first, so a host never does more than its cores can.
 *
 * Without prices, a machine may be slowed instead. Then only the work of its commands takes time,
 * many times as much as in reality, and its clock shows that within a turn (work.c).
 */
#ifndef SIM_MACHINE_CPU_H
#define SIM_MACHINE_CPU_H

#include <stdint.h>

#define US_PS 1000000u
#define SIM_CORES_MAX 256u

struct sim_env;

enum sim_cost {
    SIM_COST_BLOCK, /* a basic block; only a build with the option count_blocks has any */
    SIM_COST_POLL,
    SIM_COST_READ, /* These three are about sockets. */
    SIM_COST_WRITE,
    SIM_COST_BYTE,
    SIM_COST_SYNC,      /* with its file write, and the switches to the worker and back */
    SIM_COST_HAND_OVER, /* what the loop still pays for a read or a write of an I/O thread */
    SIM_COST_WAKE,      /* waking another thread, or being woken by it */
    SIM_COST_LOOK, /* the calls with which the loop or an I/O thread looks for work in a pass */
    SIM_COST_COUNT,
};

struct sim_prices {
    uint64_t cpu_ps[SIM_COST_COUNT];
    uint64_t sync_wait_us; /* The core is free while a worker waits for the disk. */
};

struct sim_cores {
    unsigned count;
    uint64_t free_at_ps[SIM_CORES_MAX];
};

struct sim_thread {
    uint64_t used_ps;
    uint64_t free_at_ps;
};

struct sim_cpu {
    uint64_t counts[SIM_COST_COUNT];
    uint64_t used_ps; /* by all threads */
    struct sim_thread loop;
    struct sim_cores *cores; /* If this is NULL, the loop pays for the workers too. */
    struct sim_io *io;       /* NULL without I/O threads */
    uint32_t slowdown;       /* A unit of work takes so many nanoseconds. It is usually 0. */
    /* private */
    struct sim_thread *running; /* NULL stands for the loop. */
    uint64_t *core;
    uint64_t blocks_seen;
};

/* These enclose a piece of a thread's work. The second returns its time on a host, or 0. */
void sim_cpu_enter(struct sim_env *e, struct sim_thread *thread);
uint64_t sim_cpu_leave(struct sim_env *e);
/* Makes the basic blocks of this piece free. */
void sim_cpu_waive_blocks(struct sim_env *e);
void sim_cpu_charge(struct sim_env *e, enum sim_cost cost, uint64_t count);
/* Names the machine whose turn runs, or NULL. That one pays for work, if it is slowed. */
void sim_cpu_set_payer(struct sim_env *e);
void sim_cpu_charge_work(uint64_t work);
/* Returns how long the loop is still busy with what has been charged. */
uint64_t sim_cpu_busy_us(const struct sim_env *e);
/* Returns how long the running turn or piece has taken so far. Outside one, that is 0. */
uint64_t sim_cpu_turn_us(struct sim_env *e);

#endif
