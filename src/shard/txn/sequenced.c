/*
 * This file applies the commands of sequenced transactions (docs/internals/transactions.md). Their
 * PREPAREs take locks that they share with each other. The sequencer then commits each, and names
 * its predecessor in each group. EXECUTE runs the commands once that predecessor has run.
 *
 * The place is taken while the transaction has all its locks. So that instant is where it takes
 * effect for all other requests, which wait for the locks as for any others.
 */
#include "base/endian.h"
#include "base/protocol/resp_writer.h"
#include "command/growth.h"
#include "shard/txn/parts.h"

#define FLAGS_OF_SEQUENCED                                                                         \
    ((unsigned)(TXN_IS_SEQUENCED | TXN_IS_COMBINED | TXN_WAITS_FOR_LOCKS | TXN_MUST_NOT_OVERTAKE))

/* ---- arguments ------------------------------------------------------------------------------- */

static bool has_sequencer(struct bytes participants)
{
    return participants.size > TXN_PARTICIPANT_BYTES &&
           get_u16_le(participants.data) == TXN_SEQUENCER;
}

bool sequenced_is_valid(const struct txn_work *work)
{
    if ((work->flags & TXN_IS_SEQUENCED) == 0) {
        return !has_sequencer(work->participants);
    }
    return has_sequencer(work->participants) && (work->flags & ~FLAGS_OF_SEQUENCED) == 0 &&
           work->compare_count == 0;
}

bool sequenced_detail_is_valid(const struct shard *s, enum command_id id, struct bytes detail)
{
    if (id != COMMAND_ID_TXNSEQUENCE) {
        return detail.size == (id == COMMAND_ID_TXNEXECUTE ? TXN_ID_BYTES : 0);
    }
    return s->options.group == TXN_SEQUENCER && detail.size % TXN_PARTICIPANT_BYTES == 0 &&
           has_sequencer(detail) && txn_participants_ascend(detail) &&
           get_u16_le(detail.data + detail.size - TXN_PARTICIPANT_BYTES) <= LIMIT_GROUPS;
}

struct bytes sequenced_work(const struct shard *s, const struct txn_id *id)
{
    struct txn_record record;
    return participant_find(s->state.participant, id, &record) ? record.work : (struct bytes){0};
}

struct txn_record sequenced_record_of(const struct shard *s, struct bytes argument)
{
    struct txn_order order;
    struct txn_record record;
    bool is_there = txn_order_read(argument, &order) == STATUS_OK &&
                    participant_find(s->state.participant, &order.id, &record) &&
                    record.work.size > 0;
    return is_there ? record : (struct txn_record){0};
}

uint64_t sequenced_budget(const struct shard *s)
{
    return s->state.level >= LEVEL_WIDER_BUDGETS ? s->progress.budget : 0;
}

bool sequenced_has_known_size(struct shard *s, const struct txn_work *work)
{
    for (struct body b = body_of(work); body_next(s, &b);) {
        if (!command_has_known_size(b.c.command,
                                    s->body_args.list,
                                    (size_t)b.c.head.arg_count + 1)) {
            return false;
        }
    }
    return true;
}

/* ---- the sequencer --------------------------------------------------------------------------- */

void sequenced_place(struct shard *s, const struct txn_order *order)
{
    struct participant *p = s->state.participant;
    if (participant_state(p, &order->id) != TXN_STATE_NONE ||
        participant_is_closed(p, &order->id)) {
        (void)participant_check_or_abort(p, &order->id); /* TXN-2, TXN-12 */
        return;
    }
    struct txn_record record = {
        .state = TXN_STATE_COMMITTED,
        .participant_count = (uint32_t)(order->detail.size / TXN_PARTICIPANT_BYTES),
        .participants = order->detail,
    };
    struct buf reply = buf_empty(BUF_UNBOUNDED);
    size_t at = 0;
    resp_write_bulk_room(&reply, (size_t)record.participant_count * TXN_ID_BYTES, &at);
    participant_sequence(p, &order->id, order->detail, reply.data + at);
    record.reply = buf_bytes(&reply);
    participant_vote(p, &order->id, &record);
    buf_deinit(&reply);
}

/* ---- executing ------------------------------------------------------------------------------- */

static enum status run(struct shard *s, struct exec *e, struct txn_work work)
{
    bool is_heavy = false;
    work.flags &= ~(unsigned)TXN_IS_COMBINED; /* No limit may end it now (SEQ-4). */
    e->read_budget = sequenced_budget(s);
    shard_view_begin(s, &s->apply.view, 0);
    s->apply.view.has_lock = NULL; /* All other holders of its keys run later. */
    enum status status = shard_txn_settle_keys(s, &work, &is_heavy)
                             ? shard_txn_run(s, e, &work, is_heavy)
                             : shard_apply_stopped(s);
    s->apply.view.has_lock = shard_has_lock;
    return status;
}

enum status sequenced_execute(struct shard *s,
                              const struct txn_order *order,
                              const struct command_call *call)
{
    struct txn_id predecessor = txn_id_get(order->detail.data);
    struct bytes work = sequenced_work(s, &order->id);
    if (work.size == 0 &&
        participant_judge(s->state.participant, &order->id, true) != PARTICIPANT_REPEATED) {
        exec_answer(call->reply, &(struct txn_answer){.state = TXN_STATE_FINISHED});
        return vote_violated(s, &order->id, "EXECUTE without a sequenced yes (SEQ-2)");
    }
    if (work.size == 0 || sequenced_work(s, &predecessor).size > 0) {
        vote_answer_recorded(s, &order->id, call->reply);
        return STATUS_OK;
    }
    struct exec e;
    exec_init(&e, &s->apply.view.base, s->state.time_ms, call->seed);
    enum status status = run(s, &e, shard_work_in(work));
    if (status == STATUS_OK) {
        struct txn_answer answer = {TXN_STATE_COMMITTED,
                                    .reply_count = e.reply_count,
                                    .replies = buf_bytes(&e.replies)};
        /* The client session table keeps short replies, but only for the node that has asked. */
        bool is_remembered = s->progress.request.node == order->id.node &&
                             answer.replies.size <= TXN_EXECUTED_REPLIES_BYTES;
        vote_settle(s, &order->id, true);
        if (!is_remembered) {
            participant_set_reply(s->state.participant, &order->id, answer.replies);
        }
        exec_answer(call->reply, &answer);
    }
    exec_deinit(&e);
    return status;
}
