/* These let the time of a run pass: for a span, or until a condition holds. */
#include "sim/run_internal.h"

#define EVENTS_MAX 20000000u

bool run_goes_on(struct run *r)
{
    if (r->world.events > EVENTS_MAX) {
        world_fail(&r->world, "more than %u events", EVENTS_MAX);
    }
    return !r->world.is_failed;
}

void run_until(struct run *r, uint64_t until_us)
{
    while (run_goes_on(r) && world_step(&r->world, until_us)) {
        /* Each step fires one event. */
    }
}

void run_for(struct run *r, uint64_t us)
{
    run_until(r, r->world.now_us + us);
}

bool run_until_true(struct run *r, condition_fn is_true, uint64_t patience_us)
{
    uint64_t until_us = r->world.now_us + world_paced(&r->world, patience_us);
    while (run_goes_on(r) && !is_true(r)) {
        if (!world_step(&r->world, until_us)) {
            return false;
        }
    }
    return run_goes_on(r);
}

void run_expect(struct run *r, condition_fn is_true, uint64_t patience_us, const char *else_failure)
{
    if (!run_until_true(r, is_true, patience_us) && run_goes_on(r)) {
        watch_print(&r->watch, r->report);
        world_fail(&r->world, "%s", else_failure);
    }
}
