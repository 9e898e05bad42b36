/* A lock table needs this after its group has lost a majority. */
#ifndef LOCK_RECOVERY_H
#define LOCK_RECOVERY_H

#include "lock/table.h"

/* Ends all waits and sessions, because the group may have lost grants (RECOVER-9). */
void lock_table_recover(struct lock_table *t, uint64_t time_ms, uint64_t clock_us);

#endif
