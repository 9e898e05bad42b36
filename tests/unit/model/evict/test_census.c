/* Tests who evicts and which writes go on (EVICT-9 to EVICT-12). */
#include "harness.h"
#include "model/evict/census.h"
#include "model/evict/history_share.h"

#define LIMIT UINT64_C(1000000)
#define KEY_BYTES 100u

static struct census *c;
static uint32_t groups;

static void begin(uint32_t group_count)
{
    c = census_create(1);
    groups = group_count;
    census_set_limit(c, LIMIT);
}

static struct group_usage usage(uint32_t group, uint64_t bytes)
{
    uint32_t slots = SLOT_COUNT / groups;
    return (struct group_usage){
        .term = 1,
        .range = {(uint16_t)((group - 1) * slots), (uint16_t)(group * slots)},
        .bytes = bytes,
        .evictable = bytes,
        .keys = bytes / KEY_BYTES,
        .can_evict = true,
    };
}

static void say(uint32_t node, uint32_t group, struct group_usage u)
{
    census_note(c, node, group, &u);
    census_update(c, 1);
}

static void holds(uint32_t node, uint32_t group, uint64_t bytes)
{
    say(node, group, usage(group, bytes));
}

static bool is_about(uint64_t got, uint64_t wanted)
{
    return got + 2 >= wanted && got <= wanted + 2;
}

TEST(one_group_may_fill_the_limit)
{
    begin(16);
    holds(1, 1, LIMIT);
    CHECK_EQ(census_quota(c, 1), 0u);
    holds(1, 1, LIMIT + 1);
    CHECK(census_quota(c, 1) > 0 && census_quota(c, 1) < LIMIT / 100 && census_has_room(c));
    census_destroy(c);
}

TEST(a_group_takes_its_share_only_once)
{
    begin(2);
    struct group_usage own = usage(1, LIMIT / 2);
    say(1, 1, own);
    holds(2, 2, 3 * LIMIT / 2);
    CHECK(is_about(census_quota(c, 1), LIMIT / 4));
    CHECK_EQ(census_quota(c, 2), 0u);
    own.leaving = census_quota(c, 1);
    say(1, 1, own);
    CHECK_EQ(census_quota(c, 1), 0u);
    census_destroy(c);
}

TEST(few_of_many_groups_lose_their_only_key)
{
    unsigned evicting = 0;
    begin(LIMIT_GROUPS);
    for (uint32_t g = 1; g <= LIMIT_GROUPS; g++) {
        struct group_usage u = usage(g, 1000);
        u.keys = 1;
        say(1, g, u);
    }
    for (uint32_t g = 1; g <= LIMIT_GROUPS; g++) {
        evicting += census_quota(c, g) > 0;
    }
    CHECK_EQ(evicting, 24u);
    census_destroy(c);
}

TEST(a_warm_group_evicts_only_if_the_cold_one_does_not)
{
    begin(2);
    struct group_usage warm = usage(1, LIMIT);
    warm.rank_low = warm.rank_median = 5;
    holds(2, 2, LIMIT / 10);
    say(1, 1, warm);
    census_update(c, CENSUS_PATIENCE_US);
    CHECK_EQ(census_renew_quota(c, 1, LIMIT), 0u);
    census_update(c, CENSUS_PATIENCE_US + 1);
    CHECK(is_about(census_quota(c, 1), LIMIT / 10));
    census_destroy(c);
}

TEST(nothing_is_refused_while_any_group_can_evict)
{
    begin(2);
    struct group_usage queue = usage(1, LIMIT + 1);
    queue.evictable = 0;
    holds(2, 2, KEY_BYTES);
    say(1, 1, queue);
    CHECK(!census_is_exhausted(c));
    holds(2, 2, 0);
    CHECK(census_is_exhausted(c));
    queue.bytes = LIMIT;
    say(1, 1, queue);
    CHECK(!census_is_exhausted(c));
    census_destroy(c);
}

TEST(what_earlier_settings_have_spared_causes_no_refusal)
{
    begin(2);
    struct group_usage behind = usage(2, 2 * LIMIT);
    behind.evictable = 0;
    census_set_policy(c, 1, true);
    say(2, 2, behind);
    CHECK(!census_is_exhausted(c));
    struct group_usage own = usage(1, LIMIT / 50);
    own.settings_version = 1;
    census_lose_node(c, 2);
    census_set_evictable_max(c, 1);
    say(1, 1, own);
    CHECK(census_has_room(c) && census_quota(c, 1) == 0);
    census_destroy(c);
}

TEST(noeviction_waits_for_no_group_that_is_behind)
{
    begin(2);
    census_set_policy(c, 1, false);
    holds(2, 2, 2 * LIMIT);
    CHECK(census_is_exhausted(c));
    census_destroy(c);
}

TEST(a_group_without_a_leader_counts_but_stops_nobody)
{
    begin(2);
    holds(2, 2, 10 * LIMIT);
    CHECK(!census_has_room(c));
    census_lose_node(c, 2);
    holds(1, 1, LIMIT / 100);
    CHECK(census_has_room(c) && !census_is_exhausted(c) && census_quota(c, 1) == 0);
    holds(1, 1, LIMIT / 10);
    CHECK(census_quota(c, 1) > 0);
    census_destroy(c);
}

TEST(a_deposed_leader_is_not_believed)
{
    begin(1);
    struct group_usage later = usage(1, 7);
    later.term = 2;
    say(3, 1, later);
    holds(2, 1, LIMIT);
    census_resign(c, 2, 1);
    CHECK(census_total(c) == 7 && c->groups[1].node == 3);
    census_destroy(c);
}

TEST(the_leaders_share_the_window)
{
    begin(2);
    holds(1, 1, 0);
    holds(2, 2, 0);
    census_admit(c, LIMIT * CENSUS_WINDOW_PERCENT / 100 / 2);
    CHECK(census_has_room(c));
    census_admit(c, 1);
    CHECK(!census_has_room(c));
    census_settle(c, 1);
    CHECK(census_has_room(c));
    census_destroy(c);
}

TEST(far_above_the_limit_writes_get_half_of_what_is_evicted)
{
    begin(1);
    holds(2, 1, LIMIT + LIMIT * CENSUS_EXCESS_PERCENT / 100);
    CHECK(census_has_room(c));
    struct group_usage u = usage(1, census_total(c) + 1);
    say(2, 1, u);
    CHECK(!census_has_room(c));
    u.evicted = 1000;
    say(2, 1, u);
    census_admit(c, 499);
    CHECK(census_has_room(c));
    census_admit(c, 1);
    CHECK(!census_has_room(c));
    census_destroy(c);
}

TEST(a_split_counts_once_in_either_order)
{
    for (uint32_t first = 1; first <= 2; first++) {
        begin(1);
        struct group_usage whole = usage(1, LIMIT);
        say(1, 1, whole);
        groups = 2;
        holds(first, first, LIMIT / 2);
        CHECK_EQ(census_total(c), LIMIT);
        holds(3 - first, 3 - first, LIMIT / 2);
        CHECK_EQ(census_total(c), LIMIT);
        say(3, 1, whole);
        CHECK_EQ(census_total(c), LIMIT);
        census_destroy(c);
    }
}

TEST(a_disk_limits_only_what_can_be_evicted)
{
    begin(1);
    struct group_usage u = usage(1, LIMIT);
    u.evictable = LIMIT / 2;
    census_set_limit(c, 0);
    census_set_evictable_max(c, LIMIT / 4);
    say(1, 1, u);
    CHECK(is_about(census_quota(c, 1), LIMIT / 4));
    census_set_evictable_max(c, 0);
    census_update(c, 1);
    CHECK_EQ(c->limit, 0u);
    census_destroy(c);
}

/* The group has written its history evenly, between the two times. */
static void has_history(uint32_t group, uint64_t bytes, uint64_t from_ms, uint64_t to_ms)
{
    static struct history h = {.milestone_count = HISTORY_MILESTONES_MAX};
    struct group_usage u = usage(group, 0);
    h.end = bytes;
    for (uint32_t i = 1; i <= h.milestone_count; i++) {
        h.milestones[i - 1].offset = bytes * i / h.milestone_count;
        h.milestones[i - 1].time_ms = from_ms + (to_ms - from_ms) * i / h.milestone_count;
    }
    u.history = history_usage_of(&h);
    say(group, group, u);
}

TEST(the_oldest_history_goes_first_whichever_group_is_largest)
{
    uint64_t excess[LIMIT_GROUPS + 1];
    begin(3);
    has_history(1, 800, 0, 1000);
    has_history(2, 800, 0, 1000);
    has_history(3, 1500, 2000, 2001);
    CHECK(!history_share_excess(c, 3200, excess));
    has_history(3, 2000, 2000, 2001);
    CHECK(history_share_excess(c, 3200, excess));
    CHECK(excess[1] == 300 && excess[2] == 300 && excess[3] == 0);
    has_history(3, 3200, 2000, 2001);
    CHECK(history_share_excess(c, 3200, excess));
    CHECK(excess[1] == 800 && excess[2] == 800 && excess[3] == 200);
    census_destroy(c);
}
