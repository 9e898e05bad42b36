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

static bool has_open_conns(const struct sim_env *e)
{
    return e->is_up && sim_env_open_conns(e) > 0;
}

static bool are_conns_closed(const struct run *r)
{
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        if (has_open_conns(&r->nodes[i])) {
            return false;
        }
    }
    return true;
}

/* A node still runs and answers what a client has sent before it closed its side. */
static bool are_last_transactions_done(const struct run *r)
{
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        const struct sim_env *e = &r->nodes[i];
        if (has_open_conns(e) && sim_env_has_transactions(e)) {
            return false;
        }
    }
    return true;
}

void run_expect_closed_conns(struct run *r, uint64_t transaction_patience_us)
{
    run_expect(r,
               are_last_transactions_done,
               transaction_patience_us,
               "a transaction does not end after its client left");
    /* A node that dials a seed at its port for clients may have hung up just now. */
    run_expect(r, are_conns_closed, SECOND_US, "connections stay open after their clients left");
}
