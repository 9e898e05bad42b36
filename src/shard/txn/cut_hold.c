/*
 * A leader bounds the time for which a backup's cut holds others up (BACKUP-7). It serves one cut
 * at a time, and any other votes no. The request itself waits in the lock queue, but nobody has to
 * line up behind it.
 *
 *   phase   the cut                        who waits for it   when its time is up
 *   WAITS   waits for a large transaction  nobody             it votes no
 *   DRAINS  waits for open votes           new votes          it votes no
 *   LOCKS   is proposed, or has its locks  all writes         the leader logs TXNRELEASE
 *
 * DRAINS and LOCKS share one bound. In a cluster of one group the cut is a plain command, which
 * takes no locks. When its time is up it merely goes on waiting.
 *
 * A partial cut does not wait for stranded votes, and takes its locks beside theirs.
 *
 * From LEVEL_HISTORY every cut passes tentative pieces in the same way, so it waits only for large
 * transactions that are committing (BACKUP-13). Its probes close a *gate* for further pieces, so
 * that those do not follow each other without an end (BACKUP-14).
 */
#include "base/endian.h"
#include "base/level.h"
#include "shard/txn/parts.h"

/* A cut waits so long for a large transaction, so that it also gets between two in a row. */
#define WAIT_MS 2000u
#define WAIT_TRIPS 12u

static bool is_current(const struct cut_hold *h, const struct txn_id *id)
{
    return h->phase != CUT_NONE && txn_id_equal(&h->id, id);
}

static struct lost_groups lost_groups_in(struct shard *s, const struct txn_work *work)
{
    struct body b = body_of(work);
    bool is_partial = work->command_count == 1 && work->compare_count == 0 &&
                      body_try_next(s, &b) && b.c.command->id == COMMAND_ID_PARTIALCUT;
    return lost_groups_of(is_partial ? s->body_args.list[3] : (struct bytes){0});
}

static const struct lost_groups none_lost;

static bool passes_tentative(const struct shard *s)
{
    return s->state.level >= LEVEL_HISTORY;
}

static bool passes_all(const struct shard *s, const struct lost_groups *lost, bool only_pieces)
{
    if (lost->count == 0 && !passes_tentative(s)) {
        return false;
    }
    for (struct prepared p = {0}; participant_next_prepared(s->state.participant, &p);) {
        if ((p.record.piece > 0 || !only_pieces) && !lost_groups_strand(lost, &p.record) &&
            !(passes_tentative(s) && participant_is_tentative(s->state.participant, &p))) {
            return false;
        }
    }
    return true;
}

bool cut_passes_votes(struct shard *s, const struct txn_work *work)
{
    struct lost_groups lost = lost_groups_in(s, work);
    return passes_all(s, &lost, false);
}

bool cut_passes_plainly(const struct shard *s, const struct command *command)
{
    return COMMAND_ID_IS_CUT(command->id) && passes_all(s, &none_lost, false);
}

/* No conflict of locks would stop a head whose keys are locked by its own pieces. */
bool cut_bars_head(const struct shard *s, const struct txn_work *work)
{
    return (work->flags & TXN_IS_LARGE) != 0 && work->piece == 0 && passes_tentative(s) &&
           cut_has_locks(s);
}

bool cut_meets_large(const struct shard *s)
{
    return passes_tentative(s) && participant_has_pieces(s->state.participant) &&
           !passes_all(s, &none_lost, true);
}

/* ---- the gate -------------------------------------------------------------------------------- */

/* Further probes do not prolong it, so each piece gets through within that time. */
static void close_gate(struct shard *s)
{
    if (passes_tentative(s) && !shard_timer_runs(&s->cut->gate) && s->options.group != 0) {
        shard_timer_start(s,
                          &s->cut->gate,
                          lock_queue_recheck,
                          env_patience_ms(s->env, WAIT_MS, WAIT_TRIPS));
        lock_queue_update(s);
    }
}

static bool is_probe(const struct shard *s, const struct command *command)
{
    struct txn_order order;
    return command->id == COMMAND_ID_TXNMARK &&
           txn_order_read(s->args.list[1], &order) == STATUS_OK && order.watermark == 0;
}

bool cut_hold_delays_large(const struct shard *s, const struct command *command)
{
    bool is_closed = shard_timer_runs(&s->cut->gate);
    if ((!is_closed && !cut_holds_votes(s->cut)) || !passes_tentative(s)) {
        return false;
    }
    struct txn_work work = lock_queue_prepare_of(s, command);
    if ((work.flags & TXN_IS_LARGE) == 0) {
        return false;
    }
    if (work.piece == 0) {
        return s->cut->phase == CUT_LOCKS; /* Before that, the cut may wait for it elsewhere. */
    }
    if ((work.flags & TXN_WAITS_FOR_LOCKS) != 0) {
        return s->options.group == 1; /* Later it has locks, for which writers are waiting. */
    }
    return work.body.size + work.compares.size > 0; /* Renewals must not be late (PIECE-5). */
}

/* ---- phases ---------------------------------------------------------------------------------- */

void cut_hold_end(struct shard *s)
{
    if (shard_timer_runs(&s->cut->gate)) {
        env_timer_stop(s->env, &s->cut->gate.timer);
        lock_queue_wake(s);
    }
    if (s->cut->phase != CUT_NONE) {
        s->cut->phase = CUT_NONE;
        s->cut->release = 0;
        s->cut->has_lapsed = false;
        env_timer_stop(s->env, &s->cut->timer.timer);
        lock_queue_wake(s);
    }
}

static void release(struct shard *s)
{
    struct buf order = buf_empty(BUF_UNBOUNDED);
    ensure(s->cut->phase == CUT_LOCKS && s->cut->id.sequence > 0);
    txn_order_append(&order, &(struct txn_order){.id = s->cut->id});
    struct bytes argument = buf_bytes(&order);
    s->cut->release = shard_gather_own(s, COMMAND_ID_TXNRELEASE, 0, &argument, 1);
    if (shard_runs_ahead(s)) {
        shard_hurry_gathered(s); /* The tree is locked until then. */
    }
    buf_deinit(&order);
}

static void on_time_up(struct shard *s)
{
    if (s->cut->phase == CUT_LOCKS) {
        reached("cut: its locks lapse");
        release(s);
    } else {
        reached("cut: it gives way in the lock queue");
        cut_hold_end(s);
        lock_queue_recheck(s);
    }
}

static void enter(struct shard *s, enum cut_phase phase, uint64_t duration_ms)
{
    s->cut->phase = phase;
    shard_timer_start(s, &s->cut->timer, on_time_up, duration_ms);
    lock_queue_wake(s);
    lock_queue_update(s);
}

void cut_hold_submit(struct shard *s, const struct command *command)
{
    struct txn_work work = {.hold_ms = COMMAND_ID_IS_CUT(command->id) ? TXN_CUT_HOLD_MS : 0};
    if (command->id == COMMAND_ID_TXNPREPARE) {
        work = shard_work_in(s->args.list[1]);
    } else if (is_probe(s, command) || (work.hold_ms > 0 && cut_meets_large(s))) {
        close_gate(s);
    }
    if (work.hold_ms == 0 || s->cut->phase != CUT_NONE || s->is_stopped ||
        (work.id.sequence > 0 && shard_txn_state(s, &work.id) != TXN_STATE_NONE)) {
        return;
    }
    s->cut->id = work.id;
    s->cut->hold_ms = work.hold_ms;
    s->cut->lost = lost_groups_in(s, &work);
    enter(s, CUT_WAITS, env_patience_ms(s->env, WAIT_MS, WAIT_TRIPS));
    cut_hold_update(s);
}

/* Nothing else locks the tree of znodes. */
bool cut_has_locks(const struct shard *s)
{
    return participant_has_locks(s->state.participant, DATABASE_ZNODES);
}

/* Below LEVEL_CUT_LAPSE a cut names all groups, and must keep its locks. */
static bool find_locking_cut(const struct shard *s, struct txn_id *out_id)
{
    const struct participant *p = s->state.participant;
    struct txn_record record;
    bool is_exclusive = false;
    return cut_has_locks(s) &&
           participant_find_lock(p, DATABASE_ZNODES, bytes_of_text(""), out_id, &is_exclusive) &&
           participant_find(p, out_id, &record) && txn_record_is_releasable(&record);
}

static bool is_over(const struct shard *s)
{
    if (s->cut->phase == CUT_NONE || s->cut->id.sequence == 0) {
        return false;
    }
    enum txn_state state = shard_txn_state(s, &s->cut->id);
    return state != TXN_STATE_NONE && state != TXN_STATE_YES;
}

/* Behind such a backlog its vote would fail, and would keep the tree locked until then. */
static bool would_lapse(const struct shard *s)
{
    return s->cut->id.sequence > 0 && shard_backlog_ms(s) > s->cut->hold_ms;
}

void cut_hold_update(struct shard *s)
{
    struct cut_hold *h = s->cut;
    struct txn_id id;
    if (!s->checks_locks || s->is_stopped || !replica_is_leader(s->replica)) {
        return;
    }
    if (is_over(s)) {
        cut_hold_end(s);
    }
    if (h->phase != CUT_LOCKS && find_locking_cut(s, &id)) {
        reached("cut: a leader ends locks whose age it does not know");
        cut_hold_end(s);
        h->id = id;
        h->phase = CUT_LOCKS;
        release(s);
    } else if (h->phase == CUT_WAITS && !s->lock_queue->is_inheriting && !would_lapse(s) &&
               (!participant_has_pieces(s->state.participant) || passes_all(s, &h->lost, true))) {
        enter(s, CUT_DRAINS, h->hold_ms);
    }
}

void cut_hold_flush(struct shard *s)
{
    if (s->cut->release != 0 && s->cut->release <= s->proposals.sent) {
        s->cut->release = 0;
        s->cut->has_lapsed = true;
        lock_queue_wake(s);
    }
    if (s->cut->phase == CUT_NONE) {
        cut_hold_update(s); /* A hand-over that failed may have refused TXNRELEASE. */
    } else {
        lock_queue_release(s);
    }
}

bool cut_hold_delays(const struct shard *s, const struct txn_work *cut, bool are_databases_free)
{
    bool expects_votes = lock_queue_expects_votes(s) &&
                         (!passes_tentative(s) || s->cut->last_vote > s->proposals.applied);
    bool is_drained = are_databases_free || (!expects_votes && passes_all(s, &s->cut->lost, false));
    return is_current(s->cut, &cut->id) &&
           (s->cut->phase == CUT_WAITS || (s->cut->phase == CUT_DRAINS && !is_drained));
}

/* In its first group it has no locks yet. A large transaction would lose too much work. */
bool cut_hold_turns_away(const struct shard *s, const struct txn_work *work)
{
    ensure(cut_holds_votes(s->cut));
    return (work->flags & TXN_IS_LARGE) == 0 &&
           get_u16_le(work->participants.data) != s->options.group;
}

bool cut_hold_lock(struct shard *s, const struct txn_work *cut)
{
    if (s->cut->phase != CUT_DRAINS || !is_current(s->cut, &cut->id)) {
        return false;
    }
    s->cut->phase = CUT_LOCKS;
    return true;
}

void cut_hold_check(const struct shard *s)
{
    ensure(s->cut->phase == CUT_LOCKS ||
           shard_timer_runs(&s->cut->timer) == (s->cut->phase != CUT_NONE));
}
