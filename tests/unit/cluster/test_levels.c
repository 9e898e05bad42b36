#include "cluster/members/levels.h"
#include "harness.h"

static struct node_fact fact(uint32_t level, uint32_t level_newest)
{
    return (struct node_fact){.level = level, .level_newest = level_newest};
}

/* A node that is connected counts with what its build understands. */
TEST(the_oldest_build_decides)
{
    struct node_fact facts[] = {fact(0, 3), fact(0, 1), fact(0, 2)};
    CHECK_EQ(levels_understood(facts, 3), 1u);
    CHECK_EQ(levels_confirmed(facts, 3), 0u);
    CHECK_EQ(levels_holds_back(&facts[0], 3), false);
    CHECK_EQ(levels_holds_back(&facts[1], 3), true);
    CHECK_EQ(levels_holds_back(&facts[1], 1), false);
}

/* One that is away may come back with any build that its directory still allows. */
TEST(who_is_away_counts_with_its_directory)
{
    struct node_fact facts[] = {fact(1, 3), fact(1, 0), fact(2, 3)};
    CHECK_EQ(levels_understood(facts, 3), 1u);
    CHECK_EQ(levels_confirmed(facts, 3), 1u);
    CHECK_EQ(levels_holds_back(&facts[1], 2), true);
    facts[1].level = 3;
    CHECK_EQ(levels_understood(facts, 3), 3u);
    CHECK_EQ(levels_confirmed(facts, 3), 1u);
}

/* For a disconnected node, the cluster's level overrides a lower level that it last reported. */
TEST(a_level_that_was_reached)
{
    struct node_fact facts[] = {fact(2, 2), fact(0, 0), fact(1, 3)};
    CHECK_EQ(levels_holds_back(&facts[1], 2), true);
    levels_reached(facts, 3, 2);
    CHECK_EQ(levels_holds_back(&facts[1], 2), false);
    CHECK_EQ(levels_holds_back(&facts[1], 3), true);
    CHECK_EQ(levels_confirmed(facts, 3), 2u);
}

TEST(a_cluster_of_one)
{
    struct node_fact alone = fact(0, 2);
    CHECK_EQ(levels_understood(&alone, 1), 2u);
    CHECK_EQ(levels_confirmed(&alone, 1), 0u);
}
