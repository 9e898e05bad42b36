/* Of five nodes, 2, 3 and 4 have group 1. */
#include "harness.h"
#include "planning/placement/map_edit.h"
#include "planning/recovery/plan.h"

#define SPLIT_EPOCH 5u

static struct survey survey;
static struct survey earlier;
static struct map *map;

static void start(void)
{
    map = map_create(5, 2);
    map->epoch = SPLIT_EPOCH;
}

static void stop(void)
{
    survey_clear(&survey);
    survey_clear(&earlier);
    map_destroy(map);
}

static struct recovery_replica replica(uint16_t group, uint32_t node, uint64_t term, uint64_t index)
{
    return (struct recovery_replica){
        group,
        node,
        term,
        term,
        index,
        .counter = index,
        .is_at_rest = true,
        .config = {.count = index > 0 ? 3 : 0,
                   .members = {{2, .is_voter = true},
                               {3, .is_voter = true},
                               {4, .is_voter = true}}},
    };
}

static void add(struct survey *s, struct recovery_replica r)
{
    struct buf report = buf_empty(KIB);
    recovery_report_append(&report, &(struct recovery_report){.node = (uint16_t)r.id});
    recovery_replica_append(&report, &r);
    survey_add(s, buf_bytes(&report));
    buf_deinit(&report);
}

static struct recovery_force force(void)
{
    struct recovery_force f = {0};
    return survey_force(&survey, map, 1, &f) ? f : (struct recovery_force){0};
}

static void lose(const char *nodes)
{
    bool is_lost[LIMIT_NODES] = {0};
    for (const char *n = nodes; *n != '\0'; n++) {
        is_lost[*n - '1'] = true;
    }
    map->epoch += MAP_RECOVERY_EPOCHS;
    survey_edit_map(&survey, is_lost, 1, map);
    CHECK(map_is_valid(map) && map->recovered == map->epoch);
    CHECK_EQ(map_count_nodes(map), 5 - strlen(nodes));
}

static void plan_split(void)
{
    map->groups[2] =
        (struct map_group){.parent = 1, .border = SLOT_COUNT / 2, .epoch = SPLIT_EPOCH};
    map_place_child(map);
}

TEST(only_voters_make_a_majority_and_each_counts_once)
{
    start();
    add(&survey, replica(1, 2, 1, 9));
    add(&survey, replica(1, 2, 1, 9));
    add(&survey, replica(1, 5, 1, 9));
    CHECK_EQ(survey_state(&survey, map, 1), SURVEY_STUCK);
    add(&survey, replica(1, 3, 1, 8));
    CHECK_EQ(survey_state(&survey, map, 1), SURVEY_ELECTABLE);
    survey.groups[1].replicas[2].leads = true;
    CHECK_EQ(survey_state(&survey, map, 1), SURVEY_LED);
    stop();
}

TEST(an_outdated_configuration_elects_nobody)
{
    struct recovery_replica ahead = replica(1, 3, 1, 9);
    ahead.config.members[0].id = 1;
    start();
    add(&survey, replica(1, 2, 1, 8));
    add(&survey, ahead);
    CHECK_EQ(survey_state(&survey, map, 1), SURVEY_STUCK);
    stop();
}

TEST(the_log_that_would_win_an_election_goes_on)
{
    start();
    add(&survey, replica(1, 1, 1, 20));
    add(&survey, replica(1, 2, 2, 8));
    add(&survey, replica(1, 5, 2, 9));
    CHECK_EQ(force().id, 5);
    add(&survey, replica(1, 4, 2, 9));
    survey.groups[1].replicas[0].term = 7;
    CHECK(force().id == 4 && force().last_term == 2 && force().last_index == 9);
    CHECK_EQ(force().term, 7 + RECOVERY_TERMS_SKIPPED);
    map->recovered = MAP_RECOVERY_EPOCHS;
    CHECK_EQ(force().term, 7 + 2 * RECOVERY_TERMS_SKIPPED);
    CHECK_EQ(survey_highest_counter(&survey), 20);
    stop();
}

TEST(the_map_chooses_among_empty_replicas)
{
    start();
    add(&survey, replica(1, 3, 0, 0));
    CHECK_EQ(force().id, 0);
    add(&survey, replica(1, 2, 0, 0));
    CHECK_EQ(force().id, 2);
    stop();
}

TEST(a_log_that_moves_is_not_stable)
{
    start();
    add(&survey, replica(1, 2, 1, 9));
    CHECK(!survey_is_stable(&earlier, &survey, 1));
    add(&earlier, replica(1, 2, 1, 8));
    CHECK(!survey_is_stable(&earlier, &survey, 1));
    earlier.groups[1].replicas[0].last_index++;
    CHECK(survey_is_stable(&earlier, &survey, 1));
    survey.groups[1].replicas[0].is_at_rest = false;
    CHECK(!survey_is_stable(&earlier, &survey, 1));
    stop();
}

TEST(a_survivor_on_its_way_out_stays)
{
    start();
    map_replica(map, 1, 2)->wish = MAP_NONE;
    add(&survey, replica(1, 2, 1, 9));
    lose("34");
    CHECK(map->groups[1].count == 1 && map_replica(map, 1, 2)->wish == MAP_VOTER);
    stop();
}

TEST(groups_without_a_survivor_get_a_new_replica)
{
    start();
    plan_split();
    map_end_split(map, true);
    lose("234");
    for (uint32_t g = 1; g <= 2; g++) {
        CHECK(survey_source(&survey, map, g) == NULL);
        CHECK_EQ(map_replica(map, g, 1)->placed, map->epoch);
    }
    stop();
}

TEST(a_child_waits_for_the_split_that_its_parent_has_lost)
{
    start();
    plan_split();
    add(&survey, replica(1, 2, 1, 9));
    survey.reports[1].group_count = 3;
    lose("34");
    CHECK_EQ(map->group_count, 3);
    CHECK_EQ(survey_state(&survey, map, 2), SURVEY_UNBORN);
    CHECK(survey_source(&survey, map, 2) == survey.groups[1].replicas);
    survey.groups[1].replicas[0].split_epoch = SPLIT_EPOCH;
    CHECK_EQ(survey_state(&survey, map, 2), SURVEY_STUCK);
    stop();
}

TEST(a_child_with_a_state_is_not_born_again)
{
    start();
    plan_split();
    map_end_split(map, true);
    add(&survey, replica(1, 2, 1, 9));
    add(&survey, replica(2, 3, 1, 12));
    lose("4");
    CHECK_EQ(map_replica(map, 2, 2)->placed, map->epoch);
    CHECK_EQ(map_replica(map, 2, 3)->placed, SPLIT_EPOCH);
    stop();
}
