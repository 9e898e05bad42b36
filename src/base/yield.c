#include "base/yield.h"

#include <stdatomic.h>
#include <stddef.h>

#include "base/assert.h"
#include "base/numbers.h"

/* A thread rests so many times as long as it has waited. Several nodes may share one disk. */
#define REST_TIMES 8u
/* A shorter wait may be an interrupt, and no sleep is that short. */
#define WAIT_US_MIN 30u
/* A process that was stopped for an hour must not make up for that. */
#define CHARGE_US_MAX 100000u
/* A resting thread notices within this time that its work has become urgent. */
#define SLEEP_US_MAX 4000u
#define ROWS_PER_POINT 16u

struct pacing {
    enum yield_kind kind;
    unsigned rows;
    uint64_t began_us; /* when the step began; 0 if none has */
    uint64_t began_cpu_us;
    /* The thread may pause for this long. It is negative if others have kept the core longer. */
    int64_t credit_us;
};

static _Atomic(const struct yield_scheduler *) installed;
/* This is what each kind lacks of the full share, so that nothing yields until it is told to. */
static atomic_uint ceded[YIELD_NEVER + 1];
static _Thread_local struct pacing own;

void yield_reset(const struct yield_scheduler *scheduler)
{
    yield_set_share(YIELD_WRITE, YIELD_SHARE_FULL);
    yield_set_share(YIELD_TIDY, YIELD_SHARE_FULL);
    yield_set_share(YIELD_COPY, YIELD_SHARE_FULL);
    atomic_store(&installed, scheduler);
}

void yield_set_share(enum yield_kind kind, unsigned share)
{
    ensure(kind < YIELD_NEVER);
    ensure(share >= YIELD_SHARE_MIN && share <= YIELD_SHARE_FULL);
    if (atomic_load(&ceded[kind]) != YIELD_SHARE_FULL - share) {
        atomic_store(&ceded[kind], YIELD_SHARE_FULL - share);
    }
}

unsigned yield_share_for(uint64_t debt, uint64_t urgent)
{
    if (debt >= urgent) {
        return YIELD_SHARE_FULL;
    }
    return (unsigned)MAX(debt * YIELD_SHARE_FULL / urgent, YIELD_SHARE_MIN);
}

void yield_begin(enum yield_kind kind)
{
    own.kind = kind;
    own.began_us = 0;
    yield_point();
}

bool yield_is_wanted(void)
{
    return atomic_load(&ceded[own.kind]) > 0;
}

static void rest_until(const struct yield_scheduler *s, uint64_t until_us)
{
    for (uint64_t now_us; yield_is_wanted() && (now_us = s->now_us()) < until_us;) {
        s->sleep(MIN(until_us - now_us, SLEEP_US_MAX));
    }
}

static void pause_after_step(const struct yield_scheduler *s, uint64_t ended_us, unsigned share)
{
    uint64_t earned_us = (ended_us - own.began_us) * (YIELD_SHARE_FULL - share) / share;
    own.credit_us = MIN(own.credit_us + (int64_t)earned_us, (int64_t)YIELD_PAUSE_US_MAX);
    if (own.credit_us <= 0 || share == YIELD_SHARE_FULL) {
        return;
    }
    s->offer_core();
    uint64_t now_us = s->now_us();
    int64_t waited_us = (int64_t)(now_us - own.began_us - (s->cpu_us() - own.began_cpu_us));
    int64_t left_us = own.credit_us - (int64_t)(now_us - ended_us);
    if (waited_us >= WAIT_US_MIN && left_us > 0) {
        rest_until(s, now_us + (uint64_t)MIN(REST_TIMES * waited_us, left_us));
    }
    own.credit_us -= (int64_t)MIN(s->now_us() - ended_us, CHARGE_US_MAX);
}

static void end_step_if_due(unsigned (*own_share)(void *owner), void *owner)
{
    const struct yield_scheduler *s = atomic_load(&installed);
    unsigned share = YIELD_SHARE_FULL - atomic_load(&ceded[own.kind]);
    if (s == NULL || share == YIELD_SHARE_FULL) {
        own.began_us = 0;
        return;
    }
    if (own.began_us > 0) {
        uint64_t now_us = s->now_us();
        if (now_us - own.began_us < YIELD_STEP_US) {
            return;
        }
        unsigned needed = own_share != NULL ? own_share(owner) : share;
        pause_after_step(s, now_us, MAX(share, needed));
    }
    own.began_cpu_us = s->cpu_us();
    own.began_us = s->now_us();
}

void yield_point(void)
{
    end_step_if_due(NULL, NULL);
}

void yield_after_row(unsigned (*own_share)(void *owner), void *owner)
{
    if (++own.rows % ROWS_PER_POINT == 0) {
        end_step_if_due(own_share, owner);
    }
}

bool yield_remove_file(const char *path)
{
    const struct yield_scheduler *s = atomic_load(&installed);
    return s != NULL && s->remove_file != NULL && s->remove_file(path) == 0;
}
