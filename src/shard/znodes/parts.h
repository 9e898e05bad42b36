/* Only this folder, the table of parts and the tests see these fields. */
#ifndef SHARD_ZNODES_PARTS_H
#define SHARD_ZNODES_PARTS_H

#include "base/metrics/extremes.h"
#include "shard/shard_internal.h"

/* The leader proposes sweeps by what the last order has seen, so it reads no row for them. */
struct znode_sweeper {
    struct shard_timer timer; /* Invariant: it runs at a leader while a sweep may become due. */
    uint64_t proposal;        /* of the last sweep */
    struct znode_summary summary;
    uint64_t orphans; /* sessions that a restore has brought back without their leases */
    bool is_informed; /* Otherwise the two above are unknown, and a sweep finds them out. */
    /* These two are for figures.c, and cover both lanes. */
    struct extremes order_bytes;
    struct znode_summary newest;
};

/* These are hints about the last lock that has changed hands, so they may outlast a leadership. */
struct contenders {
    struct shard_timer timer; /* It only causes the turn that ends a delay. */
    uint64_t lock;            /* a hash of its path */
    uint64_t proposal;        /* the last that was delayed */
    uint64_t since_us;        /* of that delay */
    uint32_t backoff;
    uint32_t passing; /* So many of the next contenders are not delayed. */
    bool is_released; /* No write has come since. */
};

void sweeper_check(const struct shard *s);

#endif
