/* These tests run the planner with a leader zone and with non-voting nodes. */
#include "base/prng.h"
#include "map_world.h"
#include "planning/placement/non_voters.h"
#include "planning/placement/splits.h"

static const char *const zones[] = {"a", "b", "c", "d", "e", "f"};

static uint32_t join_non_voting(struct map *map, const char *zone)
{
    uint32_t number = join_in(map, zone, NULL);
    map_node(map, number)->profile.is_non_voting = true;
    return number;
}

TEST(a_non_voting_node_holds_all_groups_and_takes_no_vacant_vote)
{
    struct error error;
    struct map *map = founded(3, 16);
    uint32_t node = join_non_voting(map, "far");
    map_node(map, 3)->health = MAP_OUT;
    CHECK_EQ(map_drain(map, 2, false, &error), STATUS_OK);
    settle(map);
    CHECK(map_count_replicas(map, node) == 17 && !map_has_vote(map, node));
    CHECK_EQ(map_undrain(map, 2, &error), STATUS_OK);
    CHECK_EQ(map_remove(map, 3, false, &error), STATUS_INVALID);
    CHECK(strstr(error.text, "--non-voting") != NULL);
    CHECK_EQ(map_remove(map, 3, true, &error), STATUS_OK);
    settle(map);
    CHECK(strcmp(row_of(map, 0), "1v 2v 4l") == 0);
    CHECK_EQ(map_remove(map, node, false, &error), STATUS_OK);
    settle(map);
    CHECK(strcmp(row_of(map, 0), "1v 2v") == 0);
    map_destroy(map);
}

TEST(a_vote_is_kept_until_another_node_can_take_it)
{
    struct map *map = founded(3, 4);
    map_node(map, 3)->profile.is_non_voting = true;
    CHECK(!planner_run(map));
    CHECK_EQ(map_count_voting_nodes(map), 3);
    (void)join(map);
    settle(map);
    CHECK(map_count_replicas(map, 3) == 5 && !map_has_vote(map, 3));
    CHECK_EQ(map_count_voting_nodes(map), 3);
    map_destroy(map);
}

TEST(many_non_voting_nodes_share_the_groups_by_zone_and_cause_no_split)
{
    char text[SPLITS_TEXT_BYTES];
    struct map *map = founded(3, 16);
    for (unsigned i = 0; i < 8; i++) {
        (void)join_non_voting(map, i < 7 ? "many" : "one");
        settle(map);
    }
    for (uint32_t n = 4; n < 11; n++) {
        CHECK(map_count_replicas(map, n) > 0);
    }
    CHECK_EQ(map_count_replicas(map, 11), 17);
    CHECK_EQ(map->groups[1].count, PLANNER_COPIES + NON_VOTERS_MAX);
    CHECK(splits_are_ruled_out(map, text));
    map_destroy(map);
}

TEST(a_non_voting_node_holds_what_fits)
{
    static const uint32_t sizes_and_copies[][2] = {{100, 7}, {120, 7}, {200, 4}, {50, 10}};
    struct map *map = founded(3, 10);
    uint32_t node = join_non_voting(map, NULL);
    map_node(map, node)->capacity_mib = 1000;
    for (size_t i = 0; i < COUNT_OF(sizes_and_copies); i++) {
        for (uint32_t g = 1; g <= 10; g++) {
            map->groups[g].size_mib = sizes_and_copies[i][0];
        }
        settle(map);
        CHECK_EQ(map_count_replicas(map, node), 1 + sizes_and_copies[i][1]);
    }
    map_destroy(map);
}

TEST(only_the_zone_of_a_voting_node_can_be_preferred_and_the_text_keeps_both)
{
    struct error error;
    struct buf text = buf_empty(MAP_TEXT_BYTES_MAX);
    struct map *map = founded(3, 1);
    (void)join_in(map, "prefer", "non-voting");
    (void)join_non_voting(map, "far");
    CHECK_EQ(map_prefer(map, bytes_of_text(""), &error), STATUS_INVALID);
    CHECK_EQ(map_prefer(map, bytes_of_text("far"), &error), STATUS_INVALID);
    CHECK_EQ(map_prefer(map, bytes_of_text("prefer"), &error), STATUS_OK);
    map_print(map, &text);
    map_destroy(map);
    map = map_parse(buf_bytes(&text));
    CHECK(map != NULL && map_is_preferred(map, 4) && map_node(map, 5)->profile.is_non_voting);
    map_destroy(map);
    buf_deinit(&text);
}

static void check_group(const struct map *map, uint32_t group)
{
    struct domains d;
    struct seats voters = {0};
    bool has_preferred = false;
    bool has_lost = false;
    domains_init(&d, map);
    for (uint32_t i = 0; i < map->groups[group].count; i++) {
        const struct map_replica *r = &map->groups[group].replicas[i];
        if (r->role == MAP_VOTER) {
            has_lost = has_lost || !map_is_wanted(map_node(map, r->node));
            has_preferred = has_preferred || map_is_preferred(map, r->node);
            seats_add(&voters, r->node);
        }
    }
    CHECK(voters.count >= PLANNER_COPIES && (has_preferred || d.preferred == 0));
    d.preferred = 0;
    d.guards = 0;
    /* MOVE-16: only the third zone keeps a vote on a node that is not wanted. */
    CHECK(!has_lost || domains_least_overlap(&d, PLANNER_COPIES) > 0);
    CHECK_EQ(domains_overlap_within(&d, &voters),
             has_lost ? 0 : domains_least_overlap(&d, voters.count));
}

/* The founders stay as they are, so there are always three nodes that can vote. */
static void change(struct map *map, struct prng *p)
{
    struct error error;
    const char *zone = zones[prng_below(p, COUNT_OF(zones))];
    struct map_node *node = map_node(map, (uint32_t)prng_between(p, 4, map->node_count));
    uint64_t kind = prng_below(p, 6);
    if (kind == 0) {
        node->profile.is_non_voting = !node->profile.is_non_voting;
    } else if (kind == 1) {
        node->health = node->health == MAP_UP ? MAP_OUT : MAP_UP;
    } else if (kind == 2) {
        (void)join_non_voting(map, zone);
    } else if (kind == 3 || map_prefer(map, bytes_of_text(zone), &error) != STATUS_OK) {
        (void)join_in(map, zone, NULL);
    }
}

TEST(in_any_history_each_group_has_a_voter_in_the_leader_zone_and_is_no_less_spread)
{
    for (uint64_t seed = 1; seed <= sample_or_all(40, 1000); seed++) {
        struct prng p;
        prng_init(&p, seed);
        struct map *map = founded(4, seed % 2 == 0 ? 1 : 16);
        for (uint32_t n = 1; n <= 4; n++) {
            map_set_word(map_node(map, n)->profile.zone, zones[prng_below(&p, 3)]);
        }
        for (unsigned i = 0; i < 12; i++) {
            change(map, &p);
            (void)planner_run(map);
            change(map, &p);
            settle(map);
            for (uint32_t g = 0; g < map->group_count; g++) {
                check_group(map, g);
            }
        }
        map_destroy(map);
    }
}
