/*
 * These pure functions set the speeds of copies and writers, in bytes per second. The *throttle*
 * slows a group's writes when a transfer would otherwise never end (SNAP-9).
 */
#ifndef SNAPSHOT_FLOW_H
#define SNAPSHOT_FLOW_H

#include <stdbool.h>

#include "base/limits.h"
#include "base/numbers.h"
#include "base/units.h"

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
    /* private */
    uint64_t total;
    unsigned periods;
};

/* Ends a period. The rate is a moving mean over about the last periods_max of them. */
void meter_update(struct meter *m, uint64_t total, uint64_t elapsed_us, unsigned periods_max);

#endif
