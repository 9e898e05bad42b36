#include "harness.h"
#include "program/rescue/verdict.h"

/* Group 1 is prepared, and group 2 is in this state. */
static bool gives(struct evidence e, enum txn_state state, bool is_commit, enum doubt doubt)
{
    e.has_head = e.is_prepared = true;
    evidence_add_vote(&e, 1, TXN_STATE_YES);
    evidence_add_vote(&e, 2, state);
    struct verdict v = verdict_of(&e);
    return v.is_commit == is_commit && v.doubt == doubt && (v.group == 0) == (doubt == DOUBT_NONE);
}

TEST(votes_decide_as_in_recovery)
{
    struct evidence none = {0};
    CHECK(gives(none, TXN_STATE_YES, true, DOUBT_NONE));
    CHECK(gives(none, TXN_STATE_COMMITTED, true, DOUBT_NONE));
    CHECK(gives(none, TXN_STATE_NONE, false, DOUBT_NONE));
    CHECK(gives(none, TXN_STATE_NO_COMPARE, false, DOUBT_NONE));
    CHECK(gives(none, TXN_STATE_NO_VOTE, false, DOUBT_NONE));
    CHECK(gives(none, TXN_STATE_ABORTED, false, DOUBT_NONE));
    CHECK(gives(none, TXN_STATE_FINISHED, true, DOUBT_OUTCOME_LOST));
}

TEST(a_known_outcome_outweighs_votes)
{
    struct evidence committed = {.was_committed = true};
    struct evidence aborted = {.was_aborted = true};
    CHECK(gives(committed, TXN_STATE_FINISHED, true, DOUBT_NONE));
    CHECK(gives(committed, TXN_STATE_NONE, true, DOUBT_PART_LOST));
    CHECK(gives(committed, TXN_STATE_NO_CONFLICT, true, DOUBT_PART_LOST));
    CHECK(gives(aborted, TXN_STATE_FINISHED, false, DOUBT_NONE));
    CHECK(gives(aborted, TXN_STATE_YES, false, DOUBT_NONE));
}

TEST(a_no_outweighs_a_forgotten_outcome)
{
    struct evidence forgotten = {.forgetful = 3};
    CHECK(gives(forgotten, TXN_STATE_NO_COMPARE, false, DOUBT_NO_UNPROVEN));
    CHECK(gives(forgotten, TXN_STATE_NONE, true, DOUBT_OUTCOME_LOST));
}

TEST(a_lost_vote_is_no_yes)
{
    struct evidence lost = {.without_copy = 3};
    CHECK(gives(lost, TXN_STATE_YES, false, DOUBT_VOTE_LOST));
    CHECK(gives(lost, TXN_STATE_NO_ERROR, false, DOUBT_NONE));
    CHECK(gives(lost, TXN_STATE_COMMITTED, true, DOUBT_PART_LOST));
}

TEST(pieces_without_a_head_abort)
{
    CHECK(!verdict_of(&(struct evidence){.is_prepared = true}).is_commit);
}

TEST(a_sequenced_transaction_needs_its_place)
{
    struct evidence e = {.has_head = true, .is_prepared = true, .is_sequenced = true};
    CHECK(!verdict_of(&e).is_commit && verdict_of(&e).doubt == DOUBT_VOTE_LOST);
    e.has_sequencer = true;
    CHECK(gives(e, TXN_STATE_YES, false, DOUBT_NONE));
    e.was_committed = true;
    CHECK(verdict_of(&e).is_commit && verdict_of(&e).doubt == DOUBT_ORDER_LOST);
    e.place = TXN_STATE_COMMITTED;
    CHECK(gives(e, TXN_STATE_YES, true, DOUBT_NONE));
}
