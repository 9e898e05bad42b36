#include "cluster/identity/origin.h"
#include "harness.h"

#define THEN_MS 1700000000000u

/* Two of the founders have wrong clocks, one in each direction. */
static struct map *unattended(void)
{
    struct map *map = map_create(3, 2);
    origin_mark(map_node(map, 1)->profile.id, 2 * THEN_MS);
    origin_mark(map_node(map, 2)->profile.id, 5);
    origin_mark(map_node(map, 3)->profile.id, THEN_MS);
    return map;
}

static bool gives_way(const struct map *map,
                      const struct origin_note *caller,
                      uint64_t age_ms,
                      bool is_unbroken,
                      bool is_caller_unbroken)
{
    struct origin_meeting meeting = {age_ms, is_unbroken, is_caller_unbroken};
    return origin_gives_way(map, caller, &meeting);
}

TEST(only_the_younger_cluster_gives_way)
{
    struct map *map = unattended();
    struct origin_note caller = {.founded_ms = THEN_MS, .is_serving = true};
    CHECK_EQ(origin_unattended_ms(map), THEN_MS);
    CHECK(!gives_way(map, &caller, 0, true, false));
    caller.founded_ms--;
    CHECK(gives_way(map, &caller, THEN_MS, true, false));
    map_destroy(map);
}

TEST(a_leftover_stops_only_a_new_cluster)
{
    struct map *map = unattended();
    struct origin_note caller = {.founded_ms = 1};
    CHECK(gives_way(map, &caller, ORIGIN_PROBATION_MS - 1, true, false));
    CHECK(!gives_way(map, &caller, ORIGIN_PROBATION_MS, true, false));
    map_destroy(map);
}

TEST(no_date_stops_an_established_cluster)
{
    struct map *map = unattended();
    struct origin_note caller = {.founded_ms = 1, .callee = 1, .is_serving = true};
    CHECK(!gives_way(map, &caller, ORIGIN_PROBATION_MS, false, false));
    CHECK(!gives_way(map, &caller, ORIGIN_PROBATION_MS, false, true));
    map_destroy(map);
}

TEST(between_new_clusters_the_dates_decide_only_without_proof)
{
    struct map *map = unattended();
    for (uint64_t ms = THEN_MS - 1; ms <= THEN_MS + 1; ms++) {
        struct origin_note caller = {.founded_ms = ms, .callee = 1};
        CHECK(gives_way(map, &caller, 0, true, false));
        CHECK(!gives_way(map, &caller, 0, false, true));
        CHECK_EQ(gives_way(map, &caller, 0, false, false), ms < THEN_MS);
        CHECK_EQ(gives_way(map, &caller, 0, true, true), ms < THEN_MS);
    }
    map_destroy(map);
}

TEST(an_ordered_cluster_never_gives_way)
{
    struct map *map = map_create(3, 2);
    struct origin_note caller = {.callee = 1, .is_serving = true};
    origin_mark(map_node(map, 2)->profile.id, THEN_MS);
    CHECK(!gives_way(map, &caller, 0, true, false));
    map_destroy(map);
}

TEST(the_bytes_of_a_note)
{
    static const uint8_t golden[] = "\1\0\0\0\0\0\0\0\2\0\0\0\1\3\0\0\0a:1";
    struct origin_note note = {.founded_ms = 1, .callee = 2, .is_serving = true, .peer = "a:1"};
    uint8_t bytes[ORIGIN_NOTE_BYTES_MAX] = {0};
    CHECK_EQ(origin_note_encode(&note, bytes), 20u);
    CHECK(memcmp(bytes, golden, 20) == 0);
    for (size_t size = 0; size <= sizeof golden; size++) {
        CHECK_EQ(origin_note_decode(bytes_of(golden, size), &note), size >= 20);
    }
    CHECK_TEXT(note.peer, "a:1");
    bytes[13] = MAP_WORD_BYTES % 256;
    bytes[14] = MAP_WORD_BYTES / 256;
    CHECK(!origin_note_decode(bytes_of(bytes, sizeof bytes), &note));
}
