#include "cluster/members/leadership.h"
#include "harness.h"

#define SOUND DISK_HEALTH_SOUND
#define SLOW DISK_HEALTH_SLOW
#define FULL DISK_HEALTH_FULL
#define SPENT DISK_HEALTH_SPENT
#define STOPPING DISK_HEALTH_STOPPING

static struct leadership_voter voter(uint64_t id, enum disk_health health, uint64_t behind)
{
    return (struct leadership_voter){
        .id = id,
        .health = health,
        .is_able = true,
        .behind = behind,
    };
}

/* So two bad ones never take turns. */
TEST(only_a_better_disk_gets_the_leadership)
{
    static const enum disk_health all[] = {SOUND, SLOW, DISK_HEALTH_LEAVING, FULL, SPENT, STOPPING};
    for (unsigned own = 0; own < 6; own++) {
        for (unsigned other = 0; other < 6; other++) {
            struct leadership_voter v = voter(2, all[other], 0);
            bool is_better = other < own;
            CHECK_EQ(leadership_heir(all[own], &v, 1, 0), is_better ? 2u : 0u);
            CHECK_EQ(leadership_should_yield(all[own], &v, 1), is_better);
        }
    }
}

TEST(the_best_disk_then_the_longest_log)
{
    struct leadership_voter v[] = {voter(2, SLOW, 0), voter(3, SOUND, 9), voter(4, SOUND, 5)};
    CHECK_EQ(leadership_heir(FULL, v, 3, 0), 4u);
    v[2].behind = LEADERSHIP_BEHIND_MAX + 1;
    CHECK_EQ(leadership_heir(FULL, v, 3, 0), 3u);
    v[1].is_able = false;
    CHECK_EQ(leadership_heir(FULL, v, 3, 0), 2u);
    CHECK_EQ(leadership_heir(SLOW, v, 3, 0), 0u);
    CHECK(leadership_should_yield(SLOW, v, 3)); /* that one will have caught up by then */
    v[2].is_able = false;
    CHECK(!leadership_should_yield(SLOW, v, 3));
}

/* Many groups do not all go to one node. */
TEST(equals_take_turns_group_by_group)
{
    struct leadership_voter v[] = {voter(2, SOUND, 0), voter(3, SOUND, 0)};
    CHECK_EQ(leadership_heir(FULL, v, 2, 4), 2u);
    CHECK_EQ(leadership_heir(FULL, v, 2, 5), 3u);
    CHECK_EQ(leadership_heir(FULL, v, 0, 5), 0u);
}

TEST(a_stopping_voter_is_needed_only_while_another_catches_up)
{
    struct leadership_voter v[] = {voter(2, STOPPING, 0), voter(3, SOUND, LEADERSHIP_BEHIND_MAX)};
    CHECK(!leadership_needs_stopping(v, 2));
    v[1].behind++;
    CHECK(leadership_needs_stopping(v, 2));
    v[1].health = SPENT;
    CHECK(!leadership_needs_stopping(v, 2));
    v[1].health = SOUND;
    v[1].is_able = false;
    CHECK(!leadership_needs_stopping(v, 2));
}

TEST(a_rank_counts_after_the_disk_and_before_the_log)
{
    struct leadership_voter v[] = {voter(2, SLOW, 0), voter(3, SOUND, 9), voter(4, SOUND, 0)};
    v[1].rank = 1;
    v[2].rank = 2;
    CHECK_EQ(leadership_heir(STOPPING, v, 3, 0), 3u);
    CHECK_EQ(leadership_better_placed(2, v, 3, 0), 3u);
    CHECK_EQ(leadership_better_placed(1, v, 3, 0), 0u);
    v[1].behind = LEADERSHIP_BEHIND_MAX + 1;
    CHECK_EQ(leadership_better_placed(2, v, 3, 0), 0u);
}
