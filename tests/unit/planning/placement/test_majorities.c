/* These are the cases of MOVE-16 and MOVE-18. cluster/test_healing.c checks each step between. */
#include "map_world.h"
#include "planning/placement/founding.h"
#include "planning/placement/majorities.h"

#define GROUPS 12u

/* Each letter is the host of a founder. Nothing is planned yet. */
static struct map *listed(const char *hosts, uint32_t groups)
{
    struct map *map = map_create((uint32_t)strlen(hosts), groups + 1);
    for (uint32_t n = 1; n <= map->node_count; n++) {
        struct map_profile *profile = &map_node(map, n)->profile;
        *profile = profile_of(n);
        profile->host[0] = hosts[n - 1];
        (void)snprintf(profile->peer, sizeof profile->peer, "%c:%u", hosts[n - 1], (unsigned)n);
    }
    return map;
}

/* Shows the hosts of the group's voters, in the order of the alphabet. */
static const char *votes_of(const struct map *map, uint32_t group)
{
    static char text[MAP_REPLICAS_MAX + 1];
    struct seats voters = majorities_voters(map, group);
    char *at = text;
    for (const char *host = "abcd"; *host != '\0'; host++) {
        for (uint32_t i = 0; i < voters.count; i++) {
            *at = *host;
            at += map_node(map, voters.nodes[i])->profile.host[0] == *host ? 1 : 0;
        }
    }
    *at = '\0';
    return text;
}

static void check_settled(struct map *map, const char *votes)
{
    settle(map);
    for (uint32_t g = 1; g < map->group_count; g++) {
        CHECK_TEXT(votes_of(map, g), votes);
    }
    CHECK_EQ(majorities_crowded(map, majorities_guards(map), 0), 0);
}

static void check_stuck(void *ctx, const struct move *m)
{
    CHECK(m->action == MOVE_STUCK && strstr(m->reason, ctx) != NULL);
}

TEST(a_lost_host_keeps_its_votes_until_all_its_nodes_are_removed)
{
    for (uint32_t groups = 1; groups <= GROUPS; groups += GROUPS - 1) {
        struct error error;
        char reason[] = "--down-out; another host would get a majority";
        struct map *map = listed("aabbcc", groups);
        check_settled(map, "abc");
        for (enum map_health health = MAP_DOWN; health <= MAP_OUT; health++) {
            map_node(map, 5)->health = map_node(map, 6)->health = health;
            check_settled(map, "abc");
            CHECK(groups == 1 || map->groups[1].count == 3);
        }
        CHECK_EQ(moves_each(map, check_stuck, reason), groups + 1);
        CHECK_EQ(map_remove(map, 5, false, &error), STATUS_OK);
        check_settled(map, "abc");
        CHECK_EQ(map_remove(map, 6, false, &error), STATUS_OK);
        settle(map);
        CHECK_EQ(map_count_replicas(map, 5) + map_count_replicas(map, 6), 0);
        CHECK_EQ(map_count_voters(&map->groups[1]), 3);
        map_destroy(map);
    }
}

TEST(a_dead_node_is_replaced_by_its_sibling_once_that_has_room)
{
    struct map *map = listed("aaabbcc", GROUPS);
    map_node(map, 1)->profile.weight = LIMIT_WEIGHT;
    settle(map);
    map_node(map, 6)->health = MAP_OUT;
    map_node(map, 7)->is_full = true;
    check_settled(map, "abc");
    CHECK(map_count_replicas(map, 6) > 0);
    map_node(map, 7)->is_full = false;
    check_settled(map, "abc");
    CHECK_EQ(map_count_replicas(map, 6), 0);
    map_destroy(map);
}

TEST(the_third_host_is_drained_only_to_a_fourth_or_by_force)
{
    for (unsigned is_forced = 0; is_forced <= 1; is_forced++) {
        struct error error;
        struct map *map = listed("aabbcc", GROUPS);
        uint32_t added = join_in(map, NULL, "e");
        map_node(map, added)->profile.is_non_voting = true;
        settle(map);
        map_node(map, 5)->state = map_node(map, 6)->state = MAP_DRAINING;
        check_settled(map, "abc");
        if (is_forced) {
            CHECK(map_drain(map, 5, true, &error) == STATUS_OK &&
                  map_drain(map, 6, true, &error) == STATUS_OK);
            settle(map);
        } else {
            CHECK_EQ(join_in(map, NULL, "d"), 8);
            check_settled(map, "abd");
        }
        CHECK_EQ(map_count_replicas(map, 5) + map_count_replicas(map, 6), 0);
        map_destroy(map);
    }
}

TEST(a_stand_in_on_another_host_replaces_the_third)
{
    struct map *map = listed("abc", GROUPS);
    settle(map);
    map_node(map, 3)->health = MAP_OUT;
    CHECK_EQ(join_in(map, NULL, "a"), 4);
    check_settled(map, "abc");
    map_set_word(map_node(map, 3)->profile.peer, "");
    check_settled(map, "aab");
    CHECK_EQ(map_count_replicas(map, 3), 0);
    map_destroy(map);
}

TEST(five_voters_need_two_hosts_with_two_nodes)
{
    struct error error;
    struct map *map = listed("abcccc", GROUPS);
    map->copies = 5;
    check_settled(map, "abc");
    CHECK_TEXT(votes_of(map, 0), "abc");
    CHECK_EQ(join_in(map, NULL, "b"), 7);
    check_settled(map, "abbcc");
    CHECK_EQ(map_remove(map, 7, false, &error), STATUS_INVALID);
    map_node(map, 7)->health = MAP_OUT;
    check_settled(map, "abbcc");
    map->copies = 3;
    check_settled(map, "abc");
    CHECK_EQ(map_count_replicas(map, 7), 0);
    map_destroy(map);
}

TEST(a_third_host_gets_its_votes_even_while_a_node_is_down)
{
    struct map *map = listed("aaabbb", GROUPS);
    settle(map);
    map_node(map, 1)->health = MAP_DOWN;
    CHECK_EQ(join_in(map, NULL, "c"), 7);
    check_settled(map, "abc");
    map_destroy(map);
}

TEST(a_third_host_that_never_held_anything_holds_up_no_repair)
{
    struct map *map = listed("aabb", GROUPS);
    settle(map);
    uint32_t added = join_in(map, NULL, "c");
    map_node(map, added)->health = MAP_OUT;
    map_node(map, 1)->health = MAP_OUT;
    settle(map);
    CHECK_EQ(map_count_replicas(map, 1), 0);
    CHECK_TEXT(votes_of(map, 1), "abb");
    map_destroy(map);
}

TEST(hosts_are_guarded_within_two_zones)
{
    struct map *map = listed("aaaabc", GROUPS);
    for (uint32_t n = 1; n <= 6; n++) {
        map_set_word(map_node(map, n)->profile.zone, n <= 4 ? "x" : "y");
    }
    map_set_word(map->leader_zone, "x");
    check_settled(map, "abc");
    map_node(map, 6)->health = MAP_OUT;
    check_settled(map, "abc");
    map_destroy(map);
}

TEST(only_founders_that_may_crowd_a_group_hold_clients_back)
{
    static const struct {
        const char *hosts;
        bool is_doubtful;
    } cases[] = {{"aab", false},
                 {"aaaaaa", false},
                 {"aabb", false},
                 {"abcabc", false},
                 {"abca", true},
                 {"aabbcc", true}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct map *map = listed(cases[i].hosts, GROUPS);
        struct map_profile own = map_node(map, 1)->profile;
        CHECK_EQ(founding_is_doubtful(map, &own, 0), cases[i].is_doubtful);
        map_set_word(own.host, "named");
        CHECK_EQ(founding_is_doubtful(map, &own, 0), map->node_count > 3);
        map_destroy(map);
    }
}

TEST(a_founding_ends_when_all_have_told_and_the_votes_have_moved)
{
    struct map *map = listed("aaabbbccc", GROUPS);
    struct map_node last = *map_node(map, 9);
    map->is_founding = true;
    map_node(map, 9)->profile = (struct map_profile){.weight = 1};
    CHECK(!planner_run(map));
    map_node(map, 9)->health = MAP_DOWN;
    settle(map);
    CHECK(map->is_founding && !moves_are_done(map));
    *map_node(map, 9) = last;
    check_settled(map, "abc");
    CHECK(!map->is_founding);
    map_destroy(map);
}

TEST(a_founding_does_without_a_lost_founder_unless_it_may_be_the_third_zone)
{
    for (unsigned is_third = 0; is_third <= 1; is_third++) {
        const char *zones = is_third ? "xxyyy" : "xxyyz";
        struct map *map = listed("aaaaaa", GROUPS);
        for (uint32_t n = 1; n <= 5; n++) {
            map_node(map, n)->profile.zone[0] = zones[n - 1];
        }
        map->is_founding = true;
        map_node(map, 6)->profile = (struct map_profile){.weight = 1, .peer = "a:6"};
        map_node(map, 6)->health = MAP_OUT;
        settle(map);
        CHECK_EQ(map->is_founding, is_third);
        CHECK_EQ(map_has_vote(map, 6), is_third);
        map_destroy(map);
    }
}

TEST(a_founding_waits_for_a_leaving_voter_of_an_unknown_host)
{
    struct map *map = founded(6, 4);
    map_node(map, 3)->profile.client[0] = '\0';
    map_node(map, 3)->state = MAP_REMOVING;
    CHECK(!founding_is_over(map));
    settle(map);
    CHECK(founding_is_over(map));
    map_destroy(map);
}

TEST(founders_that_ask_for_five_copies_have_them_before_the_first_write)
{
    struct map *map = listed("aaaaa", GROUPS);
    map->copies = 5;
    map->is_founding = founding_is_doubtful(map, &map_node(map, 1)->profile, 5);
    CHECK(planner_run(map) && map->is_founding);
    check_settled(map, "aaaaa");
    CHECK(!map->is_founding);
    map_destroy(map);
}
