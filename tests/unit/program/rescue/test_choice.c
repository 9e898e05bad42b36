#include "harness.h"
#include "program/rescue/choice.h"

#define HALF (SLOT_COUNT / 2)
#define COPY(group_, term_, index_, first, end)                                                    \
    ((struct node_copy){.group = (group_),                                                         \
                        .base = {.index = (index_), .term = (term_)},                              \
                        .slots = {first, end}})

static struct choice choice;

TEST(a_later_term_beats_a_longer_log)
{
    struct node_copy copies[] = {COPY(1, 2, 90, 0, HALF),
                                 COPY(1, 3, 50, 0, HALF),
                                 COPY(1, 3, 51, 0, HALF),
                                 COPY(1, 2, 99, 0, HALF)};
    choice_make(&choice, copies, 4);
    CHECK(choice.of_slot[0] == &copies[2] && choice.of_group[1] == &copies[2]);
    CHECK(choice.has_gaps && choice.of_slot[HALF] == NULL);
    struct slot_range slots = {0};
    CHECK(choice_next(&choice, &slots) && slots.end == HALF);
    CHECK(choice_next(&choice, &slots) && slots.end == SLOT_COUNT);
    CHECK(!choice_next(&choice, &slots));
}

TEST(a_child_beats_a_parent_that_has_missed_the_split)
{
    struct node_copy copies[] = {COPY(1, 9, 99, 0, SLOT_COUNT), COPY(2, 3, 50, HALF, SLOT_COUNT)};
    choice_make(&choice, copies, 2);
    CHECK(choice.of_slot[HALF - 1] == &copies[0] && choice.of_slot[HALF] == &copies[1]);
}

TEST(an_old_parent_stands_in_for_a_lost_child)
{
    struct node_copy copies[] = {COPY(1, 3, 99, 0, HALF), COPY(1, 3, 50, 0, SLOT_COUNT)};
    choice_make(&choice, copies, 2);
    CHECK(choice.of_slot[0] == &copies[0] && choice.of_slot[HALF] == &copies[1]);
    CHECK(!choice.has_gaps && choice.of_group[1] == &copies[0]);
}

TEST(an_uncommitted_split_stands_and_falls_with_its_log)
{
    struct node_copy copies[] = {COPY(1, 3, 50, HALF, SLOT_COUNT),
                                 COPY(1, 3, 50, 0, HALF),
                                 COPY(1, 4, 50, 0, SLOT_COUNT)};
    copies[0].is_split_off = true;
    choice_make(&choice, copies, 2);
    CHECK(choice.of_slot[HALF] == &copies[0] && choice.of_group[1] == &copies[1]);
    choice_make(&choice, copies, 3);
    CHECK(choice.of_slot[0] == &copies[2] && choice.of_slot[HALF] == &copies[2]);
}

TEST(only_distinct_voters_of_the_group_count)
{
    struct node_copy copies[] = {
        {.group = 1, .replica_id = 4},
        {.group = 1, .replica_id = 1},
        {.group = 1, .replica_id = 1},
        {.group = 2, .replica_id = 2},
        {.group = 1, .replica_id = 3},
    };
    copies[0].base.config = (struct engine_config){.count = 4,
                                                   .members = {{1, .is_voter = true},
                                                               {2, .is_voter = true},
                                                               {3, .is_voter = true},
                                                               {4, .is_voter = false}}};
    choice_make(&choice, copies, 4);
    struct quorum q = choice_quorum(&choice, &copies[0]);
    CHECK(q.voters == 3 && q.surviving == 1 && !q.is_voter && !quorum_needed_survivors(q));
    choice_make(&choice, copies, 5);
    CHECK(quorum_needed_survivors(choice_quorum(&choice, &copies[0])));
    copies[0].base.config.members[2].side = ENGINE_OUTGOING;
    copies[0].base.config.members[3] = (struct engine_member){9, true, ENGINE_INCOMING};
    CHECK(!quorum_needed_survivors(choice_quorum(&choice, &copies[0])));
    CHECK(quorum_needed_survivors((struct quorum){.voters = 2, .surviving = 1}));
}
