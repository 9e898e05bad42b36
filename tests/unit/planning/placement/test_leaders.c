#include "base/prng.h"
#include "map_world.h"
#include "planning/placement/leaders.h"

#define GROUPS 64u

struct cluster {
    struct map *map;
    bool is_fit[LIMIT_NODES + 1];
    uint32_t leaders[GROUPS + 1];
    uint64_t loads[GROUPS + 1];
    struct distance_report reports[LIMIT_NODES + 1];
    struct rank_source source;
};

static struct distance_report report_of(const void *ctx, uint32_t number)
{
    return ((const struct cluster *)ctx)->reports[number];
}

static void found(struct cluster *c, uint32_t nodes, uint32_t groups)
{
    *c = (struct cluster){.map = founded(nodes, groups), .source = {report_of, c}};
    for (uint32_t n = 1; n <= nodes; n++) {
        c->is_fit[n] = true;
    }
    for (uint32_t g = 1; g <= groups; g++) {
        c->leaders[g] = c->map->groups[g].replicas[0].node;
    }
}

static uint32_t led_by(const struct cluster *c, uint32_t node)
{
    uint32_t count = 0;
    for (uint32_t g = 1; g < c->map->group_count; g++) {
        count += c->leaders[g] == node ? 1 : 0;
    }
    return count;
}

TEST(any_leaders_are_evened_out_in_one_round)
{
    for (uint64_t seed = 1; seed <= 500; seed++) {
        struct prng prng;
        struct cluster c;
        prng_init(&prng, seed);
        uint32_t nodes = 3 + (uint32_t)prng_below(&prng, 20);
        uint32_t groups = 2 + (uint32_t)prng_below(&prng, GROUPS - 1);
        found(&c, nodes, groups);
        for (uint32_t g = 1; g <= groups; g++) {
            c.leaders[g] = c.map->groups[g].replicas[prng_below(&prng, 3)].node;
        }
        (void)leaders_even_out(c.map, c.is_fit, c.source, c.leaders);
        for (uint32_t g = 1; g <= groups; g++) {
            CHECK(map_replica(c.map, g, c.leaders[g]) != NULL);
        }
        for (uint32_t n = 1; n <= nodes; n++) {
            CHECK((led_by(&c, n) + 1) * nodes >= groups && led_by(&c, n) * nodes <= groups + nodes);
        }
        CHECK(!leaders_even_out(c.map, c.is_fit, c.source, c.leaders));
        map_destroy(c.map);
    }
}

TEST(a_node_that_is_back_gets_its_share_and_nothing_else_changes)
{
    struct cluster c;
    found(&c, 3, 30);
    for (uint32_t g = 1; g <= 30; g++) {
        c.leaders[g] = 1 + g % 2;
    }
    c.is_fit[3] = false;
    CHECK(!leaders_even_out(c.map, c.is_fit, c.source, c.leaders));
    c.is_fit[3] = true;
    CHECK(leaders_even_out(c.map, c.is_fit, c.source, c.leaders));
    for (uint32_t g = 1; g <= 30; g++) {
        CHECK(c.leaders[g] == 1 + g % 2 || c.leaders[g] == 3);
    }
    CHECK(led_by(&c, 1) == 10 && led_by(&c, 3) == 10);
    map_destroy(c.map);
}

TEST(only_a_voter_that_stays_is_made_leader)
{
    struct cluster c;
    found(&c, 3, 4);
    for (uint32_t g = 1; g <= 4; g++) {
        c.leaders[g] = g < 4 ? 1 : 0;
        map_replica(c.map, g, 2)->role = MAP_LEARNER;
        map_replica(c.map, g, 3)->wish = MAP_LEARNER;
    }
    CHECK(!leaders_even_out(c.map, c.is_fit, c.source, c.leaders));
    map_destroy(c.map);
}

TEST(a_group_that_is_being_copied_keeps_its_leader)
{
    struct cluster c;
    found(&c, 3, 4);
    uint32_t node = join(c.map);
    for (uint32_t g = 1; g <= 4; g++) {
        struct map_group *row = &c.map->groups[g];
        row->replicas[row->count++] = (struct map_replica){.node = node, .wish = MAP_LEARNER};
        c.leaders[g] = 1;
    }
    CHECK(!leaders_even_out(c.map, c.is_fit, c.source, c.leaders));
    obey(c.map);
    CHECK(leaders_even_out(c.map, c.is_fit, c.source, c.leaders));
    map_destroy(c.map);
}

TEST(busy_groups_get_different_leaders_and_then_stay)
{
    struct cluster c;
    found(&c, 3, 9);
    c.loads[1] = c.loads[4] = c.loads[7] = 1000;
    CHECK(c.leaders[1] == c.leaders[4] && c.leaders[4] == c.leaders[7]);
    CHECK(leaders_cool(c.map, c.is_fit, c.source, c.loads, c.leaders));
    CHECK(leaders_cool(c.map, c.is_fit, c.source, c.loads, c.leaders));
    CHECK(!leaders_cool(c.map, c.is_fit, c.source, c.loads, c.leaders));
    CHECK_EQ(1u << c.leaders[1] | 1u << c.leaders[4] | 1u << c.leaders[7], 14);
    CHECK(!leaders_even_out(c.map, c.is_fit, c.source, c.leaders));
    map_destroy(c.map);
}

/* Whoever leads two of the four groups is hot, and measured loads are never quite equal. */
TEST(groups_that_are_about_as_busy_are_not_passed_around)
{
    struct cluster c;
    found(&c, 3, 4);
    CHECK_EQ(c.leaders[1], c.leaders[4]);
    c.loads[1] = 110;
    c.loads[2] = 90;
    c.loads[3] = 100;
    c.loads[4] = 100;
    CHECK(!leaders_cool(c.map, c.is_fit, c.source, c.loads, c.leaders));
    c.loads[1] = 140;
    CHECK(leaders_cool(c.map, c.is_fit, c.source, c.loads, c.leaders));
    map_destroy(c.map);
}

TEST(one_busy_group_is_not_passed_around)
{
    struct cluster c;
    found(&c, 3, 9);
    c.loads[5] = 1000;
    CHECK(!leaders_cool(c.map, c.is_fit, c.source, c.loads, c.leaders));
    map_destroy(c.map);
}

TEST(a_far_node_has_no_share_while_a_near_one_is_fit)
{
    struct cluster c;
    found(&c, 3, 30);
    c.reports[3].median_ms = 70;
    for (uint32_t g = 1; g <= 30; g++) {
        c.leaders[g] = 1;
    }
    c.is_fit[2] = false;
    CHECK(!leaders_even_out(c.map, c.is_fit, c.source, c.leaders));
    c.is_fit[2] = true;
    CHECK(leaders_even_out(c.map, c.is_fit, c.source, c.leaders));
    CHECK(led_by(&c, 1) == 15 && led_by(&c, 2) == 15);
    map_destroy(c.map);
}

static bool outranks(const struct cluster *c, uint32_t a, uint32_t b)
{
    struct ranks ranks = ranks_of_group(c->map, 1, c->source);
    return ranks_find(&ranks, a).rank < ranks_find(&ranks, b).rank;
}

TEST(each_reason_for_a_rank_outweighs_those_before_it)
{
    static const uint8_t far_from_both[] = {0, 0, 0, 0, 0, 70, 0, 0, 0, 70, 0};
    struct cluster c;
    found(&c, 3, 1);
    CHECK(!outranks(&c, 1, 2) && !outranks(&c, 2, 1));
    c.reports[2] = distance_report_read(bytes_of(far_from_both, sizeof far_from_both));
    CHECK(outranks(&c, 1, 2));
    c.reports[1].median_ms = 70;
    CHECK(outranks(&c, 2, 1));
    map_set_word(map_node(c.map, 1)->profile.zone, "a");
    map_set_word(c.map->leader_zone, "a");
    CHECK(outranks(&c, 1, 2));
    c.reports[1].median_ms = 0;
    map_node(c.map, 1)->profile.is_non_voting = true;
    CHECK(outranks(&c, 2, 1));
    c.reports[2].unreached = 1;
    CHECK(outranks(&c, 1, 2));
    c.reports[1] = distance_report_read((struct bytes){0});
    CHECK(outranks(&c, 2, 1));
    map_destroy(c.map);
}
