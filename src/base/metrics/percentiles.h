/*
 * A fixed-size histogram of durations, for percentiles. Results are exact below 8 microseconds, and
 * otherwise at most an eighth too high.
 */
#ifndef METRICS_PERCENTILES_H
#define METRICS_PERCENTILES_H

#include <stdint.h>

/* Each power of two has PERCENTILES_STEPS buckets, up to 2^40 microseconds (twelve days). */
#define PERCENTILES_STEPS 8u
#define PERCENTILES_POWERS 38u
#define PERCENTILES_COUNTS (PERCENTILES_STEPS * PERCENTILES_POWERS)

/* A zero-initialized struct is empty. */
struct percentiles {
    uint64_t total;
    uint64_t counts[PERCENTILES_COUNTS];
};

void percentiles_add(struct percentiles *p, uint64_t time_us);
/* Returns a time that per_mille / 1000 of the samples do not exceed, or 0 if there are none. */
uint64_t percentiles_at(const struct percentiles *p, unsigned per_mille);

#endif
