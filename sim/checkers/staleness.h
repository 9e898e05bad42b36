/*
 * This checker judges reads of counters that only rise by one. A value then names the write that
 * made it, so its age needs no search. All times are those of the world, which no node knows.
 */
#ifndef SIM_CHECKERS_STALENESS_H
#define SIM_CHECKERS_STALENESS_H

#include <stdbool.h>
#include <stdint.h>

#define COUNTER_VALUES_MAX 1024u

struct counter {
    uint32_t sent; /* increments. Invariant: below COUNTER_VALUES_MAX. */
    /* These are the times of the increment that returned each value, or 0 if none has. */
    uint64_t sent_us[COUNTER_VALUES_MAX];
    uint64_t acked_us[COUNTER_VALUES_MAX];
};

/* Returns when a higher value was first acknowledged, or UINT64_MAX. */
uint64_t counter_replaced_us(const struct counter *c, uint32_t value);
/* Returns false if one of the values was replaced before the other's increment was sent. */
bool counters_share_a_moment(const struct counter *a,
                             uint32_t of_a,
                             const struct counter *b,
                             uint32_t of_b);

#endif
