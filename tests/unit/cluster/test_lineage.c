#include "cluster/identity/lineage.h"
#include "harness.h"
#include "planning/placement/map.h"

/* Start 4 has reached batch 90, and start 5 is running. */
static struct lineage original(void)
{
    struct lineage l = {0};
    lineage_add(&l, 4, 400, 10);
    lineage_add(&l, 5, 500, 90);
    return l;
}

/* This was copied during start 4, at batch 70. */
static struct lineage copy(void)
{
    struct lineage l = {0};
    lineage_add(&l, 4, 400, 10);
    lineage_add(&l, 5, 555, 70);
    return l;
}

static bool contains(struct lineage l, uint32_t start_number, uint64_t stamp, uint64_t batch)
{
    return lineage_contains(&l, 0, &(struct sighting){0, start_number, stamp, batch});
}

TEST(an_honest_directory_contains_every_sighting)
{
    CHECK(contains(original(), 0, 0, 0));
    CHECK(contains(original(), 4, 400, 10));
    CHECK(contains(original(), 4, 400, 90));
    CHECK(contains(original(), 5, 500, 1000));
}

TEST(a_copy_contains_only_those_from_before)
{
    CHECK(contains(copy(), 4, 400, 70));
    CHECK(!contains(copy(), 4, 400, 71));
    CHECK(!contains(copy(), 5, 500, 70));
    CHECK(!contains(copy(), 6, 600, 70));
}

TEST(many_starts_hide_no_lost_batch)
{
    struct lineage honest = original();
    struct lineage copied = copy();
    for (uint32_t number = 6; number < 6 + 3 * LINEAGE_STARTS_MAX; number++) {
        lineage_add(&honest, number, 100u * number, 95);
        lineage_add(&copied, number, 111u * number, 70);
        CHECK(contains(honest, 4, 400, 90) && contains(honest, 5, 500, 95));
        CHECK(!contains(copied, 4, 400, 71) && !contains(copied, 5, 500, 95));
    }
    CHECK_EQ(honest.count, LINEAGE_STARTS_MAX);
}

TEST(an_older_log_beside_the_newest_identity)
{
    struct lineage l = original();
    lineage_add(&l, 6, 600, 50);
    CHECK(contains(l, 4, 400, 50));
    CHECK(!contains(l, 4, 400, 51));
    CHECK(!contains(l, 5, 500, 90));
}

TEST(a_rebuilt_node_needs_a_new_epoch_and_a_new_start_number)
{
    struct lineage l = {0};
    lineage_add(&l, 9, 900, 0);
    CHECK(lineage_contains(&l, 2, &(struct sighting){1, 8, 800, 99}));
    CHECK(!lineage_contains(&l, 2, &(struct sighting){1, 9, 999, 99}));
    CHECK(!lineage_contains(&l, 2, &(struct sighting){2, 8, 800, 0}));
    CHECK(!lineage_contains(&l, 2, &(struct sighting){3, 8, 800, 0}));
}

TEST(a_waiver_covers_only_earlier_starts)
{
    struct lineage l = {.waived = 8};
    lineage_add(&l, 9, 900, 70);
    CHECK(contains(l, 8, 800, 99));
    CHECK(!contains(l, 9, 999, 0));
    CHECK(!lineage_contains(&l, 0, &(struct sighting){1, 8, 800, 0}));
}

TEST(another_node_with_the_same_number_does_not_count)
{
    struct lineage l = {0};
    lineage_add(&l, MAP_TENANCY_STARTS + 1, 900, 0);
    CHECK(lineage_contains(&l, 0, &(struct sighting){7, MAP_TENANCY_STARTS - 1, 800, 99}));
    CHECK(lineage_contains(&l, 0, &(struct sighting){7, 2 * MAP_TENANCY_STARTS + 1, 800, 99}));
}

TEST(later_sightings)
{
    struct sighting s = {0, 5, 500, 90};
    CHECK(sighting_is_later(&s, &(struct sighting){0}));
    CHECK(sighting_is_later(&s, &(struct sighting){0, 4, 400, 99}));
    CHECK(sighting_is_later(&s, &(struct sighting){0, 5, 500, 89}));
    CHECK(!sighting_is_later(&s, &s));
    CHECK(!sighting_is_later(&s, &(struct sighting){0, 5, 555, 70}));
}

TEST(stamps)
{
    CHECK_EQ(lineage_stamp(3, UINT64_MAX), 0x3fffffu);
    CHECK_EQ(lineage_stamp_ms(lineage_stamp(1700000000000, 77)), 1700000000000u);
    CHECK_EQ(lineage_stamp(0, 0), 1u);
    CHECK_EQ(lineage_stamp(UINT64_MAX, UINT64_MAX), (uint64_t)INT64_MAX);
}

TEST(golden_sighting)
{
    static const uint8_t golden[SIGHTING_BYTES] =
        {[0] = 3, [4] = 1, [8] = 5, [12] = 0xf4, [13] = 1, [20] = 90};
    struct sighting s = {1, 5, 500, 90};
    struct sighting out;
    struct buf b;
    buf_init(&b, SIGHTING_BYTES);
    sighting_append(&b, 3, &s);
    CHECK_BYTES(buf_bytes(&b), bytes_of(golden, sizeof golden));
    CHECK_EQ(sighting_decode(golden, &out), 3u);
    CHECK_BYTES(bytes_of(&out, sizeof out), bytes_of(&s, sizeof s));
    buf_deinit(&b);
}

TEST(golden_note)
{
    static const uint8_t golden[117] = {
        [0] = 1,  [4] = 2,   [8] = 1,   [9] = 1,   [12] = 3,   [16] = 4,   [20] = 5,
        [28] = 6, [36] = 23, [40] = 24, [44] = 25, [52] = 26,  [60] = 7,   [68] = 8,
        [76] = 9, [80] = 10, [88] = 11, [96] = 12, [100] = 13, [108] = 14,
    };
    struct lineage_note note = {
        .replica_epoch = 1,
        .lineage = {.waived = 2, .forgotten = {9, 10, 11}, .count = 1, .starts = {{12, 13, 14}}},
        .has_leader = true,
        .of_receiver = {{3, 4, 5, 6}, {23, 24, 25, 26}},
        .twin_stamp = 7,
        .original_stamp = 8,
    };
    uint8_t bytes[LINEAGE_NOTE_BYTES_MAX];
    CHECK_BYTES(bytes_of(bytes, lineage_note_encode(&note, bytes)), bytes_of(golden, 116));
    for (size_t size = 0; size <= sizeof golden; size++) {
        CHECK_EQ(lineage_note_decode(bytes_of(golden, size), &note), size >= 116);
    }
    CHECK_BYTES(bytes_of(bytes, lineage_note_encode(&note, bytes)), bytes_of(golden, 116));
    bytes[96] = 9; /* The numbers do not rise. */
    CHECK(!lineage_note_decode(bytes_of(bytes, 116), &note));
    bytes[8] = LINEAGE_STARTS_MAX + 1;
    CHECK(!lineage_note_decode(bytes_of(bytes, sizeof bytes), &note));
}
