/* This file turns the votes of a decided attempt into the client's answer. */
#include "base/mem.h"
#include "gateway/txn/fetched/large.h"

/* The replies that came with a vote are valid until the part sends again. */
static struct txn_answer vote_of(const struct txn_part *part)
{
    struct txn_answer answer;
    return txn_answer_of(&part->call, &answer) ? answer : (struct txn_answer){0};
}

static bool write_replies(struct txn *t, const struct txn_attempt *attempt)
{
    if (t->plan.way == TXN_WAY_GATEWAY) {
        buf_take(t->request->replies, &t->fetched.replies);
        return true;
    }
    struct txn_answer *answers = mem_alloc(attempt->part_count * sizeof answers[0]);
    for (uint32_t i = 0; i < attempt->part_count; i++) {
        answers[i] = vote_of(&attempt->parts[i]);
    }
    bool is_good =
        plan_merge(&t->plan, answers + (txn_is_sequenced(attempt) ? 1 : 0), t->request->replies);
    mem_free(answers);
    return is_good;
}

enum txn_outcome txn_answer_commit(struct txn *t, const struct txn_attempt *attempt)
{
    if (!write_replies(t, attempt)) {
        reached("txn: committed, and the replies are lost");
        buf_append_text(t->request->replies,
                        "-UNKNOWNRESULT the transaction was executed; its replies are lost\r\n");
        return TXN_UNKNOWN;
    }
    /* A strict transaction that failed at the gateway commits only its reads. */
    return txn_outcome_of_run(t);
}

/* A script may catch OOM and go on, so it runs once more and gets the error from its command. */
static bool tells_scripts(struct txn *t, const struct call *refused)
{
    bool is_news = refused->outcome == REPLY_OOM && t->plan.has_script && !t->is_carrier &&
                   !t->fetched.is_out_of_memory;
    t->fetched.is_out_of_memory = t->fetched.is_out_of_memory || is_news;
    return is_news;
}

static bool drops_catch_up(struct txn *t, const struct call *refused)
{
    struct script_runner *r = &t->fetched.runner;
    r->is_catch_up_refused |= r->has_caught_up && refused->outcome != REPLY_TRANSIENT;
    return r->has_caught_up && r->is_catch_up_refused;
}

bool txn_answer_abort(struct txn *t,
                      const struct txn_attempt *attempt,
                      enum txn_outcome *out_outcome)
{
    const struct txn_part *refused = NULL;
    const struct txn_part *failed = NULL;
    bool is_changed = false;
    bool is_conflict = false;
    for (uint32_t i = 0; i < attempt->part_count; i++) {
        const struct txn_part *part = &attempt->parts[i];
        is_changed = is_changed || (part->state == TXN_STATE_NO_COMPARE && part->is_watched);
        is_conflict = is_conflict || part->state == TXN_STATE_NO_CONFLICT;
        if (part->state == TXN_STATE_NO_ERROR) {
            failed = part;
        }
        if (part->state == TXN_STATE_NO_CONFLICT && txn_is_sequenced(attempt)) {
            t->conflict_group = part->group;
        }
        if (part->is_refused && part->group == TXN_SEQUENCER) {
            t->lacks_sequencer = true;
        } else if (part->is_refused && part->call.outcome != REPLY_MOVED) {
            refused = part;
        }
    }
    if (is_changed) {
        *out_outcome = TXN_CHANGED;
        return true;
    }
    if (failed != NULL) {
        buf_append_bytes(t->request->replies, vote_of(failed).replies);
        *out_outcome = TXN_FAILED;
        return true;
    }
    if (refused != NULL && !txn_grow_after(t, &refused->call) &&
        !tells_scripts(t, &refused->call) && !txn_drops_order(t, &refused->call) &&
        !drops_catch_up(t, &refused->call)) {
        buf_append_bytes(t->request->replies, buf_bytes(&refused->call.reply));
        *out_outcome = TXN_NOT_EXECUTED;
        return true;
    }
    t->m->counts.conflicts += is_conflict ? 1 : 0;
    t->conflicts += is_conflict ? 1 : 0;
    return false;
}
