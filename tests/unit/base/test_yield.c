/* These tests pace one thread on models of a machine (NODE-23). */
#include "fake_scheduler.h"
#include "harness.h"

#define STEPS 20000u

/* Returns the percentage of the time in which the thread has worked, with a core or the disk. */
static uint64_t work(uint64_t disk_us)
{
    uint64_t began_us = machine_now_us();
    for (unsigned i = 0; i < STEPS; i++) {
        thread_cpu_us += YIELD_STEP_US;
        thread_away_us += disk_us;
        yield_point();
    }
    uint64_t took_us = machine_now_us() - began_us;
    return (100 * STEPS * (YIELD_STEP_US + disk_us) + took_us / 2) / took_us;
}

TEST(a_free_core_is_used_fully)
{
    machine_start(0, 0, YIELD_SHARE_MIN);
    CHECK_EQ(work(0), 100);
    CHECK(machine.offers > STEPS / 2);
}

TEST(work_keeps_its_share_beside_a_busy_process)
{
    for (unsigned share = YIELD_SHARE_MIN; share <= YIELD_SHARE_FULL; share += 5) {
        machine_start(0, 4000, share);
        CHECK_EQ(work(0), share);
    }
}

TEST(work_that_waits_for_the_disk_leaves_it_idle_at_times)
{
    machine_start(0, 0, YIELD_SHARE_MIN);
    uint64_t share = work(2000);
    CHECK(share >= YIELD_SHARE_MIN && share < 50);
}

TEST(an_urgent_debt_ends_the_pauses_at_once)
{
    machine_start(0, 4000, YIELD_SHARE_MIN);
    CHECK(work(0) < 100);
    yield_set_share(YIELD_WRITE, yield_share_for(7, 7));
    uint64_t away_us = thread_away_us;
    (void)work(0);
    CHECK_EQ(thread_away_us, away_us);
}

TEST(a_share_concerns_only_its_kind)
{
    machine_start(0, 4000, YIELD_SHARE_MIN);
    yield_begin(YIELD_COPY);
    CHECK_EQ(work(0), 100);
    yield_set_share(YIELD_COPY, YIELD_SHARE_MIN);
    yield_begin(YIELD_NEVER);
    CHECK_EQ(work(0), 100);
}
