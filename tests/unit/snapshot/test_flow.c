/* These tests run the yield and the throttle against models of a machine (SNAP-9). */
#include "harness.h"
#include "snapshot/flow.h"

#define RATE_MAX ((uint64_t)64 * MIB)
#define USUAL_US 1000u

struct model {
    struct yield yield;
    struct stats stats;
    uint64_t now_us;
};

static void pass(struct model *m, unsigned periods, unsigned replies, uint64_t us, bool is_sending)
{
    for (unsigned i = 0; i < periods; i++) {
        m->stats.stage_reply.count += replies;
        m->stats.stage_reply.sum_us += replies * us;
        m->now_us += YIELD_PERIOD_US;
        yield_update(&m->yield, &m->stats, is_sending, m->now_us);
    }
}

static void start(struct model *m)
{
    *m = (struct model){0};
    yield_init(&m->yield, RATE_MAX);
    pass(m, 50, 100, USUAL_US, false);
    CHECK_EQ(m->yield.rate, YIELD_RATE_MIN);
}

TEST(a_transfer_stays_below_the_rate_that_hurts)
{
    struct model m;
    start(&m);
    unsigned bad = 0;
    for (unsigned i = 0; i < 1000; i++) {
        bool hurts = m.yield.rate > RATE_MAX / 2;
        bad += hurts ? 1 : 0;
        pass(&m, 1, 100, hurts ? 2 * USUAL_US : USUAL_US, true);
        CHECK(i < 100 || m.yield.rate >= RATE_MAX / 4);
    }
    CHECK(bad > 0 && bad < 25);
}

TEST(monitoring_alone_slows_nothing)
{
    struct model m;
    start(&m);
    pass(&m, 11, 1, 100 * USUAL_US, true);
    CHECK_EQ(m.yield.rate, RATE_MAX);
}

TEST(latency_of_another_cause_becomes_usual)
{
    struct model m;
    start(&m);
    pass(&m, 10, 100, 10 * USUAL_US, true);
    CHECK_EQ(m.yield.rate, YIELD_RATE_MIN);
    pass(&m, 200, 100, 10 * USUAL_US, true);
    CHECK_EQ(m.yield.rate, RATE_MAX);
    m.stats = (struct stats){0}; /* CONFIG RESETSTAT does this. */
    pass(&m, 3, 100, 10 * USUAL_US, true);
    CHECK_EQ(m.yield.rate, RATE_MAX);
}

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
