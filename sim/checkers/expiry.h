/*
 * Checks the history of one key with a time to live. Expiry depends on clocks that differ and jump,
 * so these properties are checked instead of linearizability:
 * - A value that has disappeared never comes back. (Each value is set only once.)
 * - A key does not disappear early by more than the clocks ever differed.
 * - A key does not outlive its expiry by more than that.
 */
#ifndef SIM_CHECKERS_EXPIRY_H
#define SIM_CHECKERS_EXPIRY_H

#include "sim/checkers/history.h"

/* The clocks of a minority may move an expiry by no more than this. */
#define EXPIRY_ERROR_MS 1000

/* Returns the most that any two clocks have differed so far. */
uint64_t expiry_spread_us(const struct world *world);
/* Fails the run if a property is violated. */
void expiry_check(struct world *world, const struct history_key *key);

#endif
