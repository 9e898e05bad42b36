/* These tests write load reports, and check which of them are accepted. */
#include "cluster/reports/load_report.h"
#include "harness.h"
#include "model/data/slot.h"

#define GROUPS 4u

static struct buf started(void)
{
    struct buf out;
    buf_init(&out, MIB);
    load_report_start(&out);
    return out;
}

/* This frees the buffer. */
static bool is_accepted(struct buf *body)
{
    struct load_report report;
    enum status s = load_report_read(buf_bytes(body), GROUPS, &report);
    buf_deinit(body);
    return s == STATUS_OK;
}

TEST(golden)
{
    static const char golden[] = "\x01\0"
                                 "\x03\0"
                                 "\x01\0\0\0\0\0\0\0"
                                 "\x02\0\0\0\0\0\0\0"
                                 "\xff\xff\xff\xff\xff\xff\0\0"
                                 "\x04\x05\0\x02\0\0\0\x06\0\0\0"
                                 "\x07\0\0\0\0\0\0\0"
                                 "\x08\0\0\0\0\0\0\0"
                                 "k\0";
    struct buf out = started();
    struct hot_key key = {bytes_of("k\0", 2), 2, 6, 5, 4, 7, 8};
    load_report_add_group(&out, 3, &(struct group_load){1, 2, LOAD_FIGURE_MAX + 1});
    load_report_add_key(&out, &key);
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden, sizeof golden - 1));
    buf_deinit(&out);

    struct load_report report;
    for (size_t size = 0; size < sizeof golden; size++) {
        bool is_whole = size == 28 || size == sizeof golden - 1;
        CHECK_EQ(load_report_read(bytes_of(golden, size), GROUPS, &report) == STATUS_OK, is_whole);
    }
    uint32_t group = 0;
    struct group_load load;
    key = (struct hot_key){0};
    CHECK(load_report_next_group(&report, &group, &load) && load_report_next_key(&report, &key));
    CHECK(group == 3 && load.reads == 1 && load.writes == 2 && load.bytes == LOAD_FIGURE_MAX);
    CHECK(key.database == 4 && key.slot == 5 && key.checksum == 6);
    CHECK(key.reads == 7 && key.writes == 8);
    CHECK_BYTES(key.start, bytes_of("k\0", 2));
    CHECK(!load_report_next_group(&report, &group, &load) && !load_report_next_key(&report, &key));
}

TEST(groups_must_exist_and_ascend)
{
    for (uint32_t second = 0; second <= GROUPS; second++) {
        struct buf out = started();
        load_report_add_group(&out, 1, &(struct group_load){0});
        load_report_add_group(&out, second, &(struct group_load){0});
        CHECK_EQ(is_accepted(&out), second > 1 && second < GROUPS);
    }
}

TEST(figures_that_could_overflow_a_sum_are_refused)
{
    static const size_t figures[] = {4, 12, 20, 39, 47};
    for (size_t i = 0; i < sizeof figures / sizeof figures[0]; i++) {
        struct buf out = started();
        load_report_add_group(&out, 1, &(struct group_load){0});
        load_report_add_key(&out, &(struct hot_key){0});
        out.data[figures[i] + 6] = 1;
        CHECK(!is_accepted(&out));
    }
}

static bool takes_keys(struct hot_key key, unsigned count)
{
    struct buf out = started();
    for (unsigned i = 0; i < count; i++) {
        load_report_add_key(&out, &key);
    }
    return is_accepted(&out);
}

TEST(keys_are_refused_one_beyond_each_limit)
{
    static const uint8_t text[LIMIT_HOT_KEY_BYTES];
    for (uint8_t beyond = 0; beyond <= 1; beyond++) {
        struct hot_key longest = {bytes_of(text, sizeof text), .size = LIMIT_KEY_BYTES + beyond};
        struct hot_key last_slot = {.slot = (uint16_t)(SLOT_COUNT - 1 + beyond)};
        struct hot_key last_database = {.database = (uint8_t)(LIMIT_DATABASES - 1 + beyond)};
        CHECK_EQ(takes_keys((struct hot_key){0}, LIMIT_HOT_KEYS + beyond), !beyond);
        CHECK_EQ(takes_keys(longest, 1), !beyond);
        CHECK_EQ(takes_keys(last_slot, 1), !beyond);
        CHECK_EQ(takes_keys(last_database, 1), !beyond);
    }
}
