/* These are single cases. cluster/test_healing.c has random histories, with real membership steps.
 */
#include "map_world.h"

/* Checks the plan for group 1. */
static void check_plan(struct map *map, const char *row)
{
    map->epoch++;
    (void)planner_run(map);
    CHECK_TEXT(row_of(map, 1), row);
}

TEST(one_node_grows_to_five_copies)
{
    static const char *const rows[] = {"1v 2n>v",
                                       "1v 2v 3n>v",
                                       "1v 2v 3v 4n>l",
                                       "1v 2v 3v 4l 5n>l",
                                       "1v 2v 3v 4l 5l"};
    static const uint32_t metadata_voters[] = {2, 3, 3, 5, 5};
    struct map *map = founded(1, 1);
    for (uint32_t i = 0; i < 5; i++) {
        uint32_t node = join(map);
        check_plan(map, rows[i]);
        CHECK(node > 5 || map_replica(map, 1, node)->placed == map->epoch);
        settle(map);
        CHECK_EQ(map_count_voters(&map->groups[0]), metadata_voters[i]);
    }
    map_destroy(map);
}

TEST(a_standby_votes_for_a_node_that_is_down)
{
    struct map *map = founded(6, 1);
    CHECK_TEXT(row_of(map, 1), "2v 3v 4v 1l 5l");
    map_node(map, 3)->health = MAP_DOWN;
    check_plan(map, "2v 3v>l 4v 1l>v 5l");
    obey(map);
    map_node(map, 3)->health = MAP_UP;
    check_plan(map, "2v 3l 4v 1v 5l");
    map_node(map, 3)->health = MAP_OUT;
    check_plan(map, "2v 3l>n 4v 1v 5l 6n>l");
    map_destroy(map);
}

/* MOVE-9 */
TEST(a_copy_stays_until_its_replacement_votes)
{
    struct map *map = founded(4, 2);
    map_node(map, 3)->state = MAP_DRAINING;
    check_plan(map, "2v 3v>l 4v 1n>v");
    map_replica(map, 1, 1)->role = MAP_LEARNER;
    check_plan(map, "2v 3v>l 4v 1l>v");
    map_replica(map, 1, 1)->role = MAP_VOTER;
    check_plan(map, "2v 3v>n 4v 1v");
    map_destroy(map);
}

/* MOVE-1: its node may have destroyed it already. */
TEST(a_replica_that_is_leaving_is_not_called_back)
{
    struct map *map = founded(4, 1);
    map_node(map, 1)->state = MAP_DRAINING;
    check_plan(map, "2v 3v 4v 1l>n");
    map_node(map, 1)->state = MAP_MEMBER;
    check_plan(map, "2v 3v 4v 1l>n");
    uint32_t placed = map_replica(map, 1, 1)->placed;
    obey(map);
    check_plan(map, "2v 3v 4v 1n>l");
    CHECK(map_replica(map, 1, 1)->placed > placed);
    map_destroy(map);
}

/* MOVE-9: the leader had promoted node 4 and demoted node 3 before it heard of the second drain. */
TEST(a_leaving_voter_is_called_back_to_a_seat_that_would_stay_empty)
{
    struct map *map = founded(3, 1);
    map_node(map, 3)->state = MAP_DRAINING;
    CHECK_EQ(join(map), 4);
    check_plan(map, "2v 3v>l 1v 4n>v");
    map_node(map, 4)->state = MAP_DRAINING;
    check_plan(map, "2v 3v 1v 4n");
    map_replica(map, 1, 3)->role = MAP_LEARNER;
    map_replica(map, 1, 4)->role = MAP_VOTER;
    check_plan(map, "2v 3l>v 1v 4v>n");
    map_node(map, 3)->health = MAP_DOWN;
    check_plan(map, "2v 3l>n 1v 4v");
    map_destroy(map);
}

TEST(without_another_node_only_force_takes_a_copy_away)
{
    struct map *map = founded(3, 1);
    map_node(map, 3)->health = MAP_OUT;
    map_node(map, 3)->state = MAP_DRAINING;
    check_plan(map, "2v 3v 1v");
    map_node(map, 3)->is_forced = true;
    check_plan(map, "2v 3v>n 1v");
    obey(map);
    map_node(map, 2)->state = MAP_DRAINING;
    map_node(map, 2)->is_forced = true;
    check_plan(map, "2v 1v"); /* MOVE-6 */
    struct error error;
    CHECK_EQ(map_remove(map, 2, true, &error), STATUS_INVALID);
    map_node(map, 3)->state = MAP_GONE;
    CHECK_EQ(map_remove(map, 2, false, &error), STATUS_INVALID);
    CHECK_EQ(map_remove(map, 2, true, &error), STATUS_OK);
    check_plan(map, "2v>n 1v");
    CHECK_EQ(map_remove(map, 1, true, &error), STATUS_INVALID);
    map_destroy(map);
}

TEST(a_copy_whose_node_went_down_half_way_is_made_elsewhere)
{
    struct map *map = founded(4, 2);
    map_node(map, 3)->health = MAP_OUT;
    check_plan(map, "2v 3v>l 4v 1n>v");
    CHECK_EQ(join(map), 5);
    map_node(map, 1)->health = MAP_DOWN;
    check_plan(map, "2v 3v>l 4v 1n 5n>v");
    map_destroy(map);
}

TEST(a_copy_for_which_its_node_has_no_room_is_made_elsewhere)
{
    struct map *map = founded(4, 8);
    CHECK_EQ(join(map), 5);
    map_node(map, 4)->health = MAP_OUT;
    CHECK(planner_run(map) && map_count_replicas(map, 5) > 1);
    map_node(map, 5)->is_full = true;
    map->epoch++;
    CHECK(planner_run(map));
    for (uint32_t g = 1; g <= 8; g++) {
        for (uint32_t n = 1; n <= 3; n++) {
            CHECK(map_replica(map, g, n) != NULL && map_replica(map, g, n)->wish == MAP_VOTER);
        }
    }
    map_destroy(map);
}

TEST(a_learner_on_a_lost_node_is_not_waited_for)
{
    struct map *map = founded(4, 1);
    map_replica(map, 1, 2)->wish = MAP_NONE;
    map_node(map, 1)->state = MAP_REMOVING;
    map_node(map, 1)->health = MAP_DOWN;
    check_plan(map, "2v 3v 4v 1l>n");
    map_destroy(map);
}

TEST(copies_avoid_a_shared_zone_and_then_a_shared_host)
{
    struct map *map = founded(1, 2);
    map_set_word(map_node(map, 1)->profile.zone, "a");
    map_set_word(map_node(map, 1)->profile.host, "x");
    CHECK_EQ(join_in(map, "a", "x"), 2);
    CHECK_EQ(join_in(map, "a", "y"), 3);
    CHECK_EQ(join_in(map, "b", "z"), 4);
    check_plan(map, "1v 4n>v 3n>v");
    map_destroy(map);
}

TEST(votes_avoid_a_shared_zone)
{
    struct map *map = founded(3, 1);
    map_set_word(map_node(map, 1)->profile.zone, "a");
    map_set_word(map_node(map, 2)->profile.zone, "a");
    CHECK_EQ(join_in(map, "b", NULL), 4);
    check_plan(map, "2v 3v 1v>l 4n>v");
    map_destroy(map);
}

static uint32_t held_by(const struct map *map, uint32_t node)
{
    return map_count_replicas(map, node) - (map_replica(map, 0, node) != NULL ? 1 : 0);
}

TEST(copies_follow_the_weights_up_to_one_of_each_group)
{
    struct map *map = founded(6, 60);
    map_node(map, 6)->profile.weight = 2;
    map_node(map, 5)->profile.weight = 3;
    settle(map);
    CHECK(held_by(map, 1) == 20 && held_by(map, 6) == 40 && held_by(map, 5) == 60);
    map_node(map, 5)->profile.weight = LIMIT_WEIGHT;
    map->epoch++;
    CHECK(!planner_run(map));
    map_destroy(map);
}

TEST(a_zone_holds_one_copy_of_each_group_however_few_nodes_it_has)
{
    static const char *const zones[] = {"a", "b", "b", "c", "c", "c"};
    struct map *map = founded(6, 60);
    for (uint32_t n = 1; n <= 6; n++) {
        map_set_word(map_node(map, n)->profile.zone, zones[n - 1]);
    }
    settle(map);
    CHECK(held_by(map, 1) == 60 && held_by(map, 2) == 30 && held_by(map, 6) == 20);
    map_destroy(map);
}

/* Six founders of 16 groups hold 7, 8 or 9 of them. */
TEST(nodes_that_are_one_copy_off_their_share_are_left_alone)
{
    struct map *map = founded(6, 16);
    for (uint32_t g = 1; g <= 16; g++) {
        struct map_group founding;
        map_found_group(6, g, &founding);
        CHECK(map_is_same_group(&map->groups[g], &founding));
    }
    CHECK_EQ(held_by(map, 1), 7);
    map_destroy(map);
}

TEST(nothing_moves_for_balance_while_a_node_is_down_or_unknown)
{
    struct map *map = founded(4, 16);
    map_node(map, 1)->health = MAP_DOWN;
    CHECK_EQ(join(map), 5);
    settle(map);
    CHECK_EQ(held_by(map, 5), 0);
    map_node(map, 1)->health = MAP_UP;
    map_set_word(map_node(map, 2)->profile.client, "");
    settle(map);
    CHECK_EQ(held_by(map, 5), 0);
    map_node(map, 2)->profile = profile_of(2);
    settle(map);
    CHECK_EQ(held_by(map, 5), 9);
    map_destroy(map);
}

TEST(a_node_that_returns_keeps_the_copies_that_are_not_yet_replaced)
{
    struct map *map = founded(6, 60);
    uint32_t epoch = map->epoch++;
    map_node(map, 3)->health = MAP_OUT;
    CHECK(planner_run(map));
    map_node(map, 3)->health = MAP_UP;
    map->epoch++;
    CHECK(planner_run(map));
    settle(map);
    CHECK_EQ(held_by(map, 3), 30);
    for (const struct map_group *g = map->groups + 1; g <= map->groups + 60; g++) {
        CHECK(g->count == 3 && g->replicas[2].placed <= epoch);
    }
    map_destroy(map);
}

TEST(a_hot_node_exchanges_a_busy_group_for_a_quiet_one)
{
    uint64_t loads[13] = {0};
    struct map *map = founded(6, 12);
    for (uint32_t g = 1; g <= 12; g++) {
        loads[g] = 100;
    }
    loads[1] = loads[7] = 140;
    map->epoch++;
    CHECK(!planner_cool(map, loads));
    loads[1] = loads[7] = 1000;
    for (unsigned rounds = 0; planner_cool(map, loads); rounds++) {
        CHECK(rounds < 3);
        settle(map);
    }
    for (uint32_t n = 1; n <= 6; n++) {
        CHECK_EQ(held_by(map, n), 6);
        CHECK((map_replica(map, 1, n) == NULL) != (map_replica(map, 7, n) == NULL));
    }
    map_destroy(map);
}

TEST(three_copies_become_five_and_three_again)
{
    struct error error;
    struct map *map = founded(4, 20);
    map->copies = 5;
    check_plan(map, "2v 3v 4v 1n>v");
    CHECK_EQ(join(map), 5);
    settle(map);
    CHECK_EQ(map_remove(map, 5, false, &error), STATUS_INVALID);
    map_node(map, 1)->health = MAP_OUT;
    map_node(map, 2)->health = MAP_DOWN;
    CHECK(!planner_run(map));
    map_node(map, 1)->health = map_node(map, 2)->health = MAP_UP;
    uint32_t epoch = map->epoch;
    map->copies = 3;
    settle(map);
    for (uint32_t n = 1; n <= 5; n++) {
        CHECK_EQ(held_by(map, n), 12);
    }
    for (const struct map_group *g = map->groups + 1; g <= map->groups + 20; g++) {
        CHECK(map_count_voters(g) == 3 && g->replicas[2].placed <= epoch);
    }
    map_destroy(map);
}

TEST(a_full_row_takes_no_more)
{
    struct map *map = founded(MAP_REPLICAS_MAX + 1, 2);
    struct map_group *group = &map->groups[1];
    for (group->count = 0; group->count < MAP_REPLICAS_MAX; group->count++) {
        enum map_role wish = group->count < 2 ? MAP_VOTER : MAP_NONE;
        enum map_role role = group->count < 2 ? MAP_VOTER : MAP_LEARNER;
        group->replicas[group->count] = (struct map_replica){group->count + 1, 0, wish, role};
    }
    CHECK(!planner_run(map));
    map_destroy(map);
}
