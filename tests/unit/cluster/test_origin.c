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

TEST(only_the_younger_cluster_gives_way)
{
    struct map *map = unattended();
    struct origin_note caller = {.founded_ms = THEN_MS, .is_serving = true};
    CHECK_EQ(origin_unattended_ms(map), THEN_MS);
    CHECK(!origin_gives_way(map, &caller, THEN_MS));
    caller.founded_ms--;
    CHECK(origin_gives_way(map, &caller, 2 * THEN_MS));
    map_destroy(map);
}

TEST(a_leftover_stops_only_a_new_cluster)
{
    struct map *map = unattended();
    struct origin_note caller = {.founded_ms = 1};
    CHECK(origin_gives_way(map, &caller, THEN_MS + ORIGIN_PROBATION_MS - 1));
    CHECK(!origin_gives_way(map, &caller, THEN_MS + ORIGIN_PROBATION_MS));
    CHECK(!origin_gives_way(map, &caller, 0));
    map_destroy(map);
}

TEST(an_ordered_cluster_never_gives_way)
{
    struct map *map = map_create(3, 2);
    struct origin_note caller = {.is_serving = true};
    origin_mark(map_node(map, 2)->profile.id, THEN_MS);
    CHECK(!origin_gives_way(map, &caller, THEN_MS));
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
