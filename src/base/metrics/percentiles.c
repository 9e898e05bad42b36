#include "base/metrics/percentiles.h"

#include "base/assert.h"

#define STEP_BITS 3u

/*
 * Returns the bucket for a time. Each value below PERCENTILES_STEPS has its own bucket, and each
 * higher power of two has PERCENTILES_STEPS of them.
 */
static unsigned step_of(uint64_t time_us)
{
    if (time_us < PERCENTILES_STEPS) {
        return (unsigned)time_us;
    }
    unsigned power = 63u - (unsigned)__builtin_clzll(time_us) - STEP_BITS;
    unsigned step = PERCENTILES_STEPS * power + (unsigned)(time_us >> power);
    return step < PERCENTILES_COUNTS ? step : PERCENTILES_COUNTS - 1;
}

/* Returns the longest time that falls into the bucket. */
static uint64_t end_of(unsigned step)
{
    if (step < PERCENTILES_STEPS) {
        return step;
    }
    unsigned power = step / PERCENTILES_STEPS - 1;
    uint64_t high = step % PERCENTILES_STEPS + PERCENTILES_STEPS;
    return ((high + 1) << power) - 1;
}

void percentiles_add(struct percentiles *p, uint64_t time_us)
{
    p->counts[step_of(time_us)]++;
    p->total++;
}

uint64_t percentiles_at(const struct percentiles *p, unsigned per_mille)
{
    ensure(per_mille <= 1000);
    uint64_t wanted = (p->total * per_mille + 999) / 1000;
    uint64_t seen = 0;
    for (unsigned step = 0; step < PERCENTILES_COUNTS; step++) {
        seen += p->counts[step];
        if (seen > 0 && seen >= wanted) {
            return end_of(step);
        }
    }
    return 0;
}
