/*
 * Measures how long writes are disrupted when a leader fails. On a quiet network, a leader is
 * repeatedly killed or given a full or very slow disk. After a kill, one client per group must
 * complete a write within two virtual seconds. Three seconds after a disk goes bad, and while it
 * still is, writes through any node must be fast again.
 */
#ifndef SIM_PLANS_FAILOVER_H
#define SIM_PLANS_FAILOVER_H

#include "sim/checkers/replicas.h"

#define FAILOVER_LIMIT_US (2 * SECOND_US)
#define FAILOVER_DISK_LIMIT_US (3 * SECOND_US)

enum harm {
    HARM_DEATH,
    HARM_FULL_DISK,
    HARM_SLOW_DISK,
    HARM_COUNT,
};

struct prober; /* defined in failover.c */

struct failover {
    struct world *world;
    struct sim_network *network;
    const struct watch *watch;
    uint64_t rounds;     /* completed rounds */
    uint64_t longest_us; /* longest time from a kill until all groups took a write */
    /* private */
    struct prng prng;
    struct prober *probers;
    unsigned prober_count;
    enum harm harm;
    struct sim_env *victim;
    uint64_t harmed_us;
    bool is_on;
    bool is_round;
};

void failover_init(struct failover *p, struct sim_network *network, const struct watch *watch);
void failover_deinit(struct failover *p);
/* Starts the rounds. All groups must have a leader. */
void failover_start(struct failover *p);
/* Lets the current round finish and starts no more. */
void failover_stop(struct failover *p);
bool failover_is_idle(const struct failover *p);

#endif
