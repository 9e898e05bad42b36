/*
 * This file applies the internal commands of transactions: votes, outcomes and finished watermarks
 * (TXN-1 to TXN-12, docs/internals/transactions.md). The table of votes and locks is in
 * participant.c.
 */
#include "base/assert.h"
#include "base/level.h"
#include "base/protocol/error_texts.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "command/growth.h"
#include "shard/standby/standby.h"
#include "shard/txn/parts.h"

/* ---- answers --------------------------------------------------------------------------------- */

static uint32_t count_replies(struct bytes replies)
{
    uint32_t count = 0;
    while (replies.size > 0) {
        size_t size = 0;
        enum status status = resp_reply_size(replies, &size);
        ensure(status == STATUS_OK); /* Our own handlers wrote the replies. */
        replies = bytes_from(replies, size);
        count++;
    }
    return count;
}

static void answer_state(enum txn_state state, struct buf *reply)
{
    struct txn_answer answer = {.state = state};
    exec_answer(reply, &answer);
}

void vote_answer_recorded(struct shard *s, const struct txn_id *id, struct buf *reply)
{
    struct txn_answer answer = {.state = participant_state(s->state.participant, id)};
    struct txn_record record;
    if (participant_find(s->state.participant, id, &record)) {
        if (record.state == TXN_STATE_NO_COMPARE) {
            answer.is_watched = record.reply.size > 0;
        } else {
            answer.replies = record.reply;
            answer.reply_count = count_replies(record.reply);
            answer.commit_number = record.commit_number;
            answer.told_us = record.piece > 0 ? s->state.order.told_us : 0;
        }
    }
    exec_answer(reply, &answer);
}

/* Answers a transaction that is too large. Nothing was executed, and no vote is recorded. */
static void refuse_size(struct buf *reply)
{
    resp_write_errorf(reply,
                      ERROR_VOTE_TOO_LARGE,
                      LIMIT_TRANSACTION_ROWS_BYTES,
                      SHARD_TXN_RECORD_BYTES);
}

enum status vote_violated(struct shard *s, const struct txn_id *id, const char *rule)
{
    if (s->is_rescued) {
        return STATUS_OK; /* A deposed leader's log may lack a vote that its successor has given. */
    }
    if (s->options.may_have_lost != NULL && *s->options.may_have_lost) {
        reached("recovery: a group goes on despite a torn transaction");
        env_log(s->env,
                s->has_logged_torn ? ENV_LEVEL_DEBUG : ENV_LEVEL_WARNING,
                "transaction_torn group=%u: %s",
                (unsigned)s->options.group,
                rule);
        s->has_logged_torn = true;
        return STATUS_OK;
    }
    env_halt(s->env,
             "group %u: transaction %u.%u.%llu: %s; the data of some node is damaged or came from "
             "an older copy: keep all of it, and report this",
             (unsigned)s->options.group,
             (unsigned)id->node,
             (unsigned)id->start_number,
             (unsigned long long)id->sequence,
             rule);
    return STATUS_CORRUPT;
}

static enum status raise_watermark(struct shard *s, const struct txn_id *id, uint64_t watermark)
{
    if (participant_raise(s->state.participant, id->node, id->start_number, watermark)) {
        return STATUS_OK;
    }
    return vote_violated(s, id, "its coordinator's mark passed one that is prepared (TXN-10)");
}

/*
 * Raises group time to the transaction's time (ORD-4). If that is too far ahead of the leader's
 * clock, writes an error reply and returns false. The bound is not relative to group time, which
 * gateways could then push arbitrarily far in small steps.
 */
static bool take_time(struct shard *s, uint64_t time_ms, struct buf *reply)
{
    if (shard_is_too_far_ahead(s, time_ms)) {
        reached("shard: a gateway's clock is ahead");
        resp_write_error(reply, ERROR_CLOCK_AHEAD);
        return false;
    }
    shard_advance_time(s, time_ms);
    return true;
}

enum status shard_txn_do_effects(struct shard *s, const struct bytes *effects)
{
    s->apply.view.notes_absent = s->state.level >= LEVEL_DELETIONS;
    shard_changes_mute(s); /* The commands have named these changes already. */
    enum status status = effects != NULL ? effects_apply(*effects, &s->apply.view.base)
                                         : write_set_commit(&s->apply.write_set);
    s->apply.view.notes_absent = false;
    if (status == STATUS_BUSY) {
        reached("shard: effects are applied in steps");
        return shard_apply_stopped(s);
    }
    status = status == STATUS_OK ? STATUS_OK : shard_apply_stopped(s);
    ensure(status != STATUS_NOT_CACHED); /* All keys are cached or kept. */
    if (status == STATUS_OK && effects == NULL) {
        shard_changes_commit(s);
    }
    return status;
}

/* ---- single-group transactions --------------------------------------------------------------- */

static enum status run_exec(struct shard *s,
                            const struct txn_work *work,
                            bool is_heavy,
                            uint64_t seed,
                            struct buf *reply)
{
    struct exec e;
    exec_init(&e, &s->apply.view.base, s->state.time_ms, seed);
    e.write_set = &s->apply.write_set;
    e.budget = s->progress.budget;
    enum status status = shard_txn_run(s, &e, work, is_heavy);
    if (e.is_over_budget) {
        command_refuse_budget(reply, e.budget);
    } else if (status == STATUS_OK && e.writes_too_much) {
        refuse_size(reply);
    } else if (status == STATUS_OK) {
        struct txn_answer answer = exec_outcome(&e, work);
        if (answer.state == TXN_STATE_COMMITTED && (work->flags & TXN_PUBLISHES) != 0) {
            answer.commit_number = ++s->state.order.count;
        }
        exec_answer(reply, &answer);
    }
    exec_deinit(&e);
    return status;
}

/* After a vote here on the id of an EXEC, other groups may free their keys (ABSENCE-1). */
static bool has_lost_absence_lock(const struct shard *s, const struct txn_work *work)
{
    return work->id.node != 0 &&
           participant_state(s->state.participant, &work->id) != TXN_STATE_NONE;
}

enum status shard_exec_apply(struct shard *s, const struct command_call *call)
{
    struct txn_work work = shard_work_in(call->args[1]);
    struct comparison found;
    bool is_heavy = false;
    if (!take_time(s, work.time_ms, call->reply)) {
        return STATUS_OK;
    }
    shard_view_begin(s, &s->apply.view, 0);
    if (!shard_txn_settle_keys(s, &work, &is_heavy) ||
        !exec_compare(s, &s->apply.view, &work, &found)) {
        return shard_apply_stopped(s);
    }
    if (found.differs || has_lost_absence_lock(s, &work)) {
        struct txn_answer answer = {.state = TXN_STATE_NO_COMPARE, .is_watched = found.is_watched};
        exec_answer(call->reply, &answer);
        return STATUS_OK;
    }
    return run_exec(s, &work, is_heavy, call->seed, call->reply);
}

/* ---- locks ----------------------------------------------------------------------------------- */

bool shard_has_lock(const void *shard, uint8_t database, struct bytes key)
{
    const struct shard *s = shard;
    struct txn_id holder;
    bool is_exclusive = false;
    return participant_prepared_count(s->state.participant) > 0 &&
           participant_find_lock(s->state.participant, database, key, &holder, &is_exclusive);
}

bool shard_has_locks_in(const struct shard *s, uint32_t databases)
{
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        if ((databases & 1u << i) != 0 && participant_has_locks(s->state.participant, i)) {
            return true;
        }
    }
    return false;
}

/* Returns true if a row in one of these databases has an expiry, whether past or not. */
static bool has_expiries(const struct shard *s, uint32_t databases)
{
    for (uint8_t i = 0; databases >> i != 0; i++) {
        if ((databases & 1u << i) != 0 && s->state.databases[i].expiring > 0) {
            return true;
        }
    }
    return false;
}

/*
 * Reports whether any of these keys has expired while locked by a transaction that saw it. Until
 * that transaction is decided, the key may be reported neither as present nor as gone.
 */
static enum status meets_locked_expiry(struct shard *s,
                                       struct bytes locks,
                                       uint32_t own_databases,
                                       bool *out_meets)
{
    struct txn_lock lock;
    *out_meets = false;
    while (!*out_meets && txn_lock_next(&locks, &lock)) {
        if (lock.is_database || (own_databases & 1u << lock.database) != 0 ||
            !shard_has_lock(s, lock.database, lock.key)) {
            continue; /* A database lock conflicts with any other lock in it anyway. */
        }
        view_select(&s->apply.view.base, lock.database);
        enum status status = view_local_has_expired(&s->apply.view, lock.key, out_meets);
        if (status != STATUS_OK) {
            return shard_apply_stopped(s);
        }
    }
    return STATUS_OK;
}

/* ---- votes ----------------------------------------------------------------------------------- */

/* Holds a vote under construction. */
struct vote {
    const struct txn_work *work;
    struct bytes kept_work; /* the encoded work if it is sequenced, and otherwise empty */
    struct buf locks;
    uint32_t lock_count;
    struct buf effects;
    struct buf *reply; /* gets the answer when the vote is recorded */
    bool is_too_large; /* If set, no vote is recorded. */
};

static struct txn_record record_of(const struct vote *v, enum txn_state state, struct bytes reply)
{
    return (struct txn_record){
        .state = state,
        .content_hash = txn_work_hash(v->work),
        .time_ms = v->work->time_ms,
        .reply = reply,
    };
}

static enum status give_no(struct shard *s,
                           struct vote *v,
                           enum txn_state state,
                           struct bytes reply)
{
    struct txn_record record = record_of(v, state, reply);
    participant_vote(s->state.participant, &v->work->id, &record);
    vote_answer_recorded(s, &v->work->id, v->reply);
    return STATUS_OK;
}

static enum status record_yes(struct shard *s,
                              struct vote *v,
                              struct bytes effects,
                              const struct exec *e)
{
    /* Hashing a large body takes a step by itself, and should not happen twice. */
    if (!view_spend(&s->apply.view.base, v->work->body.size)) {
        return shard_apply_stopped(s);
    }
    struct txn_record record = record_of(v, TXN_STATE_YES, buf_bytes(&e->replies));
    record.piece = v->work->piece;
    if (record.piece > 0) {
        record.time_ms = s->state.time_ms; /* for TXNREAD */
    }
    record.publishes = (v->work->flags & TXN_PUBLISHES) != 0;
    record.commit_number = record.publishes ? s->state.order.count : 0;
    record.participant_count = v->work->participant_count;
    record.participants = v->work->participants;
    record.lock_count = v->lock_count;
    record.locks = buf_bytes(&v->locks);
    record.effects = effects;
    record.work = v->kept_work;
    struct blob *row = txn_record_row(&s->apply.view.base, &record);
    if (row == NULL || !shard_staging_write(s, v->work)) {
        blob_unref(row);
        return shard_apply_stopped(s);
    }
    shard_txn_hide_fields(s, v->work);
    shard_prepared_add(s, v->work);
    shard_changes_prepare(s, v->work);
    participant_vote_row(s->state.participant, &v->work->id, row);
    exec_answer(v->reply,
                &(struct txn_answer){.state = TXN_STATE_YES,
                                     .told_us = record.piece > 0 ? s->state.order.told_us : 0,
                                     .commit_number = record.commit_number,
                                     .reply_count = e->reply_count,
                                     .replies = record.reply});
    s->turn->apply_work += (uint64_t)record.lock_count * WORK_PAGE;
    return STATUS_OK;
}

/* Votes yes, unless the record is too large by itself or together with those already prepared. */
static enum status give_yes(struct shard *s, struct vote *v, const struct exec *e)
{
    bool is_effects = (v->work->flags & TXN_IS_EFFECTS) != 0;
    struct bytes effects =
        is_effects ? shard_staging_kept(s, v->work, &v->effects) : buf_bytes(&v->effects);
    uint64_t size = effects.size + e->replies.size + v->locks.size + v->kept_work.size;
    uint64_t prepared = participant_prepared_bytes(s->state.participant);
    bool is_large = (v->work->flags & TXN_IS_LARGE) != 0;
    uint64_t prepared_max = is_large ? SHARD_TXN_PIECES_BYTES : SHARD_TXN_PREPARED_BYTES;
    /* They may all grow one key. The first always passes, so other kinds cannot keep them out. */
    if (v->kept_work.size > 0 && sequenced_budget(s) > 0 &&
        participant_sequenced_count(s->state.participant) > 0) {
        prepared_max = MIN(prepared_max, sequenced_budget(s));
    }
    if (e->is_too_large || size > SHARD_TXN_RECORD_BYTES) {
        v->is_too_large = true;
        return STATUS_OK;
    }
    if (prepared > 0 && prepared + size > prepared_max) {
        reached("shard: too much is prepared already");
        return give_no(s, v, TXN_STATE_NO_CONFLICT, (struct bytes){0});
    }
    return record_yes(s, v, effects, e);
}

/* Computes the effects and replies once the lock checks and compares have passed. */
static enum status vote_by_running(struct shard *s, struct vote *v, uint64_t seed)
{
    struct exec e;
    enum status status = STATUS_OK;
    exec_init(&e, &s->apply.write_set.base, s->state.time_ms, seed);
    e.write_set = &s->apply.write_set;
    s->apply.write_set.now_ms = shard_expired_ms(s, s->state.time_ms);
    s->apply.write_set.says_due = s->state.level >= LEVEL_DELETIONS;
    e.budget = s->progress.budget;
    if (!exec_run(s, &e, v->work)) {
        status = shard_apply_stopped(s);
    } else if (e.is_over_budget) {
        command_refuse_budget(v->reply, e.budget);
    } else if (e.writes_too_much) {
        v->is_too_large = true;
    } else if (exec_is_undone(&e, v->work)) {
        status = give_no(s, v, TXN_STATE_NO_ERROR, exec_error(&e));
    } else if (v->kept_work.size > 0) {
        status = give_yes(s, v, &(struct exec){.is_too_large = e.is_too_large});
    } else {
        status = write_set_effects(&s->apply.write_set, &v->effects) ? give_yes(s, v, &e)
                                                                     : shard_apply_stopped(s);
    }
    write_set_clear(&s->apply.write_set);
    exec_deinit(&e);
    return status;
}

/* Its execution cannot be refused any more, so a trial run checks the limits now (SEQ-4). */
static enum status vote_sequenced(struct shard *s, struct vote *v, uint64_t seed)
{
    bool is_heavy = false;
    if (!participant_admits_sequenced(s->state.participant, buf_bytes(&v->locks))) {
        return give_no(s, v, TXN_STATE_NO_CONFLICT, (struct bytes){0});
    }
    if (sequenced_has_known_size(s, v->work)) {
        return give_yes(s, v, &(struct exec){0});
    }
    s->apply.view.has_lock = NULL; /* No holder of these keys has relied on their values. */
    s->apply.write_set.base.observer = NULL;
    enum status status = shard_txn_settle_keys(s, v->work, &is_heavy) ? vote_by_running(s, v, seed)
                                                                      : shard_apply_stopped(s);
    s->apply.view.has_lock = shard_has_lock;
    s->lookups = (struct command_lookups){0};
    return status;
}

static enum status compute_vote(struct shard *s, struct vote *v, uint64_t seed)
{
    static const uint8_t one = 1;
    bool meets = false;
    bool is_heavy = false;
    struct comparison found;
    if ((v->work->flags & TXN_MUST_NOT_OVERTAKE) != 0 || cut_bars_head(s, v->work)) {
        reached("shard: a PREPARE does not overtake what waits");
        return give_no(s, v, TXN_STATE_NO_CONFLICT, (struct bytes){0});
    }
    if (loading_has_decided_delta(&s->state.load) && !standby_may_vote(s, v->work)) {
        return give_no(s, v, TXN_STATE_NO_CONFLICT, (struct bytes){0}); /* STANDBY-3 */
    }
    struct txn_id head = txn_head_of(&v->work->id, v->work->piece);
    if (v->work->piece > 0 && participant_state(s->state.participant, &head) != TXN_STATE_NONE) {
        reached("shard: a piece comes after its head");
        return give_no(s, v, TXN_STATE_NO_CONFLICT, (struct bytes){0}); /* PIECE-2 */
    }
    bool is_large = (v->work->flags & TXN_IS_LARGE) != 0;
    if ((is_large || v->work->piece > 0) && !shard_staging_allows(s, v->work)) {
        return give_no(s, v, TXN_STATE_NO_CONFLICT, (struct bytes){0}); /* PIECE-10 */
    }
    uint32_t own = is_large ? participant_own_databases(s->state.participant, &head) : 0;
    if (v->work->hold_ms > 0 && cut_passes_votes(s, v->work)) {
        own = UINT32_MAX;
    }
    uint32_t databases = 0;
    v->lock_count = shard_collect_locks(s, v->work, &v->locks, &databases);
    if (v->lock_count > SHARD_TXN_LOCKS) {
        v->is_too_large = true;
        return STATUS_OK;
    }
    shard_view_begin(s, &s->apply.view, 0);
    if (v->kept_work.size > 0) {
        return vote_sequenced(s, v, seed);
    }
    bool may_expire = has_expiries(s, databases);
    enum status status =
        may_expire ? meets_locked_expiry(s, buf_bytes(&v->locks), own, &meets) : STATUS_OK;
    if (status != STATUS_OK) {
        return status;
    }
    /* Conflicts come first, because a compare on a locked key is not conclusive (TXN-17). */
    if (meets ||
        participant_conflicts(s->state.participant, buf_bytes(&v->locks), v->lock_count, own)) {
        return give_no(s, v, TXN_STATE_NO_CONFLICT, (struct bytes){0});
    }
    if ((may_expire && !shard_txn_settle_keys(s, v->work, &is_heavy)) ||
        !exec_compare(s, &s->apply.view, v->work, &found)) {
        return shard_apply_stopped(s);
    }
    if (found.differs) {
        return give_no(s, v, TXN_STATE_NO_COMPARE, bytes_of(&one, found.is_watched ? 1 : 0));
    }
    return vote_by_running(s, v, seed);
}

static enum status vote(struct shard *s,
                        const struct txn_work *work,
                        const struct command_call *call)
{
    struct buf *reply = call->reply;
    struct vote v = {.work = work, .reply = reply};
    if ((work->flags & TXN_IS_SEQUENCED) != 0) {
        v.kept_work = call->args[1];
    }
    if (!take_time(s, work->time_ms, reply)) {
        return STATUS_OK;
    }
    shard_take_told_time(s, work);
    if (participant_is_closed(s->state.participant, &work->id)) {
        reached("shard: PREPARE of a dead coordinator");
        (void)participant_check_or_abort(s->state.participant, &work->id); /* TXN-12 */
        vote_answer_recorded(s, &work->id, reply);
        return STATUS_OK;
    }
    buf_init(&v.locks, BUF_UNBOUNDED);
    buf_init(&v.effects, BUF_UNBOUNDED);
    enum status status = compute_vote(s, &v, call->seed);
    if (status == STATUS_OK && v.is_too_large) {
        reached("shard: a transaction is too large for a vote");
        refuse_size(reply);
    }
    buf_deinit(&v.locks);
    buf_deinit(&v.effects);
    return status;
}

enum status shard_prepare_apply(struct shard *s, const struct command_call *call)
{
    struct txn_work work = shard_work_in(call->args[1]);
    struct txn_record record;
    enum status status = raise_watermark(s, &work.id, work.watermark);
    if (status != STATUS_OK) {
        return status;
    }
    if (participant_state(s->state.participant, &work.id) == TXN_STATE_NONE) {
        return vote(s, &work, call);
    }
    bool is_other = participant_find(s->state.participant, &work.id, &record) &&
                    record.content_hash != 0 && record.content_hash != txn_work_hash(&work);
    if (is_other) {
        reached("shard: an id is used for two transactions");
        resp_write_error(call->reply, "ERR the transaction's id has been used for another one");
        return STATUS_OK;
    }
    vote_answer_recorded(s, &work.id, call->reply); /* The first vote is final (TXN-2). */
    return STATUS_OK;
}

/* ---- outcomes -------------------------------------------------------------------------------- */

/* Finds the next piece of a head that has pages, and so nothing else. Start with *id = *head. */
static bool next_pages(const struct shard *s,
                       const struct txn_id *head,
                       struct txn_id *id,
                       struct bytes *out_pages)
{
    struct txn_record record;
    while (participant_next_piece(s->state.participant, head, id->sequence, id) &&
           participant_find(s->state.participant, id, &record)) {
        struct effect first;
        *out_pages = record.effects;
        if (record.lock_count == 0 && effect_take(&record.effects, &first) == STATUS_OK &&
            (first.kind == EFFECT_PAGE || first.kind == EFFECT_STAGE)) {
            return true;
        }
    }
    return false;
}

static uint64_t count_page_bytes(const struct shard *s, const struct txn_id *head)
{
    struct bytes pages;
    uint64_t bytes = 0;
    for (struct txn_id id = *head; next_pages(s, head, &id, &pages);) {
        bytes += pages.size;
    }
    return bytes;
}

/* Objects and their pages are written in one step, so that no state has only one (PIECE-8). */
static enum status do_with_pages(struct shard *s, const struct txn_id *head, struct bytes effects)
{
    uint64_t page_bytes = count_page_bytes(s, head);
    if (page_bytes == 0) {
        return shard_txn_do_effects(s, &effects);
    }
    struct bytes pages;
    struct buf all;
    buf_init(&all, BUF_UNBOUNDED); /* SHARD_TXN_PIECES_BYTES bounds it. */
    (void)buf_reserve(&all, effects.size + page_bytes);
    bool goes_on = view_append(&s->apply.view.base, &all, effects);
    for (struct txn_id id = *head; goes_on && next_pages(s, head, &id, &pages);) {
        goes_on = view_append(&s->apply.view.base, &all, pages);
    }
    effects = buf_bytes(&all);
    enum status status = goes_on ? shard_txn_do_effects(s, &effects) : shard_apply_stopped(s);
    buf_deinit(&all);
    return status;
}

static enum status apply_effects(struct shard *s, const struct txn_id *id)
{
    struct txn_record record;
    bool is_there = participant_find(s->state.participant, id, &record);
    ensure(is_there && record.state == TXN_STATE_YES);
    if (record.work.size > 0) {
        return vote_violated(s, id, "COMMIT before it was executed (SEQ-3)");
    }
    shard_view_begin(s, &s->apply.view, 0);
    s->apply.view.has_lock = NULL; /* The transaction holds these locks itself. */
    enum status status = do_with_pages(s, id, record.effects);
    s->apply.view.has_lock = shard_has_lock;
    if (status == STATUS_OK) {
        shard_changes_release(s, id, record.effects);
    }
    return status;
}

void vote_settle(struct shard *s, const struct txn_id *id, bool is_commit)
{
    participant_settle(s->state.participant, id, is_commit);
    shard_prepared_remove(s, id);
    shard_changes_forget(s, id);
    lock_queue_wake(s);
}

static uint64_t commit_number_of(const struct shard *s, const struct txn_id *id)
{
    struct txn_record record;
    bool is_there = s->state.order.count > 0 && participant_find(s->state.participant, id, &record);
    return is_there ? record.commit_number : 0;
}

static void settle_with_pages(struct shard *s, const struct txn_id *head, bool is_commit)
{
    struct bytes pages;
    struct txn_record record;
    vote_settle(s, head, is_commit);
    if (participant_find(s->state.participant, head, &record) && record.publishes) {
        participant_set_number(s->state.participant, head, ++s->state.order.count);
    }
    for (struct txn_id id = *head; next_pages(s, head, &id, &pages);) {
        reached("shard: pages in pieces share the step of their head");
        shard_staging_end(s, &id, is_commit);
        vote_settle(s, &id, is_commit);
    }
}

struct bytes shard_commit_effects(const struct shard *s, struct bytes argument)
{
    struct txn_order order;
    struct txn_id piece;
    struct txn_record record;
    if (txn_order_read(argument, &order) != STATUS_OK || order.id.sequence == 0) {
        return (struct bytes){0};
    }
    bool is_of_piece = participant_next_piece(s->state.participant, &order.id, 0, &piece) &&
                       participant_state(s->state.participant, &order.id) != TXN_STATE_YES;
    bool is_there =
        participant_find(s->state.participant, is_of_piece ? &piece : &order.id, &record);
    return is_there ? record.effects : (struct bytes){0};
}

uint64_t shard_commit_bytes(const struct shard *s, struct bytes argument)
{
    struct txn_order order;
    return txn_order_read(argument, &order) == STATUS_OK
               ? shard_commit_effects(s, argument).size + count_page_bytes(s, &order.id)
               : 0;
}

/*
 * Gives the head's outcome to its next piece, if `is_first`, and to those behind that which only
 * lock databases or renew. So one COMMIT writes the effects of one record at most (PIECE-3).
 */
static enum status settle_pieces(struct shard *s,
                                 const struct txn_id *head,
                                 bool is_commit,
                                 bool is_first)
{
    struct txn_id id;
    struct txn_record record;
    while (participant_next_piece(s->state.participant, head, 0, &id) &&
           participant_find(s->state.participant, &id, &record) &&
           (is_first || (record.effects.size == 0 && record.lock_count <= LIMIT_DATABASES))) {
        bool writes = is_commit && record.effects.size > 0;
        enum status status = writes ? apply_effects(s, &id) : STATUS_OK;
        if (status != STATUS_OK) {
            return status;
        }
        s->turn->apply_work += (uint64_t)record.lock_count * WORK_PAGE;
        shard_staging_end(s, &id, is_commit);
        vote_settle(s, &id, is_commit);
        is_first = false;
    }
    return STATUS_OK;
}

static enum status apply_outcome(struct shard *s,
                                 const struct txn_id *id,
                                 bool is_commit,
                                 struct buf *reply)
{
    enum status status = STATUS_OK;
    enum participant_outcome outcome = participant_judge(s->state.participant, id, is_commit);
    struct txn_id piece;
    switch (outcome) {
    case PARTICIPANT_APPLIES:
        status = is_commit ? apply_effects(s, id) : STATUS_OK;
        if (status == STATUS_OK) {
            settle_with_pages(s, id, is_commit);
        }
        break;
    case PARTICIPANT_EARLY_ABORT:
        vote_settle(s, id, is_commit);
        break;
    case PARTICIPANT_REPEATED:
        reached("shard: an outcome came again");
        break;
    case PARTICIPANT_VIOLATED:
        status = vote_violated(s,
                               id,
                               is_commit ? "COMMIT where the vote was no, or none (TXN-7)"
                                         : "ABORT where it was committed (TXN-7)");
        if (status != STATUS_OK || s->is_rescued) {
            return status;
        }
        is_commit = !is_commit; /* The pieces follow what this group has of their head. */
        break;
    }
    if (status == STATUS_OK) {
        status = settle_pieces(s, id, is_commit, outcome != PARTICIPANT_APPLIES);
    }
    if (status == STATUS_OK) {
        bool has_more = participant_next_piece(s->state.participant, id, 0, &piece);
        enum txn_state state = outcome == PARTICIPANT_VIOLATED
                                   ? TXN_STATE_FINISHED
                                   : participant_state(s->state.participant, id);
        exec_answer(reply,
                    &(struct txn_answer){.state = has_more ? TXN_STATE_YES : state,
                                         .commit_number = commit_number_of(s, id)});
    }
    return status;
}

/* It commits, as recovery would. Only the first to come is answered YES (BACKUP-8). */
static void release_cut(struct shard *s, const struct txn_id *id, struct buf *reply)
{
    struct txn_record record;
    enum txn_state found = participant_check_or_abort(s->state.participant, id);
    if (participant_find(s->state.participant, id, &record) && txn_record_is_releasable(&record)) {
        vote_settle(s, id, true);
    }
    answer_state(found, reply);
}

enum status shard_order_apply(struct shard *s, const struct command_call *call)
{
    struct participant *votes = s->state.participant;
    struct txn_order order;
    const struct txn_id *id = &order.id;
    uint64_t prepared = 0;
    enum status status = txn_order_read(call->args[1], &order);
    ensure(status == STATUS_OK); /* shard_validate has validated it. */
    status = raise_watermark(s, id, order.watermark);
    if (status != STATUS_OK) {
        return status;
    }
    switch ((int)call->command->id) {
    case COMMAND_ID_TXNCHECK:
        lock_queue_wake(s); /* Its PREPARE may be waiting, and so gets its answer. */
        (void)participant_check_or_abort(votes, id);
        vote_answer_recorded(s, id, call->reply);
        return STATUS_OK;
    case COMMAND_ID_TXNCOMMIT:
        status = apply_outcome(s, id, true, call->reply);
        if (status == STATUS_OK && order.watermark > 0) {
            /* Only the coordinator sends a watermark, and it already has the replies. */
            participant_set_reply(votes, id, (struct bytes){0});
        }
        return status;
    case COMMAND_ID_TXNABORT:
        return apply_outcome(s, id, false, call->reply);
    case COMMAND_ID_TXNSEQUENCE:
        sequenced_place(s, &order);
        vote_answer_recorded(s, id, call->reply);
        return STATUS_OK;
    case COMMAND_ID_TXNEXECUTE:
        return sequenced_execute(s, &order, call);
    case COMMAND_ID_TXNRELEASE:
        release_cut(s, id, call->reply);
        return STATUS_OK;
    case COMMAND_ID_TXNCLOSE:
        /* A node that closes its own earlier starts has done this with the request's id. */
        if (id->node != s->progress.request.node) {
            client_sessions_close(s->state.client_sessions, id->node, id->start_number);
        }
        prepared = participant_close(votes, id->node, id->start_number);
        break;
    case COMMAND_ID_TXNEND:
        if (!participant_end(votes, id->node, id->start_number)) {
            status =
                vote_violated(s, id, "its coordinator was ended, and it is not over here (TXN-12)");
            prepared =
                1 + participant_close(votes, id->node, id->start_number); /* It asks again. */
        }
        break;
    default:
        ensure(call->command->id == COMMAND_ID_TXNMARK);
        prepared = cut_meets_large(s) ? 1 : 0;
    }
    exec_answer(call->reply, &(struct txn_answer){.prepared = prepared});
    return status;
}

/* The answer only says that the earlier writes to the keys are applied. */
enum status shard_reserve_apply(struct shard *s, const struct command_call *call)
{
    (void)s;
    answer_state(TXN_STATE_COMMITTED, call->reply);
    return STATUS_OK;
}

/* ---- other commands -------------------------------------------------------------------------- */

static bool key_is_free(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    (void)is_written;
    return !shard_has_lock(ctx, database, key);
}

bool shard_txn_blocks(struct shard *s, const struct shard_command *c)
{
    if (!command_has_trait(c->command, TRAIT_NEEDS_FREE_KEYS) ||
        c->command->id == COMMAND_ID_EXPIRE_DUE || cut_passes_plainly(s, c->command)) {
        return false;
    }
    if (c->command->argument == ARGUMENT_LOCKS) {
        return !shard_locks_each_name(s->state.locks, s->args.list[1], key_is_free, s);
    }
    uint32_t databases = shard_any_database(shard_databases(s, c));
    return shard_has_locks_in(s, databases) || !shard_each_key(s, c, key_is_free, s);
}
