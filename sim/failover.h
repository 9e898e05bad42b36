/*
 * How long does it hurt when something befalls a leader? In a quiet network one is killed, or its
 * disk gets full, or much slower than the others', again and again. One client for each group has
 * to get a write through within two seconds of virtual time after a death. The disk stays as it is:
 * three seconds after that came over it, writes must be as fast as ever, through any node.
 */
#ifndef SIM_FAILOVER_H
#define SIM_FAILOVER_H

#include "sim/watch.h"

#define FAILOVER_LIMIT_US (2 * SECOND_US)
#define FAILOVER_DISK_LIMIT_US (3 * SECOND_US)

enum harm {
    HARM_DEATH,
    HARM_FULL_DISK,
    HARM_SLOW_DISK,
    HARM_COUNT,
};

struct prober; /* failover.c */

struct failover {
    struct world *world;
    struct sim_network *network;
    const struct watch *watch;
    uint64_t rounds;     /* finished */
    uint64_t longest_us; /* from a death to the last group's first write */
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
/* Once all groups are led. */
void failover_start(struct failover *p);
/* No more rounds; the current one is finished. */
void failover_stop(struct failover *p);
bool failover_is_idle(const struct failover *p);

#endif
