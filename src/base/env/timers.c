#include "base/env/timers.h"

#include "base/assert.h"

void timers_init(struct timers *t)
{
    *t = (struct timers){0};
}

void timers_start(struct timers *t, struct env_timer *timer, uint64_t due_us)
{
    ensure(timer->cb != NULL);
    deadlines_set(&t->active, &timer->deadline, due_us, t->next_order++);
}

void timers_stop(struct timers *t, struct env_timer *timer)
{
    deadlines_remove(&t->active, &timer->deadline);
}

uint64_t timers_next_due_us(const struct timers *t)
{
    return deadlines_first_us(&t->active);
}

void timers_fire(struct timers *t, uint64_t now_us)
{
    /* A timer started inside a callback waits for the next call: nothing can starve the loop. */
    uint64_t order_limit = t->next_order;
    struct deadline *d = deadlines_first(&t->active);
    while (d != NULL && d->due_us <= now_us) {
        if (d->order >= order_limit) {
            d = deadlines_next(d);
            continue;
        }
        struct env_timer *timer = container_of(d, struct env_timer, deadline);
        timers_stop(t, timer);
        timer->cb(timer);
        d = deadlines_first(&t->active);
    }
}
