#include "base/limits.h"
#include "base/units.h"
#include "harness.h"
#include "planning/placement/distance.h"

static uint32_t after(struct distance *d, unsigned samples, uint32_t ms)
{
    for (unsigned i = 0; i < samples; i++) {
        distance_sample(d, ms * MS_US);
    }
    return d->ms;
}

TEST(a_distance_falls_at_once_and_rises_only_for_good)
{
    struct distance d = {0};
    CHECK_EQ(after(&d, 1, 40), 40);
    CHECK_EQ(after(&d, 1, 2), 0);
    CHECK_EQ(after(&d, DISTANCE_RISE_SAMPLES - 1, 70), 0);
    CHECK_EQ(after(&d, 1, 1), 0);
    CHECK_EQ(after(&d, DISTANCE_RISE_SAMPLES - 1, 70), 0);
    CHECK_EQ(after(&d, 1, 75), 70);
}

TEST(neither_jitter_nor_uneven_load_changes_a_distance)
{
    struct distance d = {0};
    CHECK_EQ(after(&d, 1, 70), 70);
    CHECK_EQ(after(&d, 20, 85), 70);
    CHECK_EQ(after(&d, 20, 60), 70);
    for (unsigned i = 0; i < 20; i++) {
        CHECK_EQ(after(&d, 3, i % 2 == 0 ? 120 : 200), 70);
    }
}

TEST(only_a_clear_difference_counts)
{
    CHECK(!distance_is_nearer(0, 8) && distance_is_nearer(0, 9));
    CHECK(!distance_is_nearer(70, 113) && distance_is_nearer(70, 114));
    CHECK(!distance_is_nearer(DISTANCE_UNKNOWN, DISTANCE_UNKNOWN));
}

TEST(a_report_has_these_bytes_and_no_half_distance)
{
    static const uint8_t expected[7 + 2 * LIMIT_NODES] = {1, 2, 0, 70, 0, 0, 0, 44, 1};
    const struct distance_report told = {.is_remote = true, .unreached = 2, .median_ms = 70};
    struct buf out = buf_empty(KIB);
    distance_report_write(&told, (const uint16_t[]){0, 300, 0}, 3, &out);
    CHECK(bytes_equal(buf_bytes(&out), bytes_of(expected, 9)));
    struct distance_report r = distance_report_read(buf_bytes(&out));
    CHECK(r.is_remote && r.unreached == 2 && r.median_ms == 70);
    CHECK(distance_report_to(&r, 2) == 300 && distance_report_to(&r, 3) == 0);
    for (size_t size = 1; size <= sizeof expected; size++) {
        bool is_valid = size >= 5 && size % 2 == 1 && size < sizeof expected;
        CHECK_EQ(distance_report_check(bytes_of(expected, size)) == STATUS_OK, is_valid);
    }
    buf_deinit(&out);
}
