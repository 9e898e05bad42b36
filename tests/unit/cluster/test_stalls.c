/* When a voter counts as stalled (NODE-22). */
#include "cluster/reports/stalls.h"
#include "harness.h"

#define VOTER 2u

/* One tick in which group 1 has this lagging voter, or none. Returns true if it is stalled. */
static bool tick(struct stall_watches *s, const struct stall_sample *sample)
{
    struct buf report;
    buf_init(&report, KIB);
    stalls_watch(s, 1, sample, sample != NULL ? 1 : 0, &report);
    bool is_stalled = report.size > 0;
    if (is_stalled) {
        CHECK_BYTES(buf_bytes(&report), bytes_of("\1\0\2\0", 4));
    }
    buf_deinit(&report);
    return is_stalled;
}

/* Returns how many ticks pass before the voter is stalled. */
static unsigned ticks_until_stalled(struct stall_watches *s, const struct stall_sample *sample)
{
    unsigned ticks = 0;
    while (!tick(s, sample)) {
        CHECK(++ticks < 1000);
    }
    return ticks;
}

TEST(a_voter_that_lags_and_stands_still_is_stalled)
{
    struct stall_watches *s = &(struct stall_watches){0};
    struct stall_sample sample = {.lag = {.id = VOTER, .index = 7}};
    CHECK_EQ(ticks_until_stalled(s, &sample), STALL_TICKS);
    CHECK(tick(s, &sample));
    sample.lag.index++;
    CHECK_EQ(ticks_until_stalled(s, &sample), STALL_TICKS);
    CHECK(!tick(s, NULL));
    CHECK_EQ(ticks_until_stalled(s, &sample), STALL_TICKS);
    sample.lag.id = replica_id_placed(VOTER, 1, 0); /* Its node has been rebuilt. */
    CHECK_EQ(ticks_until_stalled(s, &sample), STALL_TICKS);
}

TEST(the_time_on_its_link_is_not_held_against_a_voter)
{
    struct stall_sample sample = {.lag = {.id = VOTER, .index = 7}, .link_ticks = 9};
    CHECK_EQ(ticks_until_stalled(&(struct stall_watches){0}, &sample), STALL_TICKS + 9);
}

TEST(a_voter_that_always_lags_but_advances_is_not)
{
    struct stall_watches *s = &(struct stall_watches){0};
    for (unsigned i = 0; i < 10 * STALL_TICKS; i++) {
        CHECK(!tick(s, &(struct stall_sample){.lag = {.id = VOTER, .index = i / STALL_TICKS}}));
    }
}

TEST(a_large_entry_gets_more_time)
{
    struct stall_watches *s = &(struct stall_watches){0};
    struct stall_sample sample = {.lag = {.id = VOTER, .next_bytes = 10 * STALL_BYTES_PER_TICK}};
    CHECK_EQ(ticks_until_stalled(s, &sample), STALL_TICKS + 10);
}

TEST(a_snapshot_is_progress_unless_it_starts_over)
{
    struct stall_watches *s = &(struct stall_watches){0};
    struct stall_sample sample = {.lag = {.id = VOTER}};
    for (unsigned i = 0; i < 10 * STALL_TICKS; i++) {
        sample.work++;
        CHECK(!tick(s, &sample));
    }
    for (unsigned i = 1; i <= STALL_TICKS; i++) {
        sample.work = i;
        CHECK_EQ(tick(s, &sample), i == STALL_TICKS);
    }
}
