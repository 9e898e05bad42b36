/* Only this folder, the table of parts and the tests see these fields. */
#ifndef SHARD_LOCKS_PARTS_H
#define SHARD_LOCKS_PARTS_H

#include "shard/shard_internal.h"

/* The leader times the leases of the lock table with this (locks/leases.c). */
struct lease_watch {
    struct shard_timer timer;
    struct list endings; /* the ENDs that wait in the lock queue */
    uint64_t inherited;  /* the last entry that this leader had when it was elected */
    uint64_t stood_us;   /* So long has the clock of the leases stood still. */
    uint64_t grace_us;   /* Leases end so much later, because turns have lately been long. */
    uint64_t due_us;     /* when the timer should fire. Invariant: 0 unless it runs. */
    /* These describe the last tick. */
    uint64_t ticked_us;
    uint64_t applied;
    uint64_t steps;
    uint64_t stuck_us; /* how long entries had waited without any being applied */
    bool had_pending;
    bool was_late;
};

shard_fn shard_leases_init;
shard_fn shard_leases_deinit;
void shard_leases_check(const struct shard *s);
/* Forgets the deadlines, because the leadership has changed. */
void shard_leases_resign(struct shard *s);

#endif
