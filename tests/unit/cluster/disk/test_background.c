/* These tests check the shares of writing and tidying (NODE-23). */
#include "cluster/disk/background.h"
#include "harness.h"

static unsigned share_after(uint64_t ms, uint64_t requests_a_second, struct background_facts facts)
{
    struct background b = {0};
    facts.segments_max = 8;
    for (uint64_t at_ms = 0; at_ms <= ms; at_ms++) {
        facts.requests = requests_a_second * at_ms / 1000;
        background_update(&b, &facts, at_ms * MS_US);
    }
    CHECK_EQ(b.tidy_share, facts.is_writing || facts.is_awaited ? YIELD_SHARE_MIN : b.write_share);
    return b.write_share;
}

TEST(only_clients_make_work_yield)
{
    CHECK_EQ(share_after(60000, 20, (struct background_facts){0}), YIELD_SHARE_FULL);
    CHECK_EQ(share_after(60000, 1000, (struct background_facts){0}), YIELD_SHARE_MIN);
}

TEST(work_speeds_up_when_the_clients_have_gone)
{
    struct background b = {0};
    struct background_facts facts = {.requests = 1000, .segments_max = 8};
    background_update(&b, &facts, 0);
    CHECK_EQ(b.write_share, YIELD_SHARE_MIN);
    background_update(&b, &facts, BACKGROUND_REQUESTS_US);
    CHECK_EQ(b.write_share, YIELD_SHARE_FULL);
}

TEST(a_few_full_entries_show_clients_too)
{
    struct background b = {0};
    struct background_facts facts = {.requests = 5, .written_bytes = MIB, .segments_max = 8};
    background_update(&b, &facts, BACKGROUND_REQUESTS_US);
    CHECK_EQ(b.tidy_share, YIELD_SHARE_MIN);
}

TEST(work_yields_while_a_snapshot_arrives)
{
    struct background b = {0};
    background_update(&b, &(struct background_facts){.segments_max = 8, .is_receiving = true}, 0);
    CHECK_EQ(b.write_share, BACKGROUND_RECEIVING_SHARE);
    CHECK_EQ(b.tidy_share, YIELD_SHARE_MIN);
}

TEST(each_debt_raises_the_share)
{
    static const struct {
        struct background_facts facts;
        uint64_t ms;
        unsigned share;
    } cases[] = {
        {{.segments = 8}, 100, YIELD_SHARE_MIN},
        {{.segments = 10}, 100, 50},
        {{.segments = 12}, 100, YIELD_SHARE_FULL},
        {{.buffered_percent = 25}, 100, 50},
        {{.buffered_percent = 50}, 100, YIELD_SHARE_FULL},
        {{.is_writing = true}, BACKGROUND_WRITING_US / MS_US / 2, 50},
        {{.is_writing = true}, BACKGROUND_WRITING_US / MS_US, YIELD_SHARE_FULL},
        {{.is_pressed = true}, 100, YIELD_SHARE_FULL},
        {{.is_awaited = true}, 100, YIELD_SHARE_FULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        CHECK_EQ(share_after(cases[i].ms, 1000, cases[i].facts), cases[i].share);
    }
}
