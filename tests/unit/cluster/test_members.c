#include "cluster/members/members.h"
#include "fake_env.h"
#include "harness.h"

static const struct members_limits three = {.voters_min = 3};

static struct engine_config config_of(unsigned count, const struct engine_member *members)
{
    struct engine_config config = {.index = 9, .count = count};
    for (unsigned i = 0; i < count; i++) {
        config.members[i] = members[i];
    }
    return config;
}

static struct engine_member member(uint32_t node, uint32_t replica_epoch, bool is_voter)
{
    return (struct engine_member){.id = replica_id_of(node, replica_epoch), .is_voter = is_voter};
}

static struct node_fact heard(uint32_t replica_epoch)
{
    return (struct node_fact){.is_heard = true, .replica_epoch = replica_epoch};
}

static const struct node_fact unheard;

/* The replicas stand in the order of placement, not of the ids. */
static const struct map_group founded = {
    .count = 3,
    .replicas = {{2, 0, MAP_VOTER, MAP_VOTER},
                 {3, 0, MAP_VOTER, MAP_VOTER},
                 {1, 0, MAP_VOTER, MAP_VOTER}},
};

TEST(nothing_to_do)
{
    struct engine_member members[] = {member(1, 0, true), member(2, 0, true), member(3, 0, true)};
    struct engine_config now = config_of(3, members);
    /* Node 4 holds none of this group. */
    struct node_fact facts[] = {heard(0), heard(0), heard(0), heard(9)};
    struct members_wish wish;
    CHECK_EQ(node_members_wished(&now, &founded, three, facts, &wish), false);
    CHECK_EQ(wish.count, 3u);
    CHECK_EQ(wish.ids[0], 2u);
    CHECK_EQ(wish.ids[1], 3u);
    CHECK_EQ(wish.ids[2], 1u);
}

/* Node 3 was rebuilt. The configuration differs until only its new replica is there and votes. */
TEST(another_life)
{
    struct node_fact facts[] = {heard(0), heard(0), heard(2)};
    struct members_wish wish;
    struct engine_member steps[][4] = {
        {member(1, 0, true), member(2, 0, true), member(3, 0, true)},
        {member(1, 0, true), member(2, 0, true), member(3, 0, true), member(3, 2, false)},
        {member(1, 0, true), member(2, 0, true), member(3, 0, true), member(3, 2, true)},
        {member(1, 0, true), member(2, 0, true), member(3, 2, false)},
        {member(1, 0, true), member(2, 0, true), member(3, 2, true)},
    };
    static const unsigned counts[] = {3, 4, 4, 3, 3};
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        struct engine_config now = config_of(counts[i], steps[i]);
        bool differs = i + 1 < sizeof counts / sizeof counts[0];
        CHECK_EQ(node_members_wished(&now, &founded, three, facts, &wish), differs);
        CHECK_EQ(wish.count, 3u);
        CHECK_EQ(wish.ids[0], 2u);
        CHECK_EQ(wish.ids[1], 2u << 16 | 3u);
        CHECK_EQ(wish.ids[2], 1u);
    }
}

/* A new leader without the status of a node that is being replaced does not undo the change. */
TEST(older_life_is_never_wished)
{
    struct engine_member members[] = {member(1, 0, true),
                                      member(2, 0, true),
                                      member(3, 1, true),
                                      member(3, 2, false)};
    struct engine_config now = config_of(4, members);
    struct members_wish wish;
    struct node_fact none[] = {unheard, unheard, unheard};
    CHECK_EQ(node_members_wished(&now, &founded, three, none, &wish), true);
    CHECK_EQ(wish.count, 3u);
    CHECK_EQ(wish.ids[1], 2u << 16 | 3u);
    struct node_fact older[] = {unheard, unheard, heard(1)};
    CHECK_EQ(node_members_wished(&now, &founded, three, older, &wish), true);
    CHECK_EQ(wish.count, 3u);
    CHECK_EQ(wish.ids[1], 2u << 16 | 3u);
}

/* Its earlier replica was removed, and the leader died before it could add the new one. */
TEST(no_life_is_made_up)
{
    struct engine_member members[] = {member(1, 0, true), member(2, 0, true)};
    struct engine_config now = config_of(2, members);
    struct members_wish wish;
    struct node_fact facts[] = {heard(0), unheard, unheard};
    CHECK_EQ(node_members_wished(&now, &founded, three, facts, &wish), false);
    CHECK_EQ(wish.count, 2u);
    CHECK_EQ(wish.ids[0], 2u); /* A member that has not reported stays a member. */
    CHECK_EQ(wish.ids[1], 1u);
    facts[2] = heard(2);
    CHECK_EQ(node_members_wished(&now, &founded, three, facts, &wish), true);
    CHECK_EQ(wish.count, 3u);
    CHECK_EQ(wish.ids[1], 2u << 16 | 3u);
}

/* ---- replicas that move ---------------------------------------------------------------------- */

#define PLACED(node) replica_id_placed(node, 0, 7)

/* Node 4 is to take the place of node 3. */
static const struct map_group moving = {
    .count = 4,
    .replicas = {{1, 0, MAP_VOTER, MAP_VOTER},
                 {2, 0, MAP_VOTER, MAP_VOTER},
                 {3, 0, MAP_LEARNER, MAP_VOTER},
                 {4, 7, MAP_VOTER, MAP_NONE}},
};

/* MOVE-9 */
TEST(no_voter_gives_way_to_a_node_that_was_not_heard)
{
    struct engine_config now = {
        9,
        3,
        {{1, .is_voter = true}, {2, .is_voter = true}, {3, .is_voter = true}}};
    struct node_fact facts[] = {heard(0), heard(0), heard(0), unheard};
    struct members_wish wish;
    CHECK(!node_members_wished(&now, &moving, three, facts, &wish));
    CHECK_EQ(wish.voters, 3);
    facts[3] = heard(0);
    CHECK(node_members_wished(&now, &moving, three, facts, &wish));
    CHECK(wish.count == 4 && wish.voters == 3);
    CHECK_EQ(wish.ids[2], 0x700000004);
    CHECK_EQ(wish.ids[3], 3);
}

static enum member_condition condition_of(void *ctx, uint64_t id)
{
    (void)id;
    return *(enum member_condition *)ctx;
}

TEST(a_copy_counts_once_it_has_caught_up)
{
    struct engine_config now = {9,
                                4,
                                {{1, .is_voter = true},
                                 {2, .is_voter = true},
                                 {3, .is_voter = true},
                                 {4, .is_voter = true}}};
    struct map_group row = moving;
    enum member_condition condition = MEMBER_CURRENT;
    node_members_observe(&now, condition_of, &condition, &row);
    CHECK_EQ(row.replicas[3].role, MAP_NONE); /* That member is an earlier replica. */
    now.members[3] = (struct engine_member){PLACED(4), .is_voter = false};
    static const enum member_condition course[] = {MEMBER_BEHIND, MEMBER_CURRENT, MEMBER_SILENT};
    for (unsigned i = 0; i < 3; i++) {
        condition = course[i];
        node_members_observe(&now, condition_of, &condition, &row);
        CHECK_EQ(row.replicas[3].role, i == 0 ? MAP_NONE : MAP_LEARNER);
    }
    CHECK(node_members_are_newer(&now, 6));
    CHECK(!node_members_are_newer(&now, 7));
}

TEST(a_replica_leaves_the_map_after_its_group)
{
    struct engine_config now = {9,
                                4,
                                {{1, .is_voter = true},
                                 {2, .is_voter = true},
                                 {PLACED(4), .is_voter = true},
                                 {3, .is_voter = true}}};
    struct map_group row = moving;
    enum member_condition condition = MEMBER_SILENT;
    row.replicas[2].wish = MAP_NONE;
    node_members_observe(&now, condition_of, &condition, &row);
    CHECK_EQ(row.count, 4);
    CHECK(!node_members_are_placed(&now, &row, 1));
    now.count = 3;
    node_members_observe(&now, condition_of, &condition, &row);
    CHECK(row.count == 3 && row.replicas[2].node == 4);
    CHECK(node_members_are_placed(&now, &row, 1));
    CHECK(!node_members_are_placed(&now, &row, 3));
}

TEST(space_of_a_majority)
{
    struct engine_member members[] = {member(1, 0, true),
                                      member(2, 3, true),
                                      member(3, 0, true),
                                      member(4, 0, false)};
    struct engine_config now = config_of(4, members);
    CHECK(node_members_have_space(&now, (bool[]){false, false, false, false}, 4));
    CHECK(node_members_have_space(&now, (bool[]){false, true, false, false}, 4));
    CHECK(!node_members_have_space(&now, (bool[]){false, true, true, false}, 4));
    CHECK(!node_members_have_space(&now, (bool[]){true, true, true, false}, 4));
    /* Learners do not count, nor do nodes nobody knows. */
    CHECK(node_members_have_space(&now, (bool[]){true, false, false, true}, 4));
    CHECK(node_members_have_space(&now, (bool[]){false, true, true, true}, 2));
    /* While a voter is away, one full disk is in each majority that is left. */
    const bool nobody[] = {false, false, false, false};
    const bool second[] = {false, true, false, false};
    const bool third[] = {false, false, true, false};
    const bool both[] = {false, true, true, false};
    CHECK(node_members_need_full(&now, second, third, 4));
    CHECK(node_members_need_full(&now, both, nobody, 4));
    CHECK(!node_members_need_full(&now, second, nobody, 4));
    CHECK(!node_members_need_full(&now, nobody, third, 4));
    CHECK(!node_members_need_full(&now, nobody, both, 4));
    /* Half is no majority. */
    struct engine_member four[] = {member(1, 0, true),
                                   member(2, 0, true),
                                   member(3, 0, true),
                                   member(4, 0, true)};
    now = config_of(4, four);
    CHECK(!node_members_have_space(&now, (bool[]){false, true, true, false}, 4));
    struct engine_config none = {0};
    CHECK(node_members_have_space(&none, (bool[]){true}, 1));
}
