/* A lock table needs these after its group has lost a majority, or has been demoted. */
#ifndef LOCK_RECOVERY_H
#define LOCK_RECOVERY_H

#include "model/lock/table.h"

/* Ends all waits and sessions, because the group may have lost grants (RECOVER-9). */
void lock_table_recover(struct lock_table *t, uint64_t time_ms, uint64_t clock_us);
/* Returns the longest time for which a client may trust what it holds, without a renewal. */
uint64_t lock_table_longest_ms(const struct lock_table *t);
/* Ends all leases but ZooKeeper's, and leaves no delay. */
void lock_table_end_named(struct lock_table *t, uint64_t time_ms, uint64_t clock_us);

#endif
