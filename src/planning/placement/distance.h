/*
 * A distance is a round trip that changes only when the route does. Each node reports its own to
 * all others (docs/internals/protocol.md), so that they rank leaders by the same numbers.
 */
#ifndef PLACEMENT_DISTANCE_H
#define PLACEMENT_DISTANCE_H

#include "base/bytes.h"
#include "base/status.h"

/* A node that was never reached counts as farther than any other. */
#define DISTANCE_UNKNOWN UINT16_MAX
/* Shorter round trips, as between the zones of a region, count as 0. */
#define DISTANCE_MS_MIN 3u
/* A distance rises only after so many samples in a row were longer, and about equally long. */
#define DISTANCE_RISE_SAMPLES 5u

/* It begins as zeros. */
struct distance {
    bool is_known;
    uint8_t longer_samples;
    uint16_t longer_ms; /* the least of those */
    uint16_t ms;
};

void distance_sample(struct distance *d, uint64_t round_trip_us);
/* Returns true if the difference is worth a change of leaders (NEAR-2). */
bool distance_is_nearer(uint32_t ms, uint32_t than_ms);
/* Returns the least distance within which so many of these nodes are. It sorts them. */
uint16_t distance_within(uint16_t *ms, uint32_t count, uint32_t needed);

/* A node that has not reported has the worst values, but is not remote. */
struct distance_report {
    bool is_remote;     /* Clients are better served by other nodes. */
    uint16_t unreached; /* how many nodes it does not hear */
    uint16_t median_ms; /* Half of the voting nodes are within this distance. */
    struct bytes each;  /* private */
};

/* The distances are at [number - 1]. */
void distance_report_write(const struct distance_report *r,
                           const uint16_t *ms,
                           uint32_t count,
                           struct buf *out);
/* No bytes are valid too: they stand for a node that has not reported. */
MUST_CHECK enum status distance_report_check(struct bytes bytes);
/* The bytes have been checked. The result borrows them. */
struct distance_report distance_report_read(struct bytes bytes);
uint16_t distance_report_to(const struct distance_report *r, uint32_t number);

#endif
