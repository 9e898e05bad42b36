/*
 * This file takes the runahead through the log. Of a data command it needs only what decides
 * whether a later command runs at all: watermarks (DUP-3), and votes that may lock its keys. Where
 * it cannot know that, or finds damage, it stops until apply has come further (AHEAD-3).
 */
#include "base/level.h"
#include "model/format/script_message.h"
#include "shard/runahead/parts.h"
#include "shard/txn/internal.h"

/* Passing over a command, and copying a lease, cost about this much work. */
#define SKIP_WORK 100u
#define LEASE_WORK 1000u

/* ---- data commands --------------------------------------------------------------------------- */

static bool note_fence(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct runahead *a = ctx;
    (void)is_written;
    if (database == DATABASE_HOLDERS) {
        omap_put(&a->fenced, key, blob_copy(bytes_of(&a->at.index, sizeof a->at.index)));
    }
    a->work += SKIP_WORK;
    return true;
}

static void note_vote(struct runahead *a, struct bytes argument)
{
    struct txn_work work;
    if (txn_work_open(argument, &work) != STATUS_OK || (work.flags & TXN_MUST_NOT_OVERTAKE) != 0) {
        return;
    }
    (void)shard_each_work_key(a->shard, &work, note_fence, a);
    if ((shard_any_database(shard_work_databases(&work)) & 1u << DATABASE_ZNODES) != 0) {
        bool is_sole = work.hold_ms > 0 && a->cut_index <= replica_applied(a->shard->replica);
        a->cut = is_sole ? work.id : (struct txn_id){0};
        a->cut_index = a->at.index;
    }
}

/* An internal command is decoded in shard.args. */
static void pass_data(struct runahead *a, const struct shard_command *c)
{
    struct shard *s = a->shard;
    struct bytes reply;
    struct txn_order order;
    struct script_outcome o;
    a->data_index = a->at.index;
    a->work += SKIP_WORK;
    enum client_sessions_verdict verdict =
        client_sessions_judge(a->sessions, &c->head.request, c->head.watermark, &reply);
    if (c->command->handler != NULL || verdict == REQUEST_FINISHED || !shard_fits_range(s, c)) {
        return;
    }
    struct bytes argument = s->args.list[1];
    if (c->command->id == COMMAND_ID_TXNPREPARE) {
        note_vote(a, argument);
    } else if (c->command->id == COMMAND_ID_SCRIPTED) {
        for (; script_outcome_open(&argument, &o) == STATUS_OK; a->work += SKIP_WORK) {
            (void)client_sessions_judge(a->sessions, &o.request, o.watermark, &reply);
        }
    } else if ((c->command->id == COMMAND_ID_TXNRELEASE || c->command->id == COMMAND_ID_TXNABORT) &&
               txn_order_read(argument, &order) == STATUS_OK && txn_id_equal(&order.id, &a->cut)) {
        a->cut_index = 0;
    } else if (c->command->id == COMMAND_ID_TXNCLOSE &&
               txn_order_read(argument, &order) == STATUS_OK &&
               order.id.node != c->head.request.node) {
        client_sessions_close(a->sessions, order.id.node, order.id.start_number);
    }
}

/* ---- coordination commands ------------------------------------------------------------------- */

static bool is_unlocked(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    const struct runahead *a = ctx;
    struct omap_item item;
    uint64_t voted = database == DATABASE_ZNODES ? a->cut_index : 0;
    (void)is_written;
    if (database == DATABASE_HOLDERS && omap_get(&a->fenced, key, &item)) {
        memcpy(&voted, item.value->data, sizeof voted);
    }
    return voted <= replica_applied(a->shard->replica) && !shard_has_lock(a->shard, database, key);
}

bool runahead_finds_free(struct shard *s, const struct shard_command *c)
{
    return s->runahead != NULL && shard_each_key(s, c, is_unlocked, s->runahead);
}

/*
 * Apply meets no coordination command meanwhile, or it would end the runahead, so the copy may take
 * several turns. It is not made for a backlog that has no data, which would only run twice. But
 * the first command of an entry also waits for the rows of the data behind it.
 */
static bool take_lock_table(struct runahead *a)
{
    struct shard *s = a->shard;
    bool is_held =
        s->progress.task == NULL && (shard_apply_is_held(s) || shard_entry_awaits_rows(s));
    if (a->data_index <= replica_applied(s->replica) && !is_held) {
        return false;
    }
    a->copy = a->copy != NULL ? a->copy : shard_locks_create(s);
    while (lock_table_copy_next(a->copy, s->state.locks)) {
        a->work += LEASE_WORK;
        if (runahead_is_spent(a)) {
            return false;
        }
    }
    a->locks = s->state.locks;
    s->state.locks = a->copy;
    a->copy = NULL;
    shard_locks_connect(s, &s->apply.view.base);
    shard_locks_connect(s, &a->newer.base);
    return true;
}

/*
 * No leader logs a write whose keys are locked at its place (HOLD-1). But those of three requests
 * depend on the claims at that place, which the leader may not have known yet.
 */
static bool has_known_keys(const struct shard *s, const struct shard_command *c)
{
    struct lock_request r;
    return c->command->argument != ARGUMENT_LOCKS ||
           (lock_request_read(s->args.list[1], &r) == STATUS_OK && r.verb != LOCK_CLOSE &&
            r.verb != LOCK_ABANDON && !(r.verb == LOCK_ACQUIRE && (r.flags & LOCK_IS_SHARED) != 0));
}

/* Any command may end a lock delay, and the records of a load change what its pass allows. */
static bool may_run(struct runahead *a, const struct shard_command *c)
{
    struct shard *s = a->shard;
    return s->state.level >= LEVEL_LEASE_PRIORITY && s->state.load.locks_from_ms == 0 &&
           !loading_owns_tree(&s->state.load) && c->head.pass == 0 &&
           (c->command->flags & COMMAND_WRITE) != 0 &&
           shard_validate(s, c->command, s->args.list[1]) == STATUS_OK &&
           runahead_bytes(a) <= RUNAHEAD_BYTES_MAX &&
           (has_known_keys(s, c) || runahead_finds_free(s, c)) &&
           (a->locks != NULL || take_lock_table(a));
}

/* Takes over the reply, and gives it to the request that waits here, if any. */
static void answer(struct runahead *a, struct buf *reply, enum shard_verdict verdict)
{
    struct proposal *p = shard_find_later_proposal(a->shard, a->at.index);
    if (p == NULL || a->at.request.sequence == 0) {
        return;
    }
    list_each(link, &p->writes) {
        struct shard_request *r = request_of(link);
        if (is_same_request(&r->write.id, &a->at.request)) {
            reached("runahead: a write is answered");
            list_remove(link);
            buf_take(r->reply, reply);
            shard_count_load(a->shard, r, true, 1);
            r->done(r, verdict);
            return;
        }
    }
    unreachable("the entry is the one that was proposed");
}

/* Answers a command that must not run, as apply would, and then returns true. */
static bool turns_away(struct runahead *a, const struct shard_command *c)
{
    const struct request_id *id = &c->head.request;
    struct bytes remembered;
    enum client_sessions_verdict verdict =
        client_sessions_judge(a->sessions, id, c->head.watermark, &remembered);
    if (verdict == REQUEST_NEW &&
        client_sessions_find(a->shard->state.client_sessions, id, &remembered)) {
        verdict = REQUEST_EXECUTED;
    }
    if (verdict == REQUEST_NEW && shard_fits_range(a->shard, c)) {
        return false;
    }
    struct buf reply = buf_empty(BUF_UNBOUNDED);
    if (verdict != REQUEST_NEW) {
        shard_answer_copy(&reply, c->command, verdict, remembered);
    }
    answer(a, &reply, verdict != REQUEST_NEW ? SHARD_DONE : SHARD_MOVED);
    buf_deinit(&reply);
    return true;
}

/* Returns false if the command has to wait, or has paused. */
static bool run_command(struct runahead *a, const struct shard_command *c, struct bytes encoded)
{
    struct shard *s = a->shard;
    if (a->at.task == NULL) {
        a->at.request = c->head.request;
        if (!may_run(a, c)) {
            return false;
        }
        if (turns_away(a, c)) {
            return true;
        }
        runahead_start_task(a, encoded, replica_entry_memory(s->replica, a->at.index));
    }
    if (a->reading != NULL || !runahead_step_task(a)) {
        return false;
    }
    client_sessions_remember(a->sessions, &a->at.request, buf_bytes(&a->at.task->reply));
    answer(a, &a->at.task->reply, SHARD_DONE);
    runahead_cancel_task(s);
    return true;
}

/* ---- entries --------------------------------------------------------------------------------- */

/* Returns false if the runahead cannot get past the reader's next command now. */
static bool pass_command(struct runahead *a, struct entry_reader *reader)
{
    struct shard *s = a->shard;
    struct entry_reader whole = *reader;
    const uint8_t *start = reader->at;
    struct shard_command c;
    c.command = entry_skip(reader, &c.head) == STATUS_OK ? command_by_id(c.head.id) : NULL;
    if (c.command != NULL && role_of(c.command) == ROLE_BARRIER) {
        a->barrier_index = a->at.index;
        return false;
    }
    if (c.command == NULL ||
        (c.command->handler == NULL && shard_read_command(s, &s->args, &whole, &c) != STATUS_OK)) {
        return false;
    }
    if (role_of(c.command) == ROLE_COORDINATION) {
        return run_command(a, &c, bytes_of(start, (size_t)(reader->at - start)));
    }
    pass_data(a, &c);
    return true;
}

static bool pass_entry(struct runahead *a, struct bytes entry)
{
    struct entry_reader reader;
    if (shard_open_entry(&a->at, entry, &reader) != STATUS_OK) {
        return false;
    }
    a->at.seed = reader.header.seed;
    a->at.budget = (uint64_t)reader.header.budget_mib * MIB;
    a->at.lock_bytes_max = entry_lock_bytes_max(&reader.header);
    a->at.term = replica_entry_term(a->shard->replica, a->at.index);
    lane_clock_advance(&a->clock, &reader.header, a->at.commands);
    for (; a->at.commands < reader.header.count; a->at.commands++) {
        a->at.offset = (size_t)(reader.at - entry.data);
        if (runahead_is_spent(a) || !pass_command(a, &reader)) {
            return false;
        }
    }
    return true;
}

/* Apply has written the older changes to the rows, so memory follows the backlog's length. */
static void forget_applied(struct runahead *a)
{
    struct omap open = {0};
    uint64_t applied = replica_applied(a->shard->replica);
    if (a->at.task != NULL || a->older_index > applied) {
        return;
    }
    write_set_move(&a->older, &a->newer);
    a->older_index = a->at.index;
    omap_each(item, &a->fenced) {
        if (!is_unlocked(a, DATABASE_HOLDERS, item.key, false)) {
            omap_put(&open, item.key, blob_ref(item.value));
        }
    }
    omap_deinit(&a->fenced);
    a->fenced = open;
}

void runahead_advance(struct runahead *a)
{
    struct replica *replica = a->shard->replica;
    a->work = 0;
    forget_applied(a);
    while (a->at.index <= replica_ready_index(replica)) {
        struct bytes entry = replica_ready_command(replica, a->at.index);
        if (entry.size > 0 && !pass_entry(a, entry)) {
            return;
        }
        const struct proposal *p = shard_find_later_proposal(a->shard, a->at.index);
        a->proposal = p != NULL ? p->number : a->proposal;
        a->at.index++;
        a->at.commands = 0;
        a->at.offset = 0;
    }
}
