/*
 * These two pure controllers share a machine between clients and transfers (SNAP-9). Rates are in
 * bytes per second.
 *
 * The *yield* slows a node's transfers when its clients wait longer than usual. It looks only at
 * their latency, so it need not know whether processors, disk or network are short.
 *
 * The *throttle* slows a group's writes when a transfer would otherwise never end.
 */
#ifndef SNAPSHOT_FLOW_H
#define SNAPSHOT_FLOW_H

#include <stdbool.h>

#include "base/limits.h"
#include "base/numbers.h"
#include "base/stat.h"

/* No copy has more than this under way, which fills 1 Gbit/s at 130 ms. */
#define COPY_WINDOW_BYTES_MAX ((uint64_t)16 * MIB)

/*
 * Returns how many bytes of a snapshot or a backup may be unacknowledged. That is more than the
 * link's own window, which grows only while it is full, and leaves each side a chunk to work on.
 */
static inline uint64_t copy_window_bytes(uint64_t link_window_bytes, uint64_t chunk_bytes)
{
    return MIN(2 * (link_window_bytes + chunk_bytes), COPY_WINDOW_BYTES_MAX);
}

#define YIELD_RATE_MIN ((uint64_t)8 * MIB)
#define YIELD_PERIOD_US 100000u

struct latency {
    uint64_t count; /* of the stage, when the period began */
    uint64_t sum_us;
    uint64_t since_us;
    uint64_t usual_us; /* a running median of the periods' means; 0 before the first */
};

/* Invariant: YIELD_RATE_MIN <= rate <= rate_max. */
struct yield {
    uint64_t rate;
    uint64_t rate_max;
    /* private */
    struct latency commits; /* These include the writes of other gateways. */
    struct latency replies; /* These include reads. */
    uint64_t looked_us;
    uint64_t busy_until_us;
};

void yield_init(struct yield *y, uint64_t rate_max);
/* Call this in every turn, also without transfers: it then learns what is usual. */
void yield_update(struct yield *y, const struct stats *stats, bool is_sending, uint64_t now_us);

/* Writes are slowed only after they were too fast for so many periods in a row. */
#define THROTTLE_PERIODS 3u
/* Writes keep this fraction of their rate. A receiver that stays too slow for it is ignored. */
#define THROTTLE_PART 8u
#define THROTTLE_NONE UINT64_MAX

struct throttle {
    uint64_t rate;    /* 0 while writes are not slowed */
    unsigned periods; /* in a row, in which the demand was not affordable */
    /* private */
    unsigned periods_stalled; /* in a row, in which not even the lowest rate was */
    uint64_t demand;          /* the rate of the writes before they were slowed */
};

/* Ends a period. `affordable` is the write rate at which the transfer ends, or THROTTLE_NONE. */
void throttle_update(struct throttle *t, uint64_t written, uint64_t affordable);

/* A meter turns a growing total into a smoothed rate. */
struct meter {
    uint64_t rate;
    uint64_t total;
};

void meter_update(struct meter *m, uint64_t total, uint64_t elapsed_us);

#endif
