/*
 * The timers of one env fire by due time, then by start order. Both adapters use this module, so
 * that ties are broken the same way in simulation and in production.
 */
#ifndef ENV_TIMERS_H
#define ENV_TIMERS_H

#include "base/env/env.h"

struct timers {
    struct deadlines active; /* of struct env_timer */
    uint64_t next_order;
};

void timers_init(struct timers *t);
void timers_start(struct timers *t, struct env_timer *timer, uint64_t due_us);
void timers_stop(struct timers *t, struct env_timer *timer);
/* Returns when the next timer is due, or UINT64_MAX if none is active. */
uint64_t timers_next_due_us(const struct timers *t);
/* Calls the callbacks of all timers that were due and active at the call. */
void timers_fire(struct timers *t, uint64_t now_us);

#endif
