/* These tests cover the per-second rates that INFO computes over the last 1.6 seconds. */
#include "base/metrics/rates.h"
#include "harness.h"

#define START_US 12345678u

/* The clock and the totals of a node. */
struct work {
    struct rates rates;
    uint64_t now_us;
    uint64_t totals[RATE_COUNT];
};

static void turn(struct work *w, uint64_t after_us, uint64_t commands)
{
    w->now_us += after_us;
    w->totals[RATE_COMMANDS] += commands;
    w->totals[RATE_OUTPUT_BYTES] += 10 * commands;
    rates_note(&w->rates, w->now_us, w->totals);
}

TEST(steady_work)
{
    struct work w = {.now_us = START_US};
    for (unsigned i = 0; i < 2000; i++) {
        turn(&w, 1000, 5);
    }
    CHECK_EQ(rates_per_second(&w.rates, RATE_COMMANDS), 5000u);
    CHECK_EQ(rates_per_second(&w.rates, RATE_OUTPUT_BYTES), 50000u);
    CHECK_EQ(rates_per_second(&w.rates, RATE_INPUT_BYTES), 0u);
}

/* It counts from the next step on, for sixteen steps, whether the node wakes up meanwhile or not.
 */
TEST(a_burst_passes)
{
    for (unsigned naps = 1; naps <= 4; naps++) {
        struct work w = {.now_us = START_US};
        turn(&w, 0, 160);
        CHECK_EQ(rates_per_second(&w.rates, RATE_COMMANDS), 0u);
        for (unsigned i = 0; i < naps; i++) {
            turn(&w, 1600000 / naps, 0);
        }
        CHECK_EQ(rates_per_second(&w.rates, RATE_COMMANDS), 100u);
        turn(&w, RATES_STEP_US, 0);
        CHECK_EQ(rates_per_second(&w.rates, RATE_COMMANDS), 0u);
    }
}

/* What came after a long sleep is not spread over it. */
TEST(after_a_long_sleep)
{
    struct work w = {.now_us = START_US};
    turn(&w, 0, 1000);
    turn(&w, 3600000000u, 16);
    turn(&w, RATES_STEP_US, 0);
    CHECK_EQ(rates_per_second(&w.rates, RATE_COMMANDS), 10u);
}
