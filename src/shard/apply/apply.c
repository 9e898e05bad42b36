/*
 * This file applies committed entries, with the same result on every replica and every replay.
 *
 * An entry first waits for its share of a turn, and until the rows of all its keys are cached. It
 * then sets group time, and runs its commands in order. The client session table says whether a
 * command is new; a repeated one only gets its earlier reply (DUP-2).
 *
 *     turn ─► rows ─► time ─► next command ─► runs ──────────────┬─► remembered, answered ─┐
 *                                  ▲            └─ must pause ─► task, in steps            │
 *                                  └───────────────────────────────────────────────────────┘
 *
 * To wait, shard_apply returns NOT_CACHED, and the replica later offers the same entry again. Then
 * `progress` says where to go on. It is saved with the state, so a restart does the same (STEP-2).
 */
#include "base/assert.h"
#include "base/level.h"
#include "command/growth.h"
#include "model/keyspace/budget.h"
#include "shard/apply/parts.h"
#include "shard/standby/standby.h"
#include "shard/task.h"
#include "shard/txn/internal.h"

#define SCRATCH_BYTES_KEPT 4096u

void shard_apply_init(struct shard *s)
{
    shard_view_init(s, &s->apply.view, s->state.databases);
    s->apply.view.operations = &s->state.operations;
    s->apply.view.page_changes = shard_page_changes;
    if (s->options.indexes != NULL) {
        s->apply.view.indexer = indexes_indexer(s->options.indexes);
    }
    write_set_init(&s->apply.write_set, &s->apply.view.base);
}

void shard_apply_deinit(struct shard *s)
{
    write_set_deinit(&s->apply.write_set);
    view_local_deinit(&s->apply.view);
}

void shard_apply_restart(struct shard *s, bool is_inside, uint32_t commands)
{
    shard_apply_cancel(s);
    runahead_discard(s);
    s->progress = (struct progress){.is_inside = is_inside, .commands = commands};
}

/* ---- one command ----------------------------------------------------------------------------- */

/* Finds the local request that waits for this command. Returns NULL if there is none. */
static struct shard_request *find_waiting(struct proposal *p, const struct progress *at)
{
    const struct request_id *id = &at->request;
    if (p == NULL || list_is_empty(&p->writes) || id->sequence == 0 || at->is_repeat) {
        return NULL;
    }
    struct shard_request *r = container_of(p->writes.next, struct shard_request, link);
    ensure(is_same_request(&r->write.id, id)); /* The entry must be the one we proposed. */
    return r;
}

enum status shard_apply_stopped(const struct shard *s)
{
    const struct view_local *v = &s->apply.view;
    if (!v->is_outdated && s->env->is_halted) {
        return STATUS_CORRUPT; /* The store has already reported the cause. */
    }
    /* Without pages, shard_prefetch_entry has cached all rows. */
    ensure(v->damage != STATUS_OK || s->state.level >= LEVEL_PAGES);
    return v->damage != STATUS_OK ? v->damage : STATUS_NOT_CACHED;
}

/* The commands of an entry share its seed, and each takes a range of its own from there. */
uint64_t shard_place_command(const struct shard *s, const struct progress *at, struct execution *e)
{
    uint64_t own = (uint64_t)at->commands << 32;
    e->extent_next.origin = (uint64_t)s->options.group << EXTENT_ORIGIN_GROUP_SHIFT | at->index;
    e->extent_next.serial = own;
    return at->seed + own;
}

static enum status run(struct shard *s, const struct shard_command *c, struct buf *reply)
{
    struct view_local *v = &s->apply.view;
    if (s->state.is_new) {
        shard_note_use(s, c->command);
    }
    if ((shard_has_loaded(s) || s->state.load.locks_from_ms != 0) &&
        shard_shuts_out_logged(s, c, reply)) {
        return STATUS_OK;
    }
    shard_view_begin(s, v, c->head.database);
    v->is_quiet = (c->command->flags & COMMAND_QUIET) != 0 && s->state.level >= LEVEL_QUIET_STREAMS;
    s->apply.write_set.says_created = s->state.level >= LEVEL_LOCKS;
    s->apply.write_set.history = s->state.maxmemory.history;
    shard_changes_begin(s, c->command);
    struct command_call call = shard_call(s, c, &v->base, reply);
    call.seed = shard_place_command(s, &s->progress, &v->execution);
    if (shard_handlers[c->command->id].run != NULL) {
        return shard_run_internal(s, &call);
    }
    size_t before = reply->size;
    budget_begin_alone(&v->execution, s->progress.budget, before);
    enum command_result result = command_run_named(&call);
    if (budget_end(&v->execution) && result == COMMAND_NOT_CACHED) {
        reply->size = before;
        command_refuse_budget(reply, s->progress.budget);
        return STATUS_OK;
    }
    return result == COMMAND_NOT_CACHED ? shard_apply_stopped(s) : STATUS_OK;
}

/* Returns true if the command meets a locked key (TXN-3). No correct leader proposes that. */
static bool is_blocked(struct shard *s, const struct shard_command *c)
{
    if (participant_prepared_count(s->state.participant) == 0 || !shard_txn_blocks(s, c)) {
        return false;
    }
    reached("shard: an entry meets a locked key");
    ensure(!s->progress.is_repeat); /* The runahead has said that it runs (AHEAD-3). */
    return true;
}

void shard_answer_copy(struct buf *reply,
                       const struct command *command,
                       enum client_sessions_verdict verdict,
                       struct bytes remembered)
{
    if (verdict == REQUEST_FINISHED) {
        reached("shard: a request below its watermark");
        shard_write_lost(reply, command, "came too late to say whether it was executed before");
        return;
    }
    reached("shard: a retry found its reply");
    if (remembered.size > 0) {
        buf_append_bytes(reply, remembered);
    } else {
        shard_write_lost(reply, command, "was executed; its reply was too large to keep");
    }
}

/*
 * Runs the command unless it has run before (DUP-2, DUP-3), and writes its reply. A command blocked
 * by a lock has no effect and leaves no record (DUP-5).
 */
static enum status execute(struct shard *s, const struct shard_command *c, struct buf *reply)
{
    struct bytes remembered;
    size_t before = reply->size;
    enum status status = STATUS_OK;
    switch (client_sessions_judge(s->state.client_sessions,
                                  &c->head.request,
                                  c->head.watermark,
                                  &remembered)) {
    case REQUEST_NEW:
        if (!shard_fits_range(s, c)) {
            reached("split: an entry has a moved command");
            s->progress.is_moved = true;
            break;
        }
        s->progress.is_blocked = is_blocked(s, c);
        if (s->progress.is_blocked) {
            break;
        }
        status = run(s, c, reply);
        if (status == STATUS_OK) {
            /* A chore has no reply, so the buffer may have no memory. */
            const uint8_t *start = before > 0 ? reply->data + before : reply->data;
            client_sessions_remember(s->state.client_sessions,
                                     &c->head.request,
                                     bytes_of(start, reply->size - before));
        }
        break;
    case REQUEST_EXECUTED:
        shard_answer_copy(reply, c->command, REQUEST_EXECUTED, remembered);
        break;
    case REQUEST_FINISHED:
        shard_answer_copy(reply, c->command, REQUEST_FINISHED, remembered);
        break;
    }
    return status;
}

static enum status check_logged(struct shard *s, const struct shard_command *c)
{
    bool has_place = shard_has_place(c);
    if ((c->command->flags & COMMAND_WRITE) == 0 &&
        (!has_place || !shard_can_have_place(c->command) || s->state.level < LEVEL_READS)) {
        return STATUS_CORRUPT; /* The only reads in a log are placed reads. */
    }
    if ((c->command->flags & COMMAND_SCRIPT) != 0 || c->command->id == COMMAND_ID_SCRIPTRUN) {
        return STATUS_CORRUPT; /* No replica runs Lua (SCRIPT-1). */
    }
    return c->command->handler == NULL ? shard_validate(s, c->command, s->args.list[1]) : STATUS_OK;
}

/* Ends a command. Its reply starts at `before` in that of r, if a request waits here. */
static enum status conclude(struct shard *s,
                            struct shard_request *r,
                            size_t before,
                            enum status status)
{
    const struct progress *at = &s->progress;
    if (status != STATUS_OK) {
        ensure(status != STATUS_NOT_CACHED);
        if (!s->env->is_halted) {
            shard_halt_damaged(s, status);
        }
        return status; /* The node has halted and answers no more requests. */
    }
    if (r != NULL && at->has_place) {
        shard_bound_placed(s, r->reply, before);
    }
    if (r != NULL) {
        list_remove(&r->link);
        shard_count_lookups(s);
        shard_count_load(s, r, !at->has_place, at->load);
        enum shard_verdict verdict = at->is_blocked ? SHARD_REFUSED : SHARD_DONE;
        r->done(r, at->is_moved ? SHARD_MOVED : verdict);
    }
    buf_clear(&s->scratch_reply, SCRATCH_BYTES_KEPT);
    s->progress.commands++;
    return STATUS_OK;
}

/* ---- a command in steps ---------------------------------------------------------------------- */

static void run_task(struct task *t, const struct shard_command *c)
{
    struct shard *s = t->shard;
    shard_view_begin(s, &s->apply.view, c->head.database);
    s->progress.status = task_keep_keys(t, c) ? execute(s, c, &t->reply) : shard_apply_stopped(s);
}

static void wake_task(struct task *t)
{
    replica_resume(t->shard->replica);
}

static void start_task(struct shard *s, struct bytes command)
{
    struct task_options options = {
        .command = command,
        .memory = s->apply.view.memory,
        .view = &s->apply.view,
        .priority = STORE_PRIORITY_APPLY,
        .run = run_task,
        .wake = wake_task,
    };
    reached("shard: a write goes on in steps");
    s->stats->commands_paused++;
    s->progress.task = task_create(s, &options);
    /* The list has room for this command. A new one for a million arguments would take long. */
    s->progress.task->args = s->args;
    s->args = (struct shard_args){0};
}

void shard_apply_cancel(struct shard *s)
{
    if (s->progress.task != NULL) {
        task_destroy(s->progress.task);
        s->progress.task = NULL;
    }
}

/* Returns NOT_CACHED if the task has paused again. */
static enum status step_task(struct shard *s, struct proposal *p)
{
    struct task *t = s->progress.task;
    bool has_ended = task_resume(t, shard_work(s, WORK_STEP));
    s->turn->apply_work += s->apply.view.execution.work;
    if (!has_ended) {
        if (t->is_fetching) {
            shard_ahead_begin_rehearsals(s);
        }
        return STATUS_NOT_CACHED;
    }
    struct shard_request *r = find_waiting(p, &s->progress);
    size_t before = r != NULL ? r->reply->size : 0;
    if (r != NULL) {
        buf_take(r->reply, &t->reply);
    }
    s->lookups = t->lookups;
    shard_apply_cancel(s);
    return conclude(s, r, before, s->progress.status);
}

/* ---- the next command ------------------------------------------------------------------------ */

static bool is_cached(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    enum status damage = STATUS_OK;
    (void)is_written;
    return !shard_lacks_row(ctx, database, key, &damage); /* The command itself reports damage. */
}

/* A transaction counts as the commands in its body, and the rest of its protocol as none. */
static uint32_t load_of(const struct shard *s, const struct command *command)
{
    if (command->handler != NULL || command->argument == ARGUMENT_LOCKS ||
        command->argument == ARGUMENT_ZNODES) {
        return 1;
    }
    if (command->argument != ARGUMENT_WORK) {
        return 0;
    }
    struct txn_work work = shard_work_in(s->args.list[1]);
    return (work.flags & TXN_IS_EFFECTS) != 0 ? 1 : work.command_count;
}

/* Completes the reader's next command, or leaves a task for it. */
static enum status apply_command(struct shard *s,
                                 struct entry_reader *reader,
                                 struct proposal *p,
                                 bool is_prefetched)
{
    struct execution *e = &s->apply.view.execution;
    struct shard_command c;
    const uint8_t *start = reader->at;
    enum status status = shard_read_command(s, &s->args, reader, &c);
    if (status == STATUS_OK) {
        status = check_logged(s, &c);
    }
    if (status != STATUS_OK) {
        return status;
    }
    s->progress.request = c.head.request;
    if (s->runahead != NULL) {
        runahead_meet(s);
        s->progress.is_repeat = s->runahead != NULL && role_of(c.command) == ROLE_COORDINATION;
    }
    struct shard_request *r = find_waiting(p, &s->progress);
    struct buf *reply = r != NULL ? r->reply : &s->scratch_reply;
    size_t before = reply->size;
    s->progress.pass = c.head.pass;
    s->progress.load = r != NULL ? load_of(s, c.command) : 0;
    s->progress.has_place = shard_has_place(&c);
    s->progress.is_blocked = false;
    s->progress.is_moved = false;
    s->lookups = (struct command_lookups){0};
    execution_set_level(e, s->state.level);
    e->work = 0;
    e->work_max = shard_may_pause(s) ? shard_work(s, WORK_STEP) : UINT64_MAX;
    /* An earlier outcome in this entry may have changed which piece is next. */
    struct txn_order order;
    struct txn_id piece;
    if ((c.command->id == COMMAND_ID_TXNCOMMIT || c.command->id == COMMAND_ID_TXNABORT) &&
        txn_order_read(s->args.list[1], &order) == STATUS_OK &&
        participant_next_piece(s->state.participant, &order.id, 0, &piece)) {
        is_prefetched = false;
    }
    status = is_prefetched || shard_each_key(s, &c, is_cached, s) ? execute(s, &c, reply)
                                                                  : STATUS_NOT_CACHED;
    s->turn->apply_work += e->work;
    if (status != STATUS_NOT_CACHED) {
        return conclude(s, r, before, status);
    }
    reply->size = before;
    start_task(s, bytes_of(start, (size_t)(reader->at - start)));
    return STATUS_OK;
}

/* ---- one entry ------------------------------------------------------------------------------- */

void shard_advance_time(struct shard *s, uint64_t stamp_ms)
{
    if (stamp_ms > s->state.time_ms) {
        s->state.time_ms = stamp_ms;
    } else if (stamp_ms < s->state.time_ms) {
        reached("shard: stamp behind group time");
    }
}

enum status shard_open_entry(const struct progress *at,
                             struct bytes entry,
                             struct entry_reader *out_reader)
{
    enum status status = entry_read(entry, out_reader);
    if (status == STATUS_OK && at->offset > 0) {
        out_reader->at = entry.data + at->offset;
        return STATUS_OK;
    }
    for (uint32_t i = 0; i < at->commands && status == STATUS_OK; i++) {
        struct entry_command c;
        status = entry_skip(out_reader, &c);
    }
    return status;
}

/* Charges the turn with the time since *inout_us, which then is now. */
static void charge_time(struct shard *s, uint64_t *inout_us)
{
    uint64_t now_us = env_now_us(s->env);
    s->turn->apply_us += now_us - *inout_us;
    *inout_us = now_us;
}

/* Returns NOT_CACHED if the entry is left unfinished, and replica_resume will be called. */
static enum status apply_commands(struct shard *s,
                                  struct entry_reader *reader,
                                  struct proposal *p,
                                  struct store_trail *trail,
                                  uint64_t *inout_us)
{
    bool is_prefetched = s->progress.offset == 0;
    enum status status = STATUS_OK;
    while (s->progress.commands < reader->header.count && status == STATUS_OK) {
        status = shard_may_pause(s) ? shard_await_turn(s) : STATUS_OK;
        if (status == STATUS_OK) {
            s->apply.steps++;
            store_trail_warm(s->store, trail, s->progress.commands, reader->header.count);
            status = s->progress.task != NULL ? step_task(s, p)
                                              : apply_command(s, reader, p, is_prefetched);
            charge_time(s, inout_us);
        }
    }
    return status == STATUS_OK && !entry_is_read(reader) ? STATUS_CORRUPT : status;
}

static void finish_entry(struct shard *s, struct proposal *p)
{
    ensure(s->progress.task == NULL && s->apply.write_set.rows.count == 0);
    if (standby_is_applying(s)) {
        standby_end_entry(s);
    }
    shard_history_settle(s);
    s->progress = (struct progress){0};
    shard_walk_end(s);
    if (p != NULL) {
        shard_finish_proposal(s, p);
    }
    shard_watch_expiry(s);
    shard_watch_chores(s);
    sweeper_watch(s);
    s->stats->entries_applied++;
}

enum status shard_apply(void *owner, uint64_t index, struct bytes entry)
{
    struct shard *s = owner;
    uint64_t started_us = env_now_us(s->env);
    uint64_t charged_us = started_us;
    struct entry_reader reader;
    struct store_trail trail;
    store_trail_init(&trail);
    if (s->saved.is_superseded) {
        reached("split: replay spares a home");
        return STATUS_OK;
    }
    if (s->progress.task != NULL && s->progress.task->is_asleep) {
        return STATUS_NOT_CACHED;
    }
    /* An entry whose rows have just been fetched must begin now, or they may be evicted again. */
    enum status status =
        s->apply.admitted_index == index ? shard_await_room(s) : shard_await_start(s, entry.size);
    if (status == STATUS_OK && s->progress.offset == 0) {
        s->apply.admitted_index = index;
        status = shard_prefetch_entry(s, index, entry, &trail);
        charge_time(s, &charged_us);
    }
    if (status == STATUS_OK) {
        if (s->progress.commands > 0 && s->progress.offset == 0) {
            reached("shard: a restored state contains part of an entry");
        }
        status = shard_open_entry(&s->progress, entry, &reader);
    }
    if (status != STATUS_OK) {
        return status;
    }
    s->progress.seed = reader.header.seed;
    s->progress.term = replica_entry_term(s->replica, index);
    s->progress.index = index;
    s->progress.stamp_ms = reader.header.stamp_ms;
    s->progress.budget = (uint64_t)reader.header.budget_mib * MIB;
    s->progress.lock_bytes_max = entry_lock_bytes_max(&reader.header);
    shard_take_stamp(s, &reader.header);
    shard_count_from_stamp(s);
    struct proposal *p = shard_find_proposal(s, index);
    view_local_begin_entry(&s->apply.view);
    s->apply.view.memory = replica_entry_memory(s->replica, index);
    status = apply_commands(s, &reader, p, &trail, &charged_us);
    s->apply.view.memory = NULL;
    shard_save_deletions(s);
    if (status == STATUS_OK) {
        finish_entry(s, p);
    } else if (status == STATUS_NOT_CACHED) {
        s->progress.is_inside = true;
        s->progress.offset = (size_t)(reader.at - entry.data);
    }
    lock_queue_update(s);
    charge_time(s, &charged_us);
    stat_stage_add(&s->stats->stage_apply, charged_us - started_us);
    return status;
}

bool shard_is_inside_entry(const struct shard *s)
{
    return s->progress.is_inside;
}

uint64_t shard_apply_steps(const struct shard *s)
{
    return s->apply.steps;
}

void shard_apply_check(const struct shard *s)
{
    const struct progress *at = &s->progress;
    ensure(at->is_inside || (at->commands == 0 && at->offset == 0 && at->task == NULL));
    ensure(at->task != NULL || s->apply.write_set.rows.count == 0);
}
