/*
 * This module computes the per-second rates in INFO, over the last 1.6 seconds as Redis does.
 * Totals are recorded at the end of each turn, so no timer has to wake an idle node.
 */
#ifndef METRICS_RATES_H
#define METRICS_RATES_H

#include <stdint.h>

#define RATES_STEP_US 100000u
#define RATES_STEPS 16u

enum rate {
    RATE_COMMANDS,
    RATE_INPUT_BYTES,
    RATE_OUTPUT_BYTES,
    RATE_KEYED_REQUESTS,
    RATE_CROSSING_REQUESTS,
    RATE_FETCHES,
    RATE_COUNT
};

/* A zeroed struct is a valid empty state. */
struct rates {
    /* private */
    uint64_t step; /* current time step; modulo the ring size, its index in `done` */
    uint64_t totals[RATE_COUNT];
    uint64_t done[RATES_STEPS + 1][RATE_COUNT];
};

/* Records the current totals, which must never decrease. */
void rates_note(struct rates *r, uint64_t now_us, const uint64_t totals[RATE_COUNT]);
/* Returns the rate over the RATES_STEPS complete steps before the last rates_note. */
uint64_t rates_per_second(const struct rates *r, enum rate rate);

#endif
