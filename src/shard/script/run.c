/*
 * This file runs a transaction with scripts at the leader, on a write set over the applied state.
 * It notes the version of each key that is used and each command that writes, which together are
 * the outcome that replicas apply (SCRIPT-1, SCRIPT-2). The runs of a batch share one write set,
 * and so see each other's writes, but all compare the versions from before the batch:
 *
 *     run   does            outcome                        applied: a at 5, b at 8
 *     1     INCR a          if a is at 5, INCR a
 *     2     GET a           if a is at 5, nothing          It has seen run 1, so it is logged too.
 *     3     GET b           none                           It is answered after a read round.
 *
 * The write set cannot undo a run. One that is given up *spoils* the keys that it has written, and
 * later runs that want those wait for the next batch.
 */
#include "shard/script/run.h"

#include "base/env/shares.h"
#include "base/level.h"
#include "base/prng.h"
#include "base/protocol/resp_writer.h"
#include "command/growth.h"
#include "model/data/slot.h"
#include "model/keyspace/budget.h"
#include "shard/standby/standby.h"

#define SCRATCH_BYTES_KEPT (64u * KIB)
/* After this many runs with guesses, a job runs alone and waits for its rows. */
#define GUESSED_RUNS_MAX 3u
/* A script that finds more keys goes to its gateway, because an outcome takes effect in one step.
 */
#define FOUND_KEYS_MAX 8192u

/* A batch keeps this for each key that one of its runs has used. */
struct script_key_use {
    uint64_t version; /* in the applied state; 0 if absent */
    uint64_t user;    /* the last run that has used the key */
    uint64_t writer;  /* the last run that has written it, or 0 */
    bool is_unsure;   /* What was read is not known to be of the moment when the batch began. */
    bool is_guessed;  /* Its row is not cached, and is taken to be absent. */
    bool is_listed;   /* It is in the batch's `written`. */
    bool is_spoiled;  /* The write set has changes of a run that was given up. */
};

/* ---- the batch ------------------------------------------------------------------------------- */

void script_batch_init(struct script_batch *b, struct shard *s)
{
    *b = (struct script_batch){.shard = s};
    shard_view_init(s, &b->view, s->state.databases);
    b->view.has_lock = NULL; /* A run checks the lock of a key when it first uses it. */
    /* No node has the number 0, so no stored extent has such an id. */
    b->view.execution.extent_next.origin = EXTENT_ORIGIN_GATEWAY;
    write_set_init(&b->write_set, &b->view.base);
    b->write_set.says_due = true;
    buf_init(&b->outcomes, BUF_UNBOUNDED);
    buf_init(&b->name, 1 + LIMIT_KEY_BYTES);
    buf_init(&b->compares, BUF_UNBOUNDED);
    buf_init(&b->commands, BUF_UNBOUNDED);
    buf_init(&b->replies, BUF_UNBOUNDED);
    buf_init(&b->written, BUF_UNBOUNDED);
    buf_init(&b->untraced, BUF_UNBOUNDED);
    buf_init(&b->remembered, BUF_UNBOUNDED);
}

void script_batch_deinit(struct script_batch *b)
{
    write_set_deinit(&b->write_set);
    view_local_deinit(&b->view);
    omap_deinit(&b->keys);
    buf_deinit(&b->outcomes);
    buf_deinit(&b->name);
    buf_deinit(&b->compares);
    buf_deinit(&b->commands);
    buf_deinit(&b->replies);
    buf_deinit(&b->written);
    buf_deinit(&b->untraced);
    buf_deinit(&b->remembered);
}

static void begin_view(struct script_batch *b)
{
    struct keyspace space = shard_keyspace(b->shard, 0);
    view_local_begin(&b->view, &space, shard_expired_ms(b->shard, b->now_ms), 0);
}

void script_batch_begin(struct script_batch *b)
{
    const struct shard *s = b->shard;
    b->now_ms = shard_now_ms(s);
    b->operations = s->state.operations;
    b->work = 0;
    b->has_unlogged = false;
    b->view.execution.extent_next.serial = 0;
    b->write_set.says_created = s->state.level >= LEVEL_LOCKS;
    b->write_set.history = s->state.maxmemory.history;
    b->write_set.now_ms = shard_expired_ms(s, b->now_ms);
    b->view.deletions = s->state.deletions;
    /* Sizes decide what MAXLEN ~ trims, and the entry must repeat what the script has seen. */
    execution_set_level(&b->view.execution, s->state.level);
}

void script_batch_clear(struct script_batch *b)
{
    write_set_clear(&b->write_set);
    omap_deinit(&b->keys);
    buf_clear(&b->outcomes, SCRATCH_BYTES_KEPT);
    buf_clear(&b->written, SCRATCH_BYTES_KEPT);
    begin_view(b); /* This releases the large rows that the view has pinned. */
}

/* ---- keys ------------------------------------------------------------------------------------ */

void script_job_add_key(struct script_job *job, uint8_t database, struct bytes key)
{
    txn_key_append(&job->keys, &(struct txn_key){.database = database, .key = key});
    job->key_count++;
}

void script_batch_note_writes(const struct script_batch *b, uint64_t proposal)
{
    struct bytes keys = buf_bytes(&b->written);
    script_keys_follow_writes(b->shard);
    for (struct txn_key k; txn_key_take(&keys, &k) == STATUS_OK;) {
        script_keys_note_key(b->shard, k.database, k.key, proposal);
    }
}

static bool stop(struct run *r, enum stop why)
{
    r->stop = why;
    return false;
}

static struct script_key_use *find_use(struct script_batch *b, uint8_t database, struct bytes key)
{
    struct omap_item item;
    bool is_there = omap_get(&b->keys, key_name(&b->name, database, key), &item);
    return is_there ? (struct script_key_use *)(void *)item.value->data : NULL;
}

static struct script_key_use *add_use(struct script_batch *b,
                                      uint8_t database,
                                      struct bytes key,
                                      struct script_key_use use)
{
    struct blob *blob = blob_copy(bytes_of(&use, sizeof use));
    omap_put_later(&b->keys, key_name(&b->name, database, key), blob);
    return (struct script_key_use *)(void *)blob->data;
}

/* Reads a key whose row is cached or kept. Returns NULL if it is not. */
static struct script_key_use *load(struct script_batch *b,
                                   uint8_t database,
                                   struct bytes key,
                                   bool is_unsure)
{
    struct object object;
    view_select(&b->view.base, database);
    enum status status = view_get(&b->view.base, key, &object);
    bool has_expired =
        status == STATUS_OK && expiry_has_come(object_due_ms(&object), b->view.now_ms);
    if (has_expired) { /* Even an outcome that only reads the hash hides its due fields. */
        txn_key_append(&b->written, &(struct txn_key){database, .key = key});
    }
    if (status == STATUS_NOT_CACHED ||
        (status != STATUS_OK && view_local_has_expired(&b->view, key, &has_expired) != STATUS_OK)) {
        return NULL;
    }
    struct script_key_use use = {
        .version = status == STATUS_OK ? object.version : 0,
        .is_unsure = is_unsure || has_expired, /* Only the log decides about an expiry (ORD-5). */
    };
    return add_use(b, database, key, use);
}

/* Returns true if an entry has changed something since the batch began. */
static bool is_late(const struct script_batch *b)
{
    return b->shard->state.operations != b->operations;
}

/* Makes a key part of what the run has read. Its use is NULL if it could not be loaded. */
static bool use_key(struct run *r, struct script_key_use *use, uint8_t database, struct bytes key)
{
    struct script_batch *b = r->batch;
    if (use == NULL || use->user == r->number) {
        return use != NULL;
    }
    if (use->is_spoiled) {
        return stop(r, STOP_BUSY);
    }
    struct txn_compare compare = {.database = database, .version = use->version, .key = key};
    txn_compare_append(&b->compares, &compare);
    r->compare_count++;
    r->needs_check = r->needs_check || use->is_unsure || use->writer != 0;
    r->has_guessed = r->has_guessed || use->is_guessed;
    use->user = r->number;
    return (b->compares.size <= SCRIPT_LOGGED_BYTES || stop(r, STOP_GATEWAY)) &&
           view_spend(&b->view.base, WORK_SEEK + key.size);
}

/* Waits until the rows of all known keys are kept, which takes as few fetches as possible. */
static bool keep_known_keys(struct run *r)
{
    struct view_local *v = &r->batch->view;
    bool is_complete = true;
    do {
        struct bytes keys = buf_bytes(&r->job->keys);
        struct txn_key k;
        is_complete = true;
        while (keys.size > 0 && txn_key_take(&keys, &k) == STATUS_OK) {
            is_complete = view_local_keep(v, k.database, k.key) && is_complete;
        }
    } while (!is_complete && view_pause(&v->base) && !standby_holds(r->batch->shard));
    return is_complete;
}

bool script_use_known_keys(struct run *r)
{
    struct script_batch *b = r->batch;
    struct bytes keys = buf_bytes(&r->job->keys);
    struct txn_key k;
    bool goes_on = r->job->solo == NULL || keep_known_keys(r);
    bool are_late = is_late(b);
    while (goes_on && keys.size > 0 && txn_key_take(&keys, &k) == STATUS_OK) {
        struct script_key_use *use = find_use(b, k.database, k.key);
        if (use == NULL) {
            use = load(b, k.database, k.key, are_late);
        }
        goes_on = use_key(r, use, k.database, k.key);
    }
    return goes_on;
}

bool script_use_declared_key(void *run, uint8_t database, struct bytes key, bool is_written)
{
    struct run *r = run;
    struct script_key_use *use = find_use(r->batch, database, key);
    (void)is_written;
    return use_key(r, use != NULL ? use : load(r->batch, database, key, false), database, key);
}

/*
 * A key that a script builds is often a new one. Guessing so keeps the script in the batch, and its
 * compare finds out if the guess was wrong.
 */
static struct script_key_use *find_in_batch(struct run *r, uint8_t database, struct bytes key)
{
    struct script_batch *b = r->batch;
    if (!script_key_is_free(b->shard, r->job, database, key)) {
        (void)stop(r, STOP_BUSY);
        return NULL;
    }
    struct script_key_use *use = find_use(b, database, key);
    if (use == NULL) {
        use = load(b, database, key, false);
    }
    if (use != NULL || b->view.damage != STATUS_OK || r->job->guessed_runs >= GUESSED_RUNS_MAX) {
        return use;
    }
    reached("shard: a script guesses that a key is absent");
    b->has_unlogged = true;
    write_set_assume_absent(&b->write_set, database, key);
    return add_use(b,
                   database,
                   key,
                   (struct script_key_use){.is_unsure = true, .is_guessed = true});
}

/*
 * Only a lock stops a run that goes on alone, so that it finds all its keys at once. The lock
 * counts at the moment when the row is read (READ-4).
 */
static struct script_key_use *find_alone(struct run *r, uint8_t database, struct bytes key)
{
    struct script_batch *b = r->batch;
    struct view_local *v = &b->view;
    struct object object;
    uint64_t extents = v->kept_extents.count;
    while (!view_local_keep(v, database, key)) {
        if (!view_pause(&v->base)) {
            return NULL;
        }
    }
    if (shard_has_lock(b->shard, database, key) || standby_holds(b->shard)) {
        (void)stop(r, STOP_BUSY);
        return NULL;
    }
    if (v->kept_extents.count == extents && view_get(&v->base, key, &object) == STATUS_OK &&
        object_has_pages(&object)) {
        reached("shard: a script meets an object again under another key");
        return NULL; /* The kept pages are those from before it was renamed. */
    }
    return load(b, database, key, is_late(b));
}

static bool admit_key(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct run *r = ctx;
    struct slot_range range = r->batch->shard->state.range;
    const struct script_key_use *use = find_use(r->batch, database, key);
    (void)is_written;
    if (use != NULL && use->user == r->number) {
        return true;
    }
    uint16_t slot = slot_of_key(key);
    uint32_t keys_max =
        r->batch->shard->state.level >= LEVEL_LARGE ? FOUND_KEYS_MAX : LIMIT_OLD_KEYS;
    if (slot < range.first || slot >= range.end || r->job->key_count >= keys_max ||
        r->job->keys.size > SCRIPT_LOGGED_BYTES) {
        return stop(r, STOP_GATEWAY);
    }
    reached("shard: a script uses a key that it has not declared");
    script_job_add_key(r->job, database, key);
    if (r->job->solo != NULL) {
        return use_key(r, find_alone(r, database, key), database, key);
    }
    return use_key(r, find_in_batch(r, database, key), database, key);
}

static bool note_written(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    const struct run *r = ctx;
    struct script_key_use *use = find_use(r->batch, database, key);
    if (is_written && !use->is_listed) {
        use->is_listed = true;
        txn_key_append(&r->batch->written, &(struct txn_key){database, .key = key});
    }
    use->writer = r->number;
    return true;
}

/* The write set cannot undo a run, so later ones must keep away from what it has written. */
static void drop_writes(struct run *r)
{
    struct bytes compares = buf_bytes(&r->batch->compares);
    struct txn_compare c;
    while (r->command_count > 0 && compares.size > 0 &&
           txn_compare_take(&compares, &c) == STATUS_OK) {
        struct script_key_use *use = find_use(r->batch, c.database, c.key);
        use->is_spoiled = use->is_spoiled || use->writer == r->number;
    }
    r->batch->has_unlogged |= r->command_count > 0;
    r->command_count = 0;
    r->batch->commands.size = 0;
}

/* ---- commands -------------------------------------------------------------------------------- */

static bool can_log(const struct run *r, const struct command_call *call)
{
    if (command_needs_gateway(call->command, call->args, call->arg_count) ||
        command_is_of_databases(call->command) || call->command->follows_links) {
        return false;
    }
    return (call->command->flags & COMMAND_WRITE) == 0 ||
           r->batch->commands.size + entry_command_size(call->args, call->arg_count) <=
               MIN(SCRIPT_LOGGED_BYTES, memory_request_bytes_max(r->batch->shard->env) / 4);
}

static bool each_key(struct run *r, const struct command_call *call, command_key_fn fn)
{
    return command_each_key(call->command, call->args, call->arg_count, call->database, fn, r);
}

static void log_command(struct run *r, const struct command_call *call)
{
    struct entry_command c = {
        .id = (uint16_t)call->command->id,
        .semantics = call->command->semantics,
        .resp = call->resp,
        .database = call->database,
        .arg_count = (uint32_t)call->arg_count - 1,
    };
    entry_append(&r->batch->commands, &c, call->args + 1);
    r->command_count++;
    (void)each_key(r, call, note_written);
}

/* A key that an earlier run of the batch has created has no version yet. */
static bool is_settled(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct run *r = ctx;
    const struct script_key_use *use = find_use(r->batch, database, key);
    (void)is_written;
    if (r->job->is_joined && use != NULL && use->writer == r->number) {
        return stop(r, STOP_GATEWAY); /* The writer may be an earlier request. */
    }
    return use == NULL || use->writer == 0 || use->writer == r->number || stop(r, STOP_BUSY);
}

static bool is_out_of_memory(struct script_runner *runner, const struct command_call *call)
{
    struct run *r = container_of(runner, struct run, runner);
    struct shard *s = r->batch->shard;
    uint64_t bytes = command_growth(call->command, call->args, call->arg_count);
    bool is_denied = shard_room(s, bytes) == SHARD_ROOM_NONE;
    if (is_denied && r->job->is_joined) {
        r->stop = STOP_GATEWAY; /* The requests before it may make room. */
        return true;
    }
    s->stats->writes_denied += is_denied ? 1 : 0;
    return is_denied;
}

/* Only the first growing command waits, because a long script might otherwise never end. */
static bool has_room(struct run *r, const struct command_call *call)
{
    struct shard *s = r->batch->shard;
    uint64_t bytes = command_growth(call->command, call->args, call->arg_count);
    if (bytes > 0 && r->added_bytes == 0 && admission_holds_script(s, r->job->ticket, bytes)) {
        s->stats->holds[HOLD_EVICTION]++;
        s->stats->room_waits++;
        r->job->awaited_bytes = bytes;
        return stop(r, STOP_BUSY);
    }
    r->added_bytes += bytes;
    return true;
}

/* Runs a command that is no script, and logs it if it has changed something. */
static enum command_result run_command(struct script_runner *runner, struct command_call *call)
{
    struct run *r = container_of(runner, struct run, runner);
    struct write_set *w = &r->batch->write_set;
    uint64_t changes = w->changes;
    uint64_t written_bytes = w->written_bytes;
    if (!(can_log(r, call) || stop(r, STOP_GATEWAY)) || !each_key(r, call, admit_key) ||
        (call->command->id == COMMAND_ID_OBJECT_VERSION && !each_key(r, call, is_settled))) {
        return COMMAND_NOT_CACHED;
    }
    if ((call->command->flags & COMMAND_WRITE) != 0) {
        if (loading_takes_deltas(&r->batch->shard->state.load)) {
            return command_fail(call, LOAD_READ_ONLY);
        }
        if (runner->is_out_of_memory != NULL && !has_room(r, call)) {
            return COMMAND_NOT_CACHED;
        }
        call->seed = r->seed + r->command_count; /* as exec_run counts when it is applied */
    }
    view_select(call->view, call->database);
    struct execution *e = call->view->execution;
    budget_begin(e, memory_budget_bytes(r->batch->shard->env), call->reply->size);
    enum command_result result = call->command->handler(call);
    if (budget_end(e)) {
        (void)stop(r, STOP_GATEWAY);
        return COMMAND_NOT_CACHED;
    }
    if (w->changes != changes) {
        log_command(r, call);
        r->batch->has_unlogged |= call->command->uses_queues; /* No compare covers those. */
    }
    if (r->added_bytes > 0 && (call->command->flags & COMMAND_COPIES) != 0 &&
        w->written_bytes > written_bytes) {
        r->added_bytes += w->written_bytes - written_bytes;
    }
    /* The earlier scripts of the batch must not lose their changes with this one (FEED-8). */
    bool harms_others = w->has_lost_interims && r->batch->outcomes.size > 0;
    bool is_small = w->written_bytes <= LIMIT_TRANSACTION_ROWS_BYTES &&
                    write_set_weight(w) <= memory_request_bytes_max(r->batch->shard->env);
    bool fits = (is_small && !harms_others) || stop(r, STOP_GATEWAY);
    return fits ? result : COMMAND_NOT_CACHED;
}

enum command_result script_run_next(struct run *r, const struct shard_command *c, uint32_t position)
{
    struct script_batch *b = r->batch;
    struct shard *s = b->shard;
    struct command_call call = shard_call(s, c, &b->write_set.base, &b->replies);
    call.args = s->body_args.list;
    call.now_ms = b->now_ms;
    call.seed = prng_mix(r->seed + position);
    call.lookups = &r->job->lookups;
    call.runner = &r->runner;
    call.recency = s->options.recency; /* Replicas take the replies from the outcome. */
    if (!view_spend(call.view, WORK_PAGE)) {
        return COMMAND_NOT_CACHED;
    }
    if (r->runner.is_out_of_memory != NULL && command_needs_room(c->command) &&
        is_out_of_memory(&r->runner, &call)) {
        r->runner.end = SCRIPT_OVER_LIMIT;
        return command_fail(&call, ERROR_OOM);
    }
    enum command_result result = (c->command->flags & COMMAND_SCRIPT) != 0
                                     ? c->command->handler(&call)
                                     : run_command(&r->runner, &call);
    script_runner_note_guard(&r->runner, c->command, result);
    return result;
}

/* ---- the transaction ------------------------------------------------------------------------- */

/* Only the log gives a run a place among those on its keys. A full disk must not end reads. */
static bool may_be_ordered(const struct run *r)
{
    const struct shard *s = r->batch->shard;
    return s->state.level >= LEVEL_COMMIT_ORDER && r->compare_count > 0 &&
           (r->command_count > 0 || !shard_is_out_of_space(s));
}

void script_note_order(struct run *r, struct txn_answer *a)
{
    bool publishes = r->runner.has_published || (r->job->work.flags & TXN_PUBLISHES) != 0;
    if ((publishes || r->runner.told.last_us != 0) &&
        r->batch->shard->state.level >= LEVEL_COMMIT_ORDER) {
        r->is_ordered = may_be_ordered(r);
        a->told_us = r->runner.told.last_us;
        a->commit_number = publishes && r->is_ordered ? UINT64_MAX : 0; /* Apply replaces it. */
    }
}

static bool answer(struct run *r, enum txn_state state, uint32_t reply_count, size_t from)
{
    const struct buf *replies = &r->batch->replies;
    struct txn_answer a = {
        .state = state,
        .is_watched = state == TXN_STATE_NO_COMPARE,
        .reply_count = reply_count,
    };
    if (reply_count > 0) {
        a.replies = bytes_of(replies->data + from, replies->size - from);
    }
    if (state == TXN_STATE_COMMITTED) {
        script_note_order(r, &a);
    }
    bool is_done = txn_answer_reply(&r->batch->view.base, &r->job->reply, &a);
    if (is_done) {
        r->answer = a;
    }
    return is_done;
}

/* Ends the transaction without effect, with the error that the replies have from `from` on. */
static bool refuse(struct run *r, size_t from)
{
    const struct buf *replies = &r->batch->replies;
    drop_writes(r);
    buf_append(&r->job->reply, replies->data + from, replies->size - from);
    return true;
}

/* Copies the last reply from behind its trace. The copy ends once it is too long to be remembered.
 */
static void note_untraced(struct script_batch *b, size_t from)
{
    size_t size = b->replies.size - from;
    size_t room = (size_t)CLIENT_SESSION_REPLY_BYTES_MAX - b->untraced.size;
    buf_append(&b->untraced, b->replies.data + from, MIN(size, room));
}

/* Runs the commands and writes the job's reply. Returns false if the run has stopped. */
static bool run_body(struct run *r, const struct txn_work *work)
{
    struct buf *replies = &r->batch->replies;
    struct body body = body_of_scripts(work);
    r->runner.is_strict = (work->flags & TXN_STRICT) != 0;
    for (uint32_t i = 0; body_next(r->batch->shard, &body); i++) {
        size_t before = replies->size;
        size_t traced = r->runner.traces.envelope_bytes;
        enum command_result result = script_run_next(r, &body.c, i);
        if (result == COMMAND_NOT_CACHED) {
            return false;
        }
        if (r->runner.is_out_of_time && work->time_ms > r->runner.scripts->time_limit_ms) {
            r->runner.end = SCRIPT_STOPPED;
            return stop(r, STOP_GATEWAY);
        }
        if (r->runner.end != SCRIPT_RETURNED) {
            return refuse(r, before);
        }
        if (replies->size > LIMIT_TRANSACTION_REPLIES_BYTES) {
            replies->size = 0;
            resp_write_errorf(
                replies,
                "ERR the transaction answers more than %u bytes; nothing was executed",
                LIMIT_TRANSACTION_REPLIES_BYTES);
            return refuse(r, 0);
        }
        if (result == COMMAND_ERROR && r->runner.is_strict) {
            drop_writes(r);
            return answer(r, TXN_STATE_NO_ERROR, 1, before);
        }
        note_untraced(r->batch, before + r->runner.traces.envelope_bytes - traced);
    }
    return answer(r, TXN_STATE_COMMITTED, work->command_count, 0);
}

/* A key that the batch has written has no version yet that a watched one could be compared with. */
static bool are_watches_settled(struct run *r, struct bytes compares)
{
    struct txn_compare c;
    while (compares.size > 0 && txn_compare_take(&compares, &c) == STATUS_OK) {
        if (find_use(r->batch, c.database, c.key)->writer != 0) {
            return stop(r, STOP_BUSY);
        }
    }
    return true;
}

static bool run_work(struct run *r, const struct txn_work *work)
{
    struct script_batch *b = r->batch;
    struct comparison found;
    /* The request has the gateway's limit. Only there can a script outlast a request. */
    uint32_t own_ms = r->runner.scripts->time_limit_ms;
    r->runner.time_limit_ms =
        work->time_ms > 0 && work->time_ms < own_ms ? (uint32_t)work->time_ms : own_ms;
    if (r->job->is_joined) {
        return script_run_joined(r, work);
    }
    if (r->job->commands_max == 0) {
        return stop(r, STOP_GATEWAY);
    }
    if (!script_use_known_keys(r) || !are_watches_settled(r, work->compares) ||
        !exec_compare(b->shard, &b->view, work, &found)) {
        return false;
    }
    if (found.differs) {
        return answer(r, TXN_STATE_NO_COMPARE, 0, 0);
    }
    buf_append_bytes(&b->compares, work->compares);
    r->compare_count += work->compare_count;
    return run_body(r, work);
}

/* Drops the compares, for a reply that is true whatever the run has read. */
static void drop_reads(struct run *r)
{
    r->batch->compares.size = 0;
    r->compare_count = 0;
    r->needs_check = false;
    r->is_ordered = false;
}

/* A run that has paused may have been passed by one with a later time. */
static bool keeps_time_rising(struct run *r)
{
    struct txn_work work = {.told = r->runner.told, .compares = buf_bytes(&r->batch->compares)};
    if (!r->is_ordered || work.told.last_us == 0 || shard_admit_told_time(r->batch->shard, &work)) {
        return true;
    }
    /* The cache is not exact. A gateway can lock the databases of a run that it always refuses. */
    bool has_failed = r->job->was_too_early && r->job->solo != NULL;
    r->job->was_too_early = true;
    return stop(r, has_failed ? STOP_GATEWAY : STOP_BUSY);
}

/*
 * Only the client session table can keep another copy of the request from writing after this
 * answer, or from running a killed script anew.
 */
static bool must_log(const struct run *r)
{
    return r->command_count > 0 || r->needs_check || r->is_ordered ||
           (r->job->is_repeated && !r->job->is_reading) ||
           (r->runner.end == SCRIPT_KILLED && !shard_is_out_of_space(r->batch->shard));
}

/*
 * Returns the reply for the client session table, which is empty if it is too large. Traces are
 * left out, so that watching a script neither loses its reply nor makes the log grow. They stay if
 * they fit and the gateway is to take its reply from there.
 */
static struct bytes reply_to_remember(const struct run *r)
{
    struct txn_answer a = r->answer;
    struct bytes reply = buf_bytes(&r->job->reply);
    a.has_traces = shard_note_writer(r->batch->shard, &r->job->id) &&
                   (r->may_keep_all || reply.size <= (size_t)CLIENT_SESSION_REPLY_BYTES_MAX);
    if (a.state == TXN_STATE_COMMITTED) {
        if (!a.has_traces) {
            a.replies = buf_bytes(&r->batch->untraced);
        }
        exec_answer(&r->batch->remembered, &a);
        reply = buf_bytes(&r->batch->remembered);
    }
    bool fits = r->job->is_joined || reply.size <= (size_t)CLIENT_SESSION_REPLY_BYTES_MAX;
    return fits ? reply : (struct bytes){0};
}

static enum script_verdict log_outcome(const struct run *r)
{
    struct script_batch *b = r->batch;
    const struct script_job *job = r->job;
    struct script_outcome outcome = {
        .request = job->id,
        .watermark = job->watermark,
        .seed = r->seed,
        .work = {.time_ms = b->now_ms,
                 .told = r->is_ordered ? r->runner.told : (struct told_time){0},
                 .flags = r->answer.commit_number != 0 ? TXN_PUBLISHES : 0u,
                 .compare_count = r->compare_count,
                 .command_count = r->command_count,
                 .compares = buf_bytes(&b->compares),
                 .body = buf_bytes(&b->commands)},
    };
    if (!shard_has_space_for_work(b->shard, &outcome.work)) {
        return SCRIPT_HAS_NO_SPACE;
    }
    if (r->added_bytes > 0 && r->command_count > 0) {
        shard_room_take(b->shard, r->added_bytes);
    }
    outcome.reply = reply_to_remember(r);
    script_outcome_append(&b->outcomes, &outcome);
    return SCRIPT_IS_LOGGED;
}

static enum script_verdict run_and_judge(struct run *r, const struct txn_work *work)
{
    struct script_job *job = r->job;
    const struct shard *s = r->batch->shard;
    uint32_t load = s->state.load.order.number;
    enum loading_phase phase = s->state.load.order.phase;
    if (shard_has_loaded(s) &&
        shard_shuts_out(s, command_by_id(COMMAND_ID_SCRIPTRUN), job->pass, &job->reply)) {
        return must_log(r) ? log_outcome(r) : SCRIPT_IS_READ;
    }
    bool has_reply = run_work(r, work) && keeps_time_rising(r);
    if (load != s->state.load.order.number || phase != s->state.load.order.phase) {
        return SCRIPT_MUST_WAIT; /* A load has begun or ended during a pause. */
    }
    if (!has_reply && r->stop != STOP_GATEWAY) {
        return r->stop == STOP_BUSY ? SCRIPT_MUST_WAIT : SCRIPT_MUST_PAUSE;
    }
    if (r->has_guessed && (!has_reply || r->command_count == 0)) {
        return SCRIPT_MUST_WAIT; /* Fetching the rows costs less than finding out otherwise. */
    }
    if (!has_reply) {
        reached("shard: a script is left to the gateway");
        drop_writes(r);
        r->answer = (struct txn_answer){0};
        buf_clear(&job->reply, 0);
        exec_answer(&job->reply, &(struct txn_answer){.state = TXN_STATE_NONE});
    }
    if (!has_reply || r->runner.end == SCRIPT_KILLED) {
        drop_reads(r);
    }
    return must_log(r) ? log_outcome(r) : SCRIPT_IS_READ;
}

enum script_verdict script_run(struct script_batch *b,
                               struct script_job *job,
                               const struct txn_work *work)
{
    struct run r = {
        .runner = {.scripts = b->shard->options.scripts, .run = run_command},
        .batch = b,
        .job = job,
        .number = ++b->runs,
        .seed = env_random(b->shard->env),
        .needs_check = script_job_may_miss_writes(job),
    };
    r.runner.is_out_of_memory = admission_is_limited(b->shard, job->pass) ? is_out_of_memory : NULL;
    r.runner.floor_us[0] = work->told.last_us;
    r.runner.floor_us[1] = b->shard->state.order.told_us;
    job->awaited_bytes = 0;
    job->lookups = (struct command_lookups){0};
    begin_view(b);
    enum script_verdict verdict = run_and_judge(&r, work);
    job->guessed_runs += r.has_guessed ? 1 : 0;
    if (verdict != SCRIPT_IS_LOGGED) {
        drop_writes(&r);
    }
    if (verdict != SCRIPT_IS_LOGGED && verdict != SCRIPT_IS_READ) {
        buf_clear(&job->reply, 0);
    }
    buf_clear(&b->compares, SCRATCH_BYTES_KEPT);
    buf_clear(&b->commands, SCRATCH_BYTES_KEPT);
    buf_clear(&b->replies, SCRATCH_BYTES_KEPT);
    buf_clear(&b->untraced, SCRATCH_BYTES_KEPT);
    buf_clear(&b->remembered, SCRATCH_BYTES_KEPT);
    return verdict;
}
