/* These tests check that every membership step is safe and that the steps always terminate. */
#include "base/mem.h"
#include "harness.h"
#include "replication/consensus/engine_internal.h"
#include "replication/consensus/members.h"
#include "replication/consensus/replica.h"

#define ID(node, life) replica_id_of(node, life)
#define STEPS_MAX 40u
#define WALKED_SLOTS 65536u

static enum member_condition condition_of(void *ctx, uint64_t id)
{
    const uint64_t *behind = ctx; /* up to a 0 */
    for (size_t i = 0; behind != NULL && behind[i] != 0; i++) {
        if (behind[i] == id) {
            return MEMBER_BEHIND;
        }
    }
    return MEMBER_CURRENT;
}

static struct members_wish wish_of(const uint64_t *ids, unsigned count, unsigned voters)
{
    struct members_wish wish = {.count = count, .voters = voters};
    memcpy(wish.ids, ids, count * sizeof ids[0]);
    return wish;
}

/* Takes a step towards members that all vote. */
static enum members_step step_to(const struct engine_config *now,
                                 const uint64_t *ids,
                                 unsigned count,
                                 uint64_t *behind,
                                 struct engine_config *out_next)
{
    struct members_wish wish = wish_of(ids, count, count);
    return members_next(now, &wish, condition_of, behind, out_next);
}

static struct engine_config config_of(const uint64_t *ids, unsigned count, unsigned voters)
{
    struct engine_config config = {.index = 1, .count = count};
    for (unsigned i = 0; i < count; i++) {
        config.members[i] = (struct engine_member){.id = ids[i], .is_voter = i < voters};
    }
    return config;
}

static unsigned voters_of(const struct engine_config *config)
{
    unsigned voters = 0;
    for (unsigned i = 0; i < config->count; i++) {
        voters += config->members[i].is_voter ? 1 : 0;
    }
    return voters;
}

static void check_is(const struct engine_config *config, const uint64_t *ids, unsigned count)
{
    CHECK_EQ(config->count, count);
    CHECK_EQ(voters_of(config), count);
    for (unsigned i = 0; i < count; i++) {
        bool is_there = false;
        for (unsigned k = 0; k < config->count; k++) {
            is_there = is_there || config->members[k].id == ids[i];
        }
        CHECK(is_there);
    }
}

/* Node 3 was rebuilt. Its old replica is removed, and the new one is added, then promoted. */
TEST(a_replaced_replica)
{
    const uint64_t old[] = {1, 2, 3};
    const uint64_t wished[] = {1, 2, ID(3, 1)};
    uint64_t behind[] = {ID(3, 1), 0};
    struct engine_config now = config_of(old, 3, 3);
    struct engine_config next = {0};
    CHECK_EQ(step_to(&now, wished, 3, behind, &next), MEMBERS_CHANGE);
    check_is(&next, wished, 2);
    now = next;
    CHECK_EQ(step_to(&now, wished, 3, behind, &next), MEMBERS_CHANGE);
    CHECK_EQ(next.count, 3u);
    CHECK_EQ(next.members[2].id, ID(3, 1));
    CHECK(!next.members[2].is_voter);
    now = next;
    CHECK_EQ(step_to(&now, wished, 3, behind, &next), MEMBERS_WAIT);
    CHECK_EQ(step_to(&now, wished, 3, NULL, &next), MEMBERS_CHANGE);
    check_is(&next, wished, 3);
    now = next;
    CHECK_EQ(step_to(&now, wished, 3, NULL, &next), MEMBERS_DONE);
}

/* MOVE-16: nodes 4 and 5 are one host. Without both, 1 and 2 on another would be a majority. */
TEST(a_second_rebuilt_voter_stays_until_all_votes_move_at_once)
{
    const uint64_t old[] = {1, 2, 3, 4, 5};
    const uint64_t wished[] = {1, 2, 3, ID(4, 1), ID(5, 1)};
    uint64_t behind[] = {ID(5, 1), 0};
    struct members_wish wish = wish_of(wished, 5, 5);
    wish.way = MEMBERS_AT_ONCE;
    struct engine_config now = config_of(old, 5, 5);
    struct engine_config next = {0};
    while (members_next(&now, &wish, condition_of, behind, &next) == MEMBERS_CHANGE) {
        now = next;
        CHECK_EQ(voters_of(&now), 4);
    }
    wish.way = MEMBERS_NOT_YET;
    CHECK_EQ(members_next(&now, &wish, condition_of, NULL, &next), MEMBERS_WAIT);
    wish.way = MEMBERS_AT_ONCE;
    for (unsigned i = 0; i < 3; i++) {
        CHECK_EQ(members_next(&now, &wish, condition_of, NULL, &next), MEMBERS_CHANGE);
        CHECK_EQ(engine_config_is_joint(&next), i == 0);
        now = next;
    }
    check_is(&now, wished, 5);
}

/* However often nodes are rebuilt, the live voters remain a majority. */
TEST(a_node_that_begins_anew_again_and_again)
{
    const uint64_t old[] = {1, 2, 3};
    struct engine_config now = config_of(old, 3, 3);
    struct engine_config next = {0};
    for (uint32_t life = 1; life < 20; life++) {
        const uint64_t wished[] = {1, 2, ID(3, life)};
        for (uint32_t step = 0; step < life % 5; step++) {
            if (step_to(&now, wished, 3, NULL, &next) == MEMBERS_CHANGE) {
                now = next;
            }
            CHECK(voters_of(&now) <= 3u); /* 1 and 2, which live, are a majority */
        }
    }
}

/* The node was rebuilt again before its new replica voted. Both earlier replicas go first. */
TEST(earlier_lives_go_first)
{
    const uint64_t now_ids[] = {1, 2, 3, ID(3, 1)};
    const uint64_t wished[] = {1, 2, ID(3, 2)};
    struct engine_config now = config_of(now_ids, 4, 3);
    struct engine_config next = {0};
    CHECK_EQ(step_to(&now, wished, 3, NULL, &next), MEMBERS_CHANGE);
    CHECK_EQ(next.count, 3u);
    now = next;
    CHECK_EQ(step_to(&now, wished, 3, NULL, &next), MEMBERS_CHANGE);
    check_is(&next, wished, 2);
}

/* MOVE-6: two voters have no spare, so both newcomers are ready before one of them votes. */
TEST(growth_from_a_single_voter)
{
    const uint64_t wished[] = {1, 2, 3};
    uint64_t behind[] = {3, 0};
    struct engine_config now = config_of(wished, 3, 1);
    struct engine_config next = {0};
    CHECK_EQ(step_to(&now, wished, 3, behind, &next), MEMBERS_WAIT);
    CHECK_EQ(step_to(&now, wished, 3, NULL, &next), MEMBERS_CHANGE);
    CHECK_EQ(voters_of(&next), 2u);
    const uint64_t two[] = {1, 2};
    now = config_of(two, 2, 1);
    CHECK_EQ(step_to(&now, two, 2, NULL, &next), MEMBERS_CHANGE);
    check_is(&next, two, 2);
}

TEST(no_safe_step)
{
    const uint64_t two[] = {1, 2};
    const uint64_t same_node[] = {1, ID(1, 1)};
    const uint64_t none[] = {0, 2};
    struct engine_config now = config_of(two, 2, 2);
    struct engine_config next = {0};
    CHECK_EQ(step_to(&now, two, 1, NULL, &next), MEMBERS_BLOCKED); /* MOVE-6 */
    CHECK_EQ(step_to(&now, same_node, 2, NULL, &next), MEMBERS_BLOCKED);
    CHECK_EQ(step_to(&now, none, 2, NULL, &next), MEMBERS_BLOCKED);
    CHECK_EQ(step_to(&now, two, 0, NULL, &next), MEMBERS_BLOCKED);
    now.count = 0; /* waits to be added: it decides nothing */
    CHECK_EQ(step_to(&now, two, 2, NULL, &next), MEMBERS_BLOCKED);
    uint64_t many[ENGINE_MEMBERS_MAX];
    for (unsigned i = 0; i < ENGINE_MEMBERS_MAX; i++) {
        many[i] = i + 1;
    }
    now = config_of(many, ENGINE_MEMBERS_MAX, ENGINE_MEMBERS_MAX);
    const uint64_t another[] = {1, 2, ENGINE_MEMBERS_MAX + 1};
    CHECK_EQ(step_to(&now, another, 3, NULL, &next), MEMBERS_BLOCKED);
}

static enum member_condition condition_by_node(void *ctx, uint64_t id)
{
    return ((const enum member_condition *)ctx)[replica_node(id) - 1];
}

/* Nodes 1 and 2 are to lose their votes, and node 1 leads (MOVE-7). */
TEST(the_worst_voter_goes_first_and_the_leader_hands_over)
{
    const uint64_t ids[] = {3, 4, 5, 2, 1};
    enum member_condition conditions[] = {MEMBER_LEADING,
                                          MEMBER_SILENT,
                                          MEMBER_CURRENT,
                                          MEMBER_SILENT,
                                          MEMBER_SILENT};
    struct members_wish wish = wish_of(ids, 4, 3);
    struct engine_config now = config_of(ids, 5, 5);
    struct engine_config next = {0};
    CHECK_EQ(members_next(&now, &wish, condition_by_node, conditions, &next), MEMBERS_WAIT);
    conditions[3] = MEMBER_BEHIND;
    CHECK_EQ(members_next(&now, &wish, condition_by_node, conditions, &next), MEMBERS_CHANGE);
    CHECK(next.count == 5 && !next.members[3].is_voter);
    now = next;
    CHECK_EQ(members_next(&now, &wish, condition_by_node, conditions, &next), MEMBERS_HAND_OVER);
    conditions[0] = MEMBER_CURRENT;
    conditions[2] = MEMBER_LEADING;
    CHECK_EQ(members_next(&now, &wish, condition_by_node, conditions, &next), MEMBERS_CHANGE);
    CHECK(next.count == 4 && voters_of(&next) == 3);
}

/* Without node 3, nodes 1 and 2 are no majority of the four that would be left. */
TEST(no_vote_goes_that_the_majority_needs)
{
    const uint64_t ids[] = {1, 2, 4, 5, 3};
    enum member_condition conditions[] = {MEMBER_LEADING,
                                          MEMBER_CURRENT,
                                          MEMBER_CURRENT,
                                          MEMBER_SILENT,
                                          MEMBER_SILENT};
    struct members_wish wish = wish_of(ids, 4, 4);
    struct engine_config now = config_of(ids, 5, 5);
    struct engine_config next = {0};
    CHECK_EQ(members_next(&now, &wish, condition_by_node, conditions, &next), MEMBERS_WAIT);
}

/* ---- all small configurations ---------------------------------------------------------------- */

static void check_reached(const struct engine_config *config, const struct members_wish *wish)
{
    CHECK_EQ(config->count, wish->count);
    for (unsigned i = 0; i < wish->count; i++) {
        unsigned at = 0;
        while (at < config->count && config->members[at].id != wish->ids[i]) {
            at++;
        }
        CHECK(at < config->count && config->members[at].is_voter == (i < wish->voters));
    }
}

/* Each step is one that the engine takes, whoever leads when it is asked for. */
static void check_step(const struct engine_config *now, const struct engine_config *next)
{
    CHECK(engine_config_is_valid(next));
    CHECK(engine_config_is_one_change(now, next));
    CHECK(voters_of(next) >= 2 || voters_of(now) < 2);
}

/* Configurations that walks to one wish went through: the steps from there were looked at. */
struct walked {
    uint64_t numbers[WALKED_SLOTS]; /* 0: free */
    unsigned count;
};

/* The number is a 1, then four bits per member: node, replica epoch, and whether it votes. */
static uint64_t number_of(const struct engine_config *config)
{
    uint64_t number = 1;
    for (unsigned i = 0; i < config->count; i++) {
        const struct engine_member *m = &config->members[i];
        uint64_t node = m->id & 0xffff;
        uint64_t life = m->id >> 16;
        CHECK(node >= 1 && node <= 4 && life < 2);
        number = number << 4 | (node - 1) << 2 | life << 1 | (m->is_voter ? 1 : 0);
    }
    return number;
}

/* Where the number stands, or belongs. */
static uint64_t *place_of(struct walked *walked, uint64_t number)
{
    uint64_t at = number * 0x9e3779b97f4a7c15u >> 32;
    while (walked->numbers[at % WALKED_SLOTS] != 0 &&
           walked->numbers[at % WALKED_SLOTS] != number) {
        at++;
    }
    return &walked->numbers[at % WALKED_SLOTS];
}

/* With everybody caught up the steps end; every state on the way is a state that others start in,
 * so a leader that dies after any of them changes nothing. */
static void walk(const struct engine_config *from,
                 const struct members_wish *wish,
                 struct walked *walked)
{
    uint64_t passed[STEPS_MAX];
    unsigned steps = 0;
    struct engine_config now = *from;
    for (uint64_t number = number_of(&now); *place_of(walked, number) == 0;
         number = number_of(&now)) {
        CHECK(steps < STEPS_MAX);
        passed[steps++] = number;
        struct engine_config next = {0};
        enum members_step s = members_next(&now, wish, condition_of, NULL, &next);
        CHECK(s != MEMBERS_WAIT);
        if (s == MEMBERS_DONE) {
            check_reached(&now, wish);
            break;
        }
        if (s == MEMBERS_BLOCKED) {
            CHECK_EQ(wish->voters, 1u); /* only one voter would be left */
            CHECK_EQ(voters_of(&now), 2u);
            break;
        }
        check_step(&now, &next);
        now = next;
    }
    /* Only now: a walk in a circle must not end where it began. */
    walked->count += steps;
    CHECK(walked->count < WALKED_SLOTS / 2);
    for (unsigned i = 0; i < steps; i++) {
        *place_of(walked, passed[i]) = passed[i];
    }
}

/* Nobody has caught up: there is nothing but to wait, or to do what needs no learner. */
static void walk_behind(const struct engine_config *from, const struct members_wish *wish)
{
    uint64_t behind[ENGINE_MEMBERS_MAX + 1] = {0};
    memcpy(behind, wish->ids, wish->count * sizeof behind[0]);
    struct engine_config now = *from;
    struct engine_config next = {0};
    unsigned voters = voters_of(&now);
    unsigned step = 0;
    while (members_next(&now, wish, condition_of, behind, &next) == MEMBERS_CHANGE) {
        CHECK(step++ < STEPS_MAX);
        check_step(&now, &next);
        now = next;
        CHECK(voters_of(&now) <= voters); /* nobody is promoted */
    }
}

/*
 * Each of four nodes has 9 states: its replicas of replica epochs 0 and 1 are each absent, a
 * learner or a voter.
 */
static struct engine_config config_of_code(unsigned code)
{
    struct engine_config config = {.index = 1};
    for (uint32_t node = 1; node <= 4; node++) {
        for (uint32_t life = 0; life < 2; life++) {
            unsigned role = code % 3;
            code /= 3;
            if (role > 0) {
                config.members[config.count++] =
                    (struct engine_member){.id = ID(node, life), .is_voter = role == 2};
            }
        }
    }
    return config;
}

/* All such configurations, and all wishes of these nodes with any number of learners. */
TEST(every_small_configuration_gets_there)
{
    static struct engine_config configs[9 * 9 * 9 * 9];
    static struct walked walked;
    unsigned config_count = 0;
    unsigned walks = 0;
    for (unsigned code = 0; code < 9 * 9 * 9 * 9; code++) {
        configs[config_count] = config_of_code(code);
        config_count += engine_config_is_valid(&configs[config_count]) ? 1 : 0;
    }
    for (unsigned wish = 1; wish < 81; wish += sample_or_all(13, 1)) {
        uint64_t wished[4];
        unsigned count = 0;
        unsigned lives = wish;
        for (uint32_t node = 1; node <= 4; node++) {
            if (lives % 3 > 0) {
                wished[count++] = ID(node, lives % 3 - 1);
            }
            lives /= 3;
        }
        for (unsigned voters = 1; voters <= count; voters++) {
            struct members_wish members = wish_of(wished, count, voters);
            walked = (struct walked){0};
            for (unsigned i = 0; i < config_count; i++) {
                walk(&configs[i], &members, &walked);
                if (voters == count) {
                    walk_behind(&configs[i], &members);
                }
                walks++;
            }
        }
    }
    CHECK(walks > sample_or_all(50000, 1300000));
}
