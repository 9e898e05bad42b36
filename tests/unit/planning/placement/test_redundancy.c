#include "map_world.h"
#include "planning/placement/redundancy.h"

static struct error error;

/* Returns the copies of the cluster after a start of the node, with the map stored in between. */
static uint32_t start(struct map **inout_map, uint32_t number, uint32_t option, bool is_new)
{
    struct map *map = *inout_map;
    if (!redundancy_has_option(map, number, option)) {
        enum status s = redundancy_take_option(map, number, option, is_new, &error);
        CHECK_EQ(s == STATUS_OK, option == 0 || option == map_copies(map));
    }
    struct buf text = buf_empty(MIB);
    map_print(map, &text);
    map_destroy(map);
    map = map_parse(buf_bytes(&text));
    buf_deinit(&text);
    ensure(map != NULL);
    CHECK(redundancy_has_option(map, number, option));
    *inout_map = map;
    return map_copies(map);
}

static void check_refused(struct map *map, const char *why)
{
    CHECK_EQ(redundancy_order(map, 5, &error), STATUS_INVALID);
    CHECK(strstr(error.text, why) != NULL);
    CHECK_EQ(map_copies(map), 3);
}

TEST(an_option_counts_when_it_changes)
{
    struct map *map = founded(5, 1);
    map_node(map, 1)->splitting = MAP_SPLITTING_NEVER;
    CHECK_EQ(start(&map, 1, 5, false), 5);
    CHECK_EQ(map_node(map, 1)->splitting, MAP_SPLITTING_NEVER);
    CHECK_EQ(start(&map, 2, 3, false), 3);
    CHECK_EQ(start(&map, 1, 5, false), 3);
    CHECK_EQ(redundancy_order(map, 5, &error), STATUS_OK);
    CHECK_EQ(start(&map, 2, 3, false), 5);
    CHECK_EQ(start(&map, 1, 0, false), 5);
    map_destroy(map);
}

TEST(founders_that_disagree_get_five)
{
    struct map *map = founded(5, 1);
    CHECK_EQ(start(&map, 1, 3, true), 3);
    CHECK_EQ(start(&map, 2, 5, true), 5);
    CHECK_EQ(start(&map, 3, 3, true), 5);
    map_destroy(map);
}

TEST(a_node_that_joins_makes_only_the_first_choice)
{
    struct map *map = founded(3, 1);
    CHECK_EQ(start(&map, join(map), 5, true), 5);
    CHECK_EQ(start(&map, join(map), 3, false), 5);
    CHECK_EQ(start(&map, join(map), 0, true), 5);
    CHECK_EQ(start(&map, 6, 3, false), 3);
    CHECK_EQ(start(&map, join(map), 5, true), 3);
    map_destroy(map);
}

TEST(an_order_needs_five_members_that_may_vote)
{
    struct map *map = founded(5, 4);
    struct map_node *last = map_node(map, 5);
    last->state = MAP_DRAINING;
    check_refused(map, "has 4");
    last->state = MAP_MEMBER;
    last->profile.is_non_voting = true;
    check_refused(map, "has 4");
    last->profile.is_non_voting = false;
    last->health = MAP_DOWN;
    CHECK_EQ(redundancy_order(map, 5, &error), STATUS_OK);
    map_destroy(map);
}

TEST(five_copies_must_fit_on_the_disks)
{
    struct map *map = founded(5, 10);
    for (uint32_t g = 1; g <= 10; g++) {
        map->groups[g].size_mib = 100;
    }
    map_node(map, 5)->capacity_mib = 900;
    check_refused(map, "no room for five copies of 1000 MiB");
    map_node(map, 5)->capacity_mib = 1100;
    check_refused(map, "no room");
    CHECK_EQ(start(&map, 1, 5, false), 3);
    map_node(map, 5)->capacity_mib = 1200;
    CHECK_EQ(redundancy_order(map, 5, &error), STATUS_OK);
    CHECK_EQ(redundancy_count_short(map), 10);
    settle(map);
    CHECK_EQ(redundancy_count_short(map), 0);
    map_destroy(map);
}

TEST(a_founder_without_a_profile_is_no_reason_to_refuse)
{
    struct map *map = founded(5, 4);
    map_node(map, 5)->profile.client[0] = '\0';
    CHECK_EQ(redundancy_order(map, 5, &error), STATUS_OK);
    map_destroy(map);
}

TEST(an_order_puts_no_majority_on_one_host)
{
    static const char *const hosts[] = {"a", "b", "c", "a", "a"};
    struct map *map = founded(5, 4);
    for (uint32_t n = 1; n <= 5; n++) {
        map_set_word(map_node(map, n)->profile.host, hosts[n - 1]);
    }
    check_refused(map, "one host or zone");
    (void)join_in(map, NULL, "b");
    CHECK_EQ(redundancy_order(map, 5, &error), STATUS_OK);
    map_destroy(map);
}

TEST(a_seat_counts_once_it_has_a_node)
{
    struct map *map = founded(3, 1);
    map->copies = 5;
    for (uint32_t nodes = 3; nodes <= 5; nodes++) {
        (void)planner_run(map);
        CHECK_EQ(redundancy_count_seats(&map->groups[1]), nodes);
        (void)join(map);
    }
    map_destroy(map);
}

TEST(a_founding_waits_for_five_voters_while_they_can_come)
{
    for (int is_non_voting = 0; is_non_voting <= 1; is_non_voting++) {
        struct map *map = founded(4, 1);
        map->is_founding = true;
        map->founding_nodes = 5;
        CHECK_EQ(start(&map, 1, 5, true), 5);
        settle(map);
        CHECK(map->is_founding);
        uint32_t last = join(map);
        map_node(map, last)->profile.is_non_voting = is_non_voting;
        (void)planner_run(map);
        CHECK_EQ(map->is_founding, !is_non_voting);
        settle(map);
        CHECK(!map->is_founding);
        map_destroy(map);
    }
}
