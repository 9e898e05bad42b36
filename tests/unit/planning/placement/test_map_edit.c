#include "map_world.h"

static struct error error;

static void check_refused(enum status status, const char *why)
{
    CHECK_EQ(status, STATUS_INVALID);
    CHECK_TEXT(strstr(error.text, why) != NULL ? why : error.text, why);
}

/* Founders of any build must agree on this. */
TEST(founding_golden)
{
    struct map *map = map_create(6, 7);
    CHECK_TEXT(row_of(map, 0), "1v 2v 3v 4v 5v");
    CHECK_TEXT(row_of(map, 1), "2v 3v 4v");
    CHECK_TEXT(row_of(map, 5), "6v 1v 2v");
    map_destroy(map);
    map = map_create(2, 2);
    CHECK_TEXT(row_of(map, 1), "2v 1v");
    map_destroy(map);
}

TEST(a_join_may_be_repeated)
{
    struct map *map = founded(3, 1);
    struct map_profile profile = profile_of(9);
    CHECK_EQ(map_join(map, &profile), 4);
    CHECK_EQ(map_join(map, &profile), 4);
    map_node(map, 4)->state = MAP_GONE;
    CHECK_EQ(map_join(map, &profile), 4);
    CHECK(!map_has_node(map, 4));
    CHECK_EQ(join(map), 5);
    map_destroy(map);
}

TEST(a_new_node_takes_over_an_address)
{
    struct map *map = founded(3, 1);
    struct map_profile profile = profile_of(2);
    profile.id[1] = 1;
    CHECK_EQ(map_join(map, &profile), 4);
    CHECK_TEXT(map_node(map, 2)->profile.peer, "");
    CHECK_TEXT(map_node(map, 1)->profile.peer, "n1:1");
    CHECK_TEXT(map_node(map, 4)->profile.peer, "n2:1");
    map_destroy(map);
}

/* TXN-12: a closed start number must never be that of a later node. */
TEST(a_number_is_used_again_with_higher_start_numbers)
{
    struct map *map = founded(LIMIT_NODES - 1, 1);
    map_node(map, 100)->state = MAP_GONE;
    CHECK_EQ(join(map), LIMIT_NODES);
    for (uint32_t tenancy = 1; tenancy <= MAP_TENANCY_MAX; tenancy++) {
        map_node(map, 100)->state = MAP_CLOSING;
        CHECK_EQ(join(map), 0);
        uint32_t closed = map_start_closed(map, 100);
        CHECK_EQ(closed, map_start_ceiling(map_node(map, 100)));
        *map_node(map, 100) = (struct map_node){
            .profile = profile_of(7777),
            .tenancy = tenancy - 1,
            .state = MAP_GONE,
            .health = MAP_OUT,
            .is_forced = true,
            .is_full = true,
        };
        CHECK_EQ(join(map), 100);
        const struct map_node *node = map_node(map, 100);
        CHECK(node->state == MAP_MEMBER && node->health == MAP_UP && !node->is_forced);
        CHECK(map_start_floor(node) > closed && map_start_ceiling(node) < UINT32_MAX);
        CHECK_EQ(map_start_closed(map, 100), map_start_floor(node));
    }
    map_node(map, 100)->state = MAP_GONE;
    CHECK_EQ(join(map), 0);
    map_node(map, 200)->state = MAP_GONE;
    CHECK_EQ(join(map), 200);
    CHECK_EQ(map->node_count, LIMIT_NODES);
    CHECK_EQ(map_start_closed(map, 0), 0);
    CHECK_EQ(map_start_closed(map, LIMIT_NODES + 1), 0);
    map_destroy(map);
}

TEST(a_drain_can_be_undone_and_a_removal_cannot)
{
    struct map *map = founded(4, 1);
    const struct map_node *node = map_node(map, 2);
    CHECK_EQ(map_drain(map, 2, true, &error), STATUS_OK);
    CHECK_EQ(map_drain(map, 2, false, &error), STATUS_OK);
    CHECK(node->state == MAP_DRAINING && node->is_forced);
    CHECK_EQ(map_undrain(map, 2, &error), STATUS_OK);
    CHECK(node->state == MAP_MEMBER && !node->is_forced);
    CHECK_EQ(map_remove(map, 2, false, &error), STATUS_OK);
    CHECK(node->state == MAP_REMOVING && !node->is_forced);
    for (enum map_state state = MAP_REMOVING; state <= MAP_GONE; state++) {
        map_node(map, 2)->state = state;
        check_refused(map_undrain(map, 2, &error), "node 2 is removed");
        check_refused(map_drain(map, 2, false, &error), "node 2 is removed");
        CHECK_EQ(map_remove(map, 2, false, &error), STATUS_OK);
        CHECK_EQ(node->state, state);
    }
    check_refused(map_drain(map, 0, false, &error), "there is no node 0");
    check_refused(map_undrain(map, 5, &error), "there is no node 5");
    check_refused(map_remove(map, 5, true, &error), "there is no node 5");
    map_destroy(map);
}

TEST(two_copies_need_force_and_one_is_refused)
{
    struct map *map = founded(3, 1);
    check_refused(map_remove(map, 3, false, &error), "there would be two copies");
    CHECK_EQ(map_node(map, 3)->state, MAP_MEMBER);
    CHECK_EQ(map_remove(map, 3, true, &error), STATUS_OK);
    check_refused(map_remove(map, 2, true, &error), "fewer than two nodes");
    check_refused(map_drain(map, 2, true, &error), "fewer than two nodes");
    CHECK(map_node(map, 2)->state == MAP_MEMBER && !map_node(map, 2)->is_forced);
    CHECK_EQ(map_drain(map, 2, false, &error), STATUS_OK);
    map_destroy(map);
}

TEST(a_node_that_never_voted_goes_without_force)
{
    struct map *map = founded(1, 1);
    CHECK_EQ(join(map), 2);
    CHECK(planner_run(map));
    CHECK_EQ(map_remove(map, 2, false, &error), STATUS_OK);
    CHECK(planner_run(map));
    settle(map);
    CHECK_TEXT(row_of(map, 1), "1v");
    map_destroy(map);
}

/* ---- splits ---------------------------------------------------------------------------------- */

/* Checks the end of the map's text, and returns whether the text is that of a valid map. */
static bool parses_with_end(const struct map *map, const char *end)
{
    struct buf text;
    buf_init(&text, MAP_TEXT_BYTES_MAX);
    map_print(map, &text);
    CHECK_BYTES(bytes_of(text.data + text.size - strlen(end), strlen(end)), bytes_of_text(end));
    struct map *parsed = map_parse(buf_bytes(&text));
    bool is_valid = parsed != NULL;
    CHECK(!is_valid || map_is_same_group(&parsed->groups[2], &map->groups[2]));
    map_destroy(parsed);
    buf_deinit(&text);
    return is_valid;
}

/* SPLIT-1 */
TEST(a_parent_stays_until_its_plan_ends)
{
    struct map *map = founded(3, 1);
    map->epoch = 7;
    check_refused(map_plan_split(map, 0, 256, &error), "cannot split");
    check_refused(map_plan_split(map, 1, 257, &error), "cannot split");
    check_refused(map_plan_split(map, 2, 256, &error), "cannot split");
    CHECK_EQ(map_plan_split(map, 1, 256, &error), STATUS_OK);
    CHECK_EQ(map_plan_split(map, 1, 512, &error), STATUS_BUSY);
    CHECK(parses_with_end(map, "voter\nsplit 2 1 256 7\n"));
    CHECK_EQ(join(map), 4);
    settle(map);
    CHECK_TEXT(row_of(map, 1), "2v 3v 1v");
    CHECK_TEXT(row_of(map, 2), "2v 3v 1v");
    map_end_split(map, false);
    CHECK(planner_run(map) && map->group_count == 2);
    CHECK_EQ(map_plan_split(map, 1, 256, &error), STATUS_BUSY);
    map_destroy(map);
}

TEST(splits_end_at_single_bands)
{
    struct slot_table slots;
    struct map *map = founded(3, 1);
    for (uint32_t g = 1; g < BAND_COUNT; g++) {
        map->epoch = g;
        CHECK_EQ(map_plan_split(map, g, g * BAND_SLOTS, &error), STATUS_OK);
        map_end_split(map, true);
    }
    map_slots(map, &slots);
    CHECK_EQ(slots.group_count, slots.group_max);
    CHECK_EQ(map_founded_groups(map), 1);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        CHECK_EQ(slots.owners[slot], slot / BAND_SLOTS + 1);
        CHECK(!slot_table_can_split(&slots, slots.owners[slot], slot));
    }
    CHECK(parses_with_end(map, "split 64 63 16128 63\n"));
    map->groups[64].parent = 62;
    CHECK(!parses_with_end(map, "split 64 62 16128 63\n"));
    map_destroy(map);
    map = founded(3, LIMIT_GROUPS);
    map_slots(map, &slots);
    CHECK_EQ(slots.group_max, LIMIT_GROUPS);
    map_destroy(map);
}
