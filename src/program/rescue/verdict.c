#include "program/rescue/verdict.h"

void evidence_add_vote(struct evidence *e, uint16_t group, enum txn_state state)
{
    e->was_committed = e->was_committed || state == TXN_STATE_COMMITTED;
    e->was_aborted = e->was_aborted || state == TXN_STATE_ABORTED;
    e->has_no = e->has_no || txn_state_is_no(state);
    if (state == TXN_STATE_FINISHED) {
        e->forgetful = group;
    } else if (state == TXN_STATE_NONE || txn_state_is_no(state)) {
        e->without_yes = group;
    }
}

/* An outcome outweighs all votes, which may stand in entries that were never committed (TXN-7). */
struct verdict verdict_of(const struct evidence *e)
{
    if (e->was_committed) {
        uint16_t group = e->without_yes != 0 ? e->without_yes : e->without_copy;
        if (group == 0 && e->is_sequenced && e->is_prepared && e->place != TXN_STATE_COMMITTED) {
            return (struct verdict){DOUBT_ORDER_LOST, TXN_SEQUENCER, true};
        }
        return (struct verdict){group != 0 ? DOUBT_PART_LOST : DOUBT_NONE, group, true};
    }
    if (e->was_aborted || !e->has_head || !e->is_prepared) {
        return (struct verdict){0};
    }
    bool is_forgotten = e->forgetful != 0 || e->place == TXN_STATE_FINISHED;
    if (is_forgotten && (e->has_no || txn_state_is_no(e->place))) {
        /* Only a no in a deposed leader's log can be wrong. */
        return (struct verdict){DOUBT_NO_UNPROVEN, e->forgetful, false};
    }
    if (is_forgotten) {
        return (struct verdict){DOUBT_OUTCOME_LOST, e->forgetful, true}; /* Most do commit. */
    }
    if (e->without_yes != 0) {
        return (struct verdict){0};
    }
    if (e->is_sequenced) {
        return (
            struct verdict){e->has_sequencer ? DOUBT_NONE : DOUBT_VOTE_LOST, TXN_SEQUENCER, false};
    }
    if (e->without_copy != 0) {
        return (struct verdict){DOUBT_VOTE_LOST, e->without_copy, false};
    }
    return (struct verdict){.is_commit = true};
}
