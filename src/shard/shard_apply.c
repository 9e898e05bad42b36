/* This file applies committed entries, with the same result on every replica and every replay. */
#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "protocol/resp_writer.h"
#include "shard/shard_txn.h"

#define SCRATCH_BYTES_KEPT 4096u
/* While the store is under pressure, apply polls it at this interval. */
#define RESUME_MS 1u

/* ---- decoding -------------------------------------------------------------------------------- */

/* Repeats the gateway's checks, because the command now comes from a disk or a peer. */
static enum status check_command(const struct command *command,
                                 const struct entry_command *c,
                                 const struct bytes *args)
{
    size_t arg_count = (size_t)c->arg_count + 1;
    bool is_good = c->database < LIMIT_DATABASES && (c->resp == 2 || c->resp == 3) &&
                   command_arity_fits(command, arg_count) &&
                   command_judge_keys(command, args, arg_count) == COMMAND_KEYS_FIT;
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

enum status shard_read_args(struct shard_args *args,
                            struct entry_reader *reader,
                            const struct command *command,
                            const struct entry_command *c)
{
    size_t needed = (size_t)c->arg_count + 1;
    if (needed > args->capacity) {
        args->list = mem_realloc(args->list, needed * sizeof args->list[0]);
        args->capacity = needed;
    }
    args->list[0] = bytes_of_text(command->name);
    for (size_t i = 1; i < needed; i++) {
        enum status status = entry_next_arg(reader, &args->list[i]);
        if (status != STATUS_OK) {
            return status;
        }
    }
    return check_command(command, c, args->list);
}

enum status shard_read_command(struct shard *s,
                               struct entry_reader *reader,
                               struct entry_command *out_decoded,
                               const struct command **out_command)
{
    enum status status = entry_next(reader, out_decoded);
    if (status != STATUS_OK) {
        return status;
    }
    const struct command *command = shard_command(s, out_decoded);
    if (command == NULL) {
        return STATUS_UNSUPPORTED;
    }
    *out_command = command;
    return shard_read_args(&s->args, reader, command, out_decoded);
}

/* ---- one command ----------------------------------------------------------------------------- */

static bool is_same_request(const struct request_id *a, const struct request_id *b)
{
    return a->node == b->node && a->start_number == b->start_number && a->sequence == b->sequence;
}

/* Takes the local request that waits for this command. Returns NULL if there is none. */
static struct shard_request *take_waiting(struct proposal *p, const struct request_id *id)
{
    if (p == NULL || list_is_empty(&p->writes) || id->sequence == 0) {
        return NULL;
    }
    struct shard_request *r = container_of(p->writes.next, struct shard_request, link);
    ensure(is_same_request(&r->id, id)); /* The entry must be the one we proposed. */
    list_remove(&r->link);
    return r;
}

static enum status run(struct shard *s,
                       const struct command *command,
                       const struct entry_command *c,
                       uint64_t seed,
                       struct buf *reply)
{
    if (command->id == COMMAND_ID_LEVEL) {
        shard_level_apply(s, reply);
        return STATUS_OK;
    }
    if (command->handler == NULL) {
        return shard_txn_apply(s, command, seed, reply);
    }
    struct view_local *v = &s->apply_view;
    struct keyspace space = shard_keyspace(s, c->database);
    view_local_begin(v, &space, s->time_ms, 0);
    struct command_call call = {
        .command = command,
        .args = s->args.list,
        .arg_count = (size_t)c->arg_count + 1,
        .resp = c->resp,
        .database = c->database,
        .reply = reply,
        .view = &v->base,
        .now_ms = s->time_ms,
        .seed = seed,
        .level = s->level,
        .lookups = &s->lookups,
    };
    enum command_result result = command->handler(&call);
    if (result == COMMAND_NOT_CACHED) {
        if (s->env->is_halted) {
            return STATUS_CORRUPT; /* The store has already reported the cause. */
        }
        ensure(v->damage != STATUS_OK); /* shard_prefetch_entry has cached all rows. */
        return v->damage;
    }
    ensure(result == COMMAND_DONE || result == COMMAND_ERROR);
    return STATUS_OK;
}

/* Returns true if the command meets a locked key (TXN-3). No correct leader proposes that. */
static bool is_blocked(struct shard *s,
                       const struct command *command,
                       const struct entry_command *c)
{
    if (participant_prepared_count(s->participant) == 0 || !shard_txn_blocks(s, command, c)) {
        return false;
    }
    reached("shard: an entry meets a locked key");
    return true;
}

/*
 * Runs the command unless it has run before (DUP-2, DUP-3), and writes its reply. A command blocked
 * by a lock has no effect and leaves no record (DUP-5).
 */
static enum status execute(struct shard *s,
                           const struct command *command,
                           const struct entry_command *c,
                           uint64_t seed,
                           struct buf *reply,
                           bool *out_is_blocked)
{
    struct bytes remembered;
    size_t before = reply->size;
    enum status status = STATUS_OK;
    switch (client_sessions_judge(s->client_sessions, &c->request, c->watermark, &remembered)) {
    case REQUEST_NEW:
        *out_is_blocked = is_blocked(s, command, c);
        if (*out_is_blocked) {
            break;
        }
        status = run(s, command, c, seed, reply);
        if (status == STATUS_OK) {
            client_sessions_remember(s->client_sessions,
                                     &c->request,
                                     bytes_of(reply->data + before, reply->size - before));
        }
        break;
    case REQUEST_EXECUTED:
        reached("shard: a retry found its reply");
        if (remembered.size > 0) {
            buf_append_bytes(reply, remembered);
        } else {
            shard_write_lost(reply, command, "was executed; its reply was too large to keep");
        }
        break;
    case REQUEST_FINISHED:
        reached("shard: a request below its watermark");
        shard_write_lost(reply, command, "came too late to say whether it was executed before");
        break;
    }
    return status;
}

static enum status apply_command(struct shard *s, struct entry_reader *reader, struct proposal *p)
{
    struct entry_command c;
    const struct command *command = NULL;
    enum status status = shard_read_command(s, reader, &c, &command);
    if (status != STATUS_OK) {
        return status;
    }
    bool has_place = shard_has_place(command, &c);
    if ((command->flags & COMMAND_WRITE) == 0 &&
        (!has_place || !shard_can_have_place(command) || s->level < LEVEL_READS)) {
        return STATUS_CORRUPT; /* The only reads in a log are placed reads. */
    }
    if (command->handler == NULL) {
        status = shard_txn_check(s, command, s->args.list[1]);
        if (status != STATUS_OK) {
            return status;
        }
    }
    struct shard_request *r = take_waiting(p, &c.request);
    struct buf *reply = r != NULL ? r->reply : &s->scratch_reply;
    size_t before = reply->size;
    bool is_refused = false;
    s->lookups = (struct command_lookups){0};
    status = execute(s, command, &c, reader->header.seed, reply, &is_refused);
    if (status != STATUS_OK) {
        if (!s->env->is_halted) {
            shard_halt_damaged(s, status);
        }
        return status; /* The node has halted and answers no more requests. */
    }
    if (r != NULL && has_place) {
        shard_bound_placed(s, reply, before);
    }
    if (r != NULL) {
        shard_count_lookups(s);
        r->done(r, is_refused ? SHARD_REFUSED : SHARD_DONE);
    }
    buf_clear(&s->scratch_reply, SCRATCH_BYTES_KEPT);
    return STATUS_OK;
}

/* ---- one entry ------------------------------------------------------------------------------- */

void shard_advance_time(struct shard *s, uint64_t stamp_ms)
{
    if (stamp_ms > s->time_ms) {
        s->time_ms = stamp_ms;
    } else if (stamp_ms < s->time_ms) {
        reached("shard: stamp behind group time");
    }
}

/* Takes our proposal for this index. Returns NULL if the entry is from another leadership. */
static struct proposal *take_proposal(struct shard *s, uint64_t index)
{
    if (list_is_empty(&s->proposed)) {
        return NULL;
    }
    struct proposal *p = container_of(s->proposed.next, struct proposal, link);
    ensure(p->index >= index);
    if (p->index > index) {
        return NULL;
    }
    list_remove(&p->link);
    return p;
}

static void finish_proposal(struct shard *s, struct proposal *p)
{
    ensure(list_is_empty(&p->writes));
    stat_stage_add(&s->stats->stage_commit, env_now_us(s->env) - p->since_us);
    s->proposal_applied = p->number;
    lock_queue_settle(s, p);
    mem_free(p);
}

static void on_resume(struct env_timer *timer)
{
    struct shard *s = container_of(timer, struct shard, resume_timer);
    if (store_is_pressed(s->store)) {
        env_timer_start(s->env, timer, RESUME_MS);
    } else {
        replica_resume(s->replica);
    }
}

/*
 * Returns NOT_CACHED if the store must write back first or other events need a turn. A timer then
 * calls replica_resume.
 */
static enum status wait_for_room(struct shard *s)
{
    if (!store_is_pressed(s->store)) {
        return STATUS_OK;
    }
    reached("shard: apply waits for room in the store");
    if (!s->is_stopped) {
        s->resume_timer.cb = on_resume;
        env_timer_start(s->env, &s->resume_timer, RESUME_MS);
    }
    return STATUS_NOT_CACHED;
}

enum status shard_apply(void *owner, uint64_t index, struct bytes entry)
{
    struct shard *s = owner;
    uint64_t started_us = env_now_us(s->env);
    struct entry_reader reader;
    enum status status = wait_for_room(s);
    if (status == STATUS_OK) {
        status = shard_prefetch_entry(s, index, entry);
    }
    if (status == STATUS_OK) {
        status = entry_read(entry, &reader);
    }
    if (status != STATUS_OK) {
        return status;
    }
    s->stamp_ms = reader.header.stamp_ms;
    shard_advance_time(s, s->stamp_ms);
    struct proposal *p = take_proposal(s, index);
    view_local_begin_entry(&s->apply_view);
    s->apply_view.memory = replica_entry_memory(s->replica, index);
    for (uint32_t i = 0; i < reader.header.count && status == STATUS_OK; i++) {
        status = apply_command(s, &reader, p);
    }
    if (status == STATUS_OK && !entry_is_read(&reader)) {
        status = STATUS_CORRUPT;
    }
    s->apply_view.memory = NULL;
    shard_walk_end(s);
    shard_save_deletions(s);
    if (p != NULL && status == STATUS_OK) {
        finish_proposal(s, p);
    } else if (p != NULL) {
        list_append(&s->proposed, &p->link); /* The node halts, and shard_destroy frees p. */
    }
    lock_queue_update(s);
    shard_watch_expiry(s);
    s->stats->entries_applied++;
    stat_stage_add(&s->stats->stage_apply, env_now_us(s->env) - started_us);
    return status;
}
