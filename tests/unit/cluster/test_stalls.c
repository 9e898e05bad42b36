/* When a voter counts as stalled, and how the reports of several nodes add up (NODE-22). */
#include "cluster/reports/stalls.h"
#include "harness.h"

#define GROUPS 3u
#define SELF 1u
#define VOTER 2u

/* One tick in which group 1 has this lagging voter, or none. Returns true if it is stalled. */
static bool tick(struct stalls *s, const struct stall_sample *sample)
{
    struct buf report;
    buf_init(&report, KIB);
    stalls_tick(s);
    stalls_watch(s, 1, sample, sample != NULL ? 1 : 0, &report);
    if (report.size > 0) {
        CHECK_BYTES(buf_bytes(&report), bytes_of("\1\0\2\0", 4));
    }
    CHECK_EQ(stalls_receive(s, SELF, buf_bytes(&report)), STATUS_OK);
    buf_deinit(&report);
    CHECK_EQ(stalls_has_report(s, SELF), stalls_count(s, VOTER) > 0);
    return stalls_count(s, VOTER) > 0;
}

/* Returns how many ticks pass before the voter is stalled. */
static unsigned ticks_until_stalled(struct stalls *s, const struct stall_sample *sample)
{
    unsigned ticks = 0;
    while (!tick(s, sample)) {
        CHECK(++ticks < 1000);
    }
    return ticks;
}

TEST(a_voter_that_lags_and_stands_still_is_stalled)
{
    struct stalls *s = stalls_create(GROUPS);
    struct stall_sample sample = {.lag = {.id = VOTER, .index = 7}};
    CHECK_EQ(ticks_until_stalled(s, &sample), STALL_TICKS);
    CHECK(tick(s, &sample));
    sample.lag.index++;
    CHECK_EQ(ticks_until_stalled(s, &sample), STALL_TICKS);
    CHECK(!tick(s, NULL));
    CHECK_EQ(ticks_until_stalled(s, &sample), STALL_TICKS);
    sample.lag.id = replica_id_placed(VOTER, 1, 0); /* Its node has been rebuilt. */
    CHECK_EQ(ticks_until_stalled(s, &sample), STALL_TICKS);
    stalls_destroy(s);
}

TEST(a_voter_that_always_lags_but_advances_is_not)
{
    struct stalls *s = stalls_create(GROUPS);
    for (unsigned i = 0; i < 10 * STALL_TICKS; i++) {
        CHECK(!tick(s, &(struct stall_sample){.lag = {.id = VOTER, .index = i / STALL_TICKS}}));
    }
    stalls_destroy(s);
}

TEST(a_large_entry_gets_more_time)
{
    struct stalls *s = stalls_create(GROUPS);
    struct stall_sample sample = {.lag = {.id = VOTER, .next_bytes = 10 * STALL_BYTES_PER_TICK}};
    CHECK_EQ(ticks_until_stalled(s, &sample), STALL_TICKS + 10);
    stalls_destroy(s);
}

TEST(a_snapshot_is_progress_unless_it_starts_over)
{
    struct stalls *s = stalls_create(GROUPS);
    struct stall_sample sample = {.lag = {.id = VOTER}};
    for (unsigned i = 0; i < 10 * STALL_TICKS; i++) {
        sample.work++;
        CHECK(!tick(s, &sample));
    }
    for (unsigned i = 1; i <= STALL_TICKS; i++) {
        sample.work = i;
        CHECK_EQ(tick(s, &sample), i == STALL_TICKS);
    }
    stalls_destroy(s);
}

TEST(reports_add_up_and_run_out)
{
    struct stalls *s = stalls_create(GROUPS);
    CHECK_EQ(stalls_receive(s, 2, bytes_of("\0\0\2\0\1\0\2\0", 8)), STATUS_OK);
    stalls_tick(s);
    CHECK_EQ(stalls_receive(s, 3, bytes_of("\1\0\2\0\2\0\4\0", 8)), STATUS_OK);
    for (unsigned i = 0; i < STALL_REPORT_TICKS; i++) {
        CHECK_EQ(stalls_count(s, 2), 2u);
        CHECK_EQ(stalls_count(s, 3), 0u);
        CHECK_EQ(stalls_count(s, 4), 1u);
        stalls_tick(s);
    }
    CHECK_EQ(stalls_count(s, 2), 1u);
    CHECK_EQ(stalls_receive(s, 3, bytes_of(NULL, 0)), STATUS_OK);
    CHECK_EQ(stalls_count(s, 2) + stalls_count(s, 4), 0u);
    stalls_destroy(s);
}

TEST(a_malformed_report_changes_nothing)
{
    static const uint8_t many[4 * (GROUPS * ENGINE_MEMBERS_MAX + 1)];
    const struct bytes reports[] = {
        bytes_of("\1\0\2", 3),
        bytes_of("\0\0\2\0\3\0\2\0", 8), /* There is no group 3. */
        bytes_of(many, sizeof many),
    };
    struct stalls *s = stalls_create(GROUPS);
    CHECK_EQ(stalls_receive(s, 3, bytes_of("\1\0\2\0", 4)), STATUS_OK);
    for (size_t i = 0; i < sizeof reports / sizeof reports[0]; i++) {
        CHECK_EQ(stalls_receive(s, 3, reports[i]), STATUS_MALFORMED);
        CHECK_EQ(stalls_count(s, 2), 1u);
    }
    stalls_destroy(s);
}
