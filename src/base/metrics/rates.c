#include "base/metrics/rates.h"

#include <string.h>

#include "base/assert.h"
#include "base/units.h"

#define PLACES (RATES_STEPS + 1)

/* Clears the steps since the last note, in which the node was idle. */
static void advance(struct rates *r, uint64_t step)
{
    uint64_t count = step - r->step;
    for (uint64_t i = 0; i < count && i < PLACES; i++) {
        memset(r->done[(step - i) % PLACES], 0, sizeof r->done[0]);
    }
    r->step = step;
}

void rates_note(struct rates *r, uint64_t now_us, const uint64_t totals[RATE_COUNT])
{
    uint64_t step = now_us / RATES_STEP_US;
    if (step > r->step) {
        advance(r, step);
    }
    for (unsigned i = 0; i < RATE_COUNT; i++) {
        ensure(totals[i] >= r->totals[i]);
        r->done[r->step % PLACES][i] += totals[i] - r->totals[i];
        r->totals[i] = totals[i];
    }
}

uint64_t rates_per_second(const struct rates *r, enum rate rate)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < PLACES; i++) {
        sum += i != r->step % PLACES ? r->done[i][rate] : 0;
    }
    return sum * SECOND_US / ((uint64_t)RATES_STEPS * RATES_STEP_US);
}
