/* This test checks when writers are slowed (SNAP-9). */
#include "harness.h"
#include "shard/snapshot/flow.h"

TEST(the_throttle_has_a_delay_and_a_floor)
{
    struct throttle t = {0};
    for (unsigned i = 0; i < THROTTLE_PERIODS; i++) {
        CHECK_EQ(t.rate, 0u);
        throttle_update(&t, 8000, 4000);
    }
    CHECK_EQ(t.rate, 4000u);
    throttle_update(&t, 4000, 8000 / THROTTLE_PART);
    CHECK_EQ(t.rate, 8000 / THROTTLE_PART);
    for (unsigned i = 0; i < THROTTLE_PERIODS; i++) {
        throttle_update(&t, 1000, 0);
        CHECK_EQ(t.rate, 8000 / THROTTLE_PART);
    }
    throttle_update(&t, 1000, 8000 / THROTTLE_PART - 1);
    CHECK_EQ(t.rate, 0u);
    throttle_update(&t, 4500, 8000 / THROTTLE_PART - 1); /* A meter takes time to recover. */
    CHECK_EQ(t.rate, 0u);
    throttle_update(&t, 8000, THROTTLE_NONE);
    CHECK_EQ(t.rate, 0u);
}

TEST(a_long_mean_stays_steady_while_a_total_grows_in_steps)
{
    struct meter m = {0};
    uint64_t total = 0;
    for (unsigned second = 1; second <= 100; second++) {
        total += second % 5 == 0 ? 75000 : 0;
        meter_update(&m, total, SECOND_US, 16);
        CHECK(second < 20 || (m.rate > 12000 && m.rate < 20000));
    }
}
