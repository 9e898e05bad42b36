/*
 * Checks that writes do not wait behind slow reads. For a few seconds on a quiet network, reading a
 * row is slow on all machines while the log stays fast, and many clients read keys that are not
 * cached. A write may not take much longer than reading the one row that it needs itself.
 */
#ifndef SIM_CLIENTS_SLOW_READS_H
#define SIM_CLIENTS_SLOW_READS_H

#include "sim/machine/env.h"

#define SLOW_READS_US (4 * SECOND_US) /* duration of the check */

struct asker; /* defined in slow_reads.c */

struct slow_reads {
    struct world *world;
    struct sim_network *network;
    uint64_t reads; /* reads answered */
    uint64_t writes;
    uint64_t longest_us; /* the slowest write */
    /* private */
    struct prng prng;
    struct asker *askers;
    uint64_t write_us_max;
    bool is_stopped;
};

void slow_reads_init(struct slow_reads *s, struct sim_network *network);
void slow_reads_deinit(struct slow_reads *s);
/*
 * Starts the check. The cluster must be quiet and its stores must have cache misses. A write is
 * allowed one heartbeat interval, heartbeat_us, on top: with tiny write-backs a follower's store
 * sometimes lags, the follower rejects entries (NODE-10), and they are resent with the next
 * heartbeat.
 */
void slow_reads_start(struct slow_reads *s, uint64_t heartbeat_us);
/* Makes row reads fast again and stops sending commands. */
void slow_reads_stop(struct slow_reads *s);
/* Returns true once all clients have their replies and have disconnected. */
bool slow_reads_is_idle(const struct slow_reads *s);

#endif
