/* This file hands a connection's EXEC and WATCH to src/gateway/txn. */
#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/error_texts.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "gateway/session/failures.h"
#include "gateway/session/internal.h"

struct session_exec {
    struct txn_request request;
    struct txn_watch_request look; /* replaces `request` if only watches need checking */
    struct session_request *owner;
    struct buf replies;
    struct multi_queue queue; /* kept while any argument is still needed */
    struct watch_list watches;
    struct txn_command *commands; /* all queued commands; NULL for a command outside MULTI */
    struct bytes *args;
    struct multi_cursor listed;  /* The portions have filled `commands` and `args` up to here. */
    struct txn_command *portion; /* the commands that the request has now */
    size_t portion_max;
    size_t count;
    size_t keyed;
    uint64_t *versions; /* current versions of the watched keys */
    uint64_t memory;
    uint8_t database;    /* of a command outside MULTI */
    bool has_keyed_time; /* Its TIME commands run with its keys, and count as keyed. */
    bool is_awaited;     /* Its LOCAL commands may change the connection, so later commands wait. */
};

struct session_watch {
    struct txn_watch_request request;
    struct session_request *owner;
    struct txn_key *keys; /* the keys point into `bytes` */
    uint8_t *bytes;
    uint64_t *versions;
    size_t byte_count;
    uint64_t epoch; /* session.multi.epoch when the WATCH started */
};

static struct txn_manager *manager_of(const struct session_request *r)
{
    return r->session->server->options.txn;
}

/* ---- WATCH ----------------------------------------------------------------------------------- */

void session_watch_destroy(struct session_watch *w)
{
    if (w != NULL) {
        mem_free(w->keys);
        mem_free(w->bytes);
        mem_free(w->versions);
        mem_free(w);
    }
}

static void on_watched(struct txn_watch_request *request, bool is_good)
{
    struct session_watch *w = container_of(request, struct session_watch, request);
    struct session_request *r = w->owner;
    struct session *session = r->session;
    struct session_multi *multi = &session->multi;
    multi->watches_pending--;
    multi->keys_pending -= request->key_count;
    multi->bytes_pending -= w->byte_count;
    bool is_wanted = w->epoch == multi->epoch; /* false after UNWATCH */
    for (size_t i = 0; i < request->key_count && is_good && is_wanted; i++) {
        struct server *s = session->server;
        uint64_t hash = omap_hash(w->keys[i].key, s->options.hash_seed) + w->keys[i].database;
        struct distinct_use *use = distinct_use(&s->watched_keys, hash);
        watch_list_add(&multi->watches, &w->keys[i], w->versions[i], use);
    }
    multi->is_watch_failed = multi->is_watch_failed || (!is_good && is_wanted);
    if (is_good) {
        resp_write_simple(&r->reply, "OK");
    }
    if (multi->watches_pending == 0) {
        session_wait_end(session, AWAIT_WATCH);
    }
    if (session->is_gone && !is_good) {
        session_forget(r);
        return;
    }
    session_finish(r, env_now_us(session->server->env));
    session_destroy_if_unused(session);
}

void session_watch_start(struct session_request *r,
                         const struct bytes *keys,
                         size_t count,
                         size_t bytes)
{
    struct session *session = r->session;
    struct session_multi *multi = &session->multi;
    struct session_watch *w = mem_alloc_zero(sizeof *w);
    w->owner = r;
    w->keys = mem_alloc(count * sizeof *w->keys);
    w->bytes = mem_alloc(bytes + 1);
    w->versions = mem_alloc_zero(count * sizeof *w->versions);
    w->byte_count = bytes;
    w->epoch = multi->epoch;
    uint8_t *at = w->bytes;
    for (size_t i = 0; i < count; i++) {
        w->keys[i] =
            (struct txn_key){.database = session->client.database, .key = bytes_copy(at, keys[i])};
        at += keys[i].size;
    }
    multi->watches_pending++;
    multi->keys_pending += count;
    multi->bytes_pending += bytes;
    r->watch = w;
    w->request = (struct txn_watch_request){
        .keys = w->keys,
        .key_count = count,
        .pipeline = &session->pipeline,
        .versions = w->versions,
        .error = &r->reply,
        .done = on_watched,
    };
    txn_watch(manager_of(r), &w->request);
}

static bool is_local(const struct session_exec *e, const struct command *command)
{
    return command->policy == COMMAND_LOCAL &&
           !(e->has_keyed_time && (command->flags & COMMAND_TIMED) != 0);
}

/* ---- transaction lifecycle ------------------------------------------------------------------- */

static struct session_exec *create(struct session_request *r)
{
    struct session_exec *e = mem_alloc_zero(sizeof *e);
    e->owner = r;
    buf_init(&e->replies, BUF_UNBOUNDED);
    multi_queue_init(&e->queue);
    watch_list_init(&e->watches);
    r->exec = e;
    return e;
}

static void count_memory(struct session_exec *e)
{
    struct session_multi *multi = &e->owner->session->multi;
    multi->memory_in_txn -= e->memory;
    e->memory = multi_queue_memory(&e->queue) + watch_list_memory(&e->watches) +
                e->count * sizeof *e->commands +
                (e->args != NULL ? e->queue.arg_count * sizeof *e->args : 0);
    multi->memory_in_txn += e->memory;
}

void session_exec_destroy(struct session_exec *e)
{
    if (e != NULL) {
        e->owner->session->multi.memory_in_txn -= e->memory;
        buf_deinit(&e->replies);
        multi_queue_deinit(&e->queue);
        watch_list_deinit(&e->watches);
        mem_free(e->commands);
        mem_free(e->args);
        mem_free(e->portion);
        mem_free(e->versions);
        mem_free(e);
    }
}

/* Frees the data that src/gateway/txn has copied, unless LOCAL commands still need it. */
static void trim(struct session_exec *e)
{
    if (e->keyed == e->count) {
        multi_queue_deinit(&e->queue);
        multi_queue_init(&e->queue);
        mem_free(e->args);
        e->args = NULL;
    }
    mem_free(e->portion);
    e->portion = NULL;
    watch_list_clear(&e->watches);
    count_memory(e);
}

/* ---- replies --------------------------------------------------------------------------------- */

/*
 * Runs a LOCAL command of EXEC. Changes to the connection apply at once, but sleeps are added up.
 */
static void run_local(struct session *session, const struct txn_command *c, struct buf *reply)
{
    size_t before = reply->size;
    uint64_t sleep_us = session->client.sleep_us; /* requested by earlier commands */
    session->client.sleep_us = 0;
    session->client.is_executing = true;
    session_run_handler(session, c, reply);
    session->client.is_executing = false;
    session->client.wish = CLIENT_WISH_NONE; /* UNWATCH has nothing left to clear */
    session->client.sleep_us += sleep_us;
    ensure(reply->size > before);
}

static void append_next(struct session_request *r,
                        const struct txn_command *c,
                        struct bytes *replies)
{
    size_t size = 0;
    enum status status = resp_reply_size(*replies, &size);
    ensure(status == STATUS_OK);
    session_flush_note(r, c->command, c->database, *replies);
    buf_append_bytes(&r->reply, session_trace_unwrap(r, c->command, bytes_of(replies->data, size)));
    *replies = bytes_of(replies->data + size, replies->size - size);
}

/* Short LOCAL commands can have huge replies, so their total size is limited. */
static void write_too_large(struct buf *reply)
{
    reached("server: replies of EXEC are too large");
    buf_clear(reply, REPLY_BYTES_KEPT);
    resp_write_errorf(reply,
                      "%s the commands of the transaction that need no key answer more than %u "
                      "bytes; it was executed, but for the last of those",
                      status_prefix(STATUS_OUTCOME_UNKNOWN),
                      LIMIT_REPLY_VALUES_BYTES);
}

/* INFO counts each command with the whole transaction's duration, as they are not timed apart. */
static void count_reply(const struct session *session,
                        const struct command *command,
                        struct bytes reply,
                        uint64_t took_us)
{
    struct server *s = session->server;
    bool has_failed = reply.data[0] == '-';
    s->stats->commands_processed++;
    if (has_failed) {
        s->stats->commands_failed++;
        error_counts_note(&s->errors, reply);
        session_note_error(session, reply);
    }
    command_stats_add(&s->command_stats, command, took_us, has_failed);
}

static void write_replies(struct session_exec *e)
{
    struct session_request *r = e->owner;
    struct server *s = r->session->server;
    struct bytes replies = buf_bytes(&e->replies);
    uint64_t took_us = env_now_us(s->env) - r->started_us;
    size_t local_bytes = 0;
    if (e->queue.messages > 0) {
        session_publish_before(r);
    }
    resp_write_array(&r->reply, e->count);
    for (size_t i = 0; i < e->count; i++) {
        const struct txn_command *c = &e->commands[i];
        size_t before = r->reply.size;
        if (!is_local(e, c->command)) {
            append_next(r, c, &replies);
        } else if (local_bytes > LIMIT_REPLY_VALUES_BYTES) {
            for (; replies.size > 0; c++) {
                if (!is_local(e, c->command)) {
                    append_next(r, c, &replies); /* Their messages and flushes still count. */
                }
            }
            write_too_large(&r->reply);
            session_relay_mute(r->session);
            return;
        } else {
            run_local(r->session, c, &r->reply);
            local_bytes += r->reply.size - before;
        }
        struct bytes reply = bytes_of(r->reply.data + before, r->reply.size - before);
        count_reply(r->session, c->command, reply, took_us);
        if (!list_is_empty(&r->audited)) {
            session_audit_part(r, i, reply);
        }
    }
    ensure(replies.size == 0);
}

static void write_failed(const struct session_exec *e)
{
    struct bytes rest = buf_bytes(&e->replies);
    struct resp_value v = {0};
    enum status status = resp_value_read(&rest, &v);
    ensure(status == STATUS_OK && v.type == RESP_TYPE_ERROR);
    /* A script that is undone brings no list of its refusals. */
    if (failure_cause_of_error(v.text) == FAILURE_RIGHTS) {
        session_audit_refusal(e->owner->session, NULL, "script");
    }
    if (reply_kind_of(buf_bytes(&e->replies)) == REPLY_FENCED) {
        buf_append_bytes(&e->owner->reply, buf_bytes(&e->replies));
        return;
    }
    resp_write_errorf(&e->owner->reply,
                      ERROR_EXEC_ABORTED "%.*s",
                      (int)v.text.size,
                      (const char *)v.text.data);
}

static void write_outcome(struct session_exec *e, enum txn_outcome outcome)
{
    struct buf *reply = &e->owner->reply;
    if (e->commands == NULL) {
        ensure(outcome != TXN_CHANGED && outcome != TXN_FAILED);
        ensure(reply->size == 0);
        struct buf replies = e->replies; /* swap, because the reply may be large */
        e->replies = *reply;
        *reply = replies;
        struct bytes own = session_trace_unwrap(e->owner, e->owner->command, buf_bytes(reply));
        if (own.size < reply->size) {
            buf_drop_front(reply, reply->size - own.size);
        }
        session_flush_note(e->owner, e->owner->command, e->database, buf_bytes(reply));
        return;
    }
    switch (outcome) {
    case TXN_COMMITTED:
        write_replies(e);
        return;
    case TXN_CHANGED:
        reached("server: EXEC after a watched key changed");
        resp_write_null_array(reply, e->request.resp);
        return;
    case TXN_FAILED:
        reached("server: strict transaction failed");
        write_failed(e);
        return;
    case TXN_NOT_EXECUTED:
    case TXN_UNKNOWN:
        if (reply_kind_of(buf_bytes(&e->replies)) == REPLY_OOM) {
            write_failed(e);
        } else {
            buf_append_bytes(reply, buf_bytes(&e->replies));
        }
        return;
    }
}

static void finish(struct session_exec *e, enum txn_outcome outcome)
{
    struct session_request *r = e->owner;
    struct session *session = r->session;
    struct server *s = session->server;
    session->multi.running--;
    if (session->is_gone && outcome == TXN_NOT_EXECUTED) {
        session_forget(r);
        return;
    }
    stat_stage_add(&s->stats->stage_reply, env_now_us(s->env) - r->started_us);
    write_outcome(e, outcome);
    if (e->is_awaited) {
        session_wait_end(session, AWAIT_EXEC);
    }
    if (session->is_gone || s->is_stopping) {
        session->client.sleep_us = 0; /* nothing would wake the connection */
    }
    session_finish_local(r);
    session_destroy_if_unused(session);
}

/* ---- EXEC ------------------------------------------------------------------------------------ */

static void on_done(struct txn_request *request, enum txn_outcome outcome)
{
    finish(container_of(request, struct session_exec, request), outcome);
}

/* No group has anything to run, so the outcome depends only on the watched keys' versions. */
static void on_looked(struct txn_watch_request *look, bool is_good)
{
    struct session_exec *e = container_of(look, struct session_exec, look);
    size_t count = e->watches.count;
    struct txn_compare *compares = mem_alloc(count * sizeof *compares);
    watch_list_compares(&e->watches, compares);
    enum txn_outcome outcome = is_good ? TXN_COMMITTED : TXN_NOT_EXECUTED;
    for (size_t i = 0; i < count && is_good; i++) {
        outcome = compares[i].version == e->versions[i] ? outcome : TXN_CHANGED;
    }
    mem_free(compares);
    finish(e, outcome);
}

static void look(struct session_exec *e)
{
    size_t count = e->watches.count;
    struct txn_compare *compares = mem_alloc(count * sizeof *compares);
    struct txn_key *keys = mem_alloc(count * sizeof *keys);
    watch_list_compares(&e->watches, compares);
    e->versions = mem_alloc(count * sizeof *e->versions);
    for (size_t i = 0; i < count; i++) {
        keys[i] = (struct txn_key){.database = compares[i].database, .key = compares[i].key};
        e->versions[i] = compares[i].version;
    }
    e->look = (struct txn_watch_request){
        .keys = keys,
        .key_count = count,
        .pipeline = &e->owner->session->pipeline,
        .versions = e->versions,
        .error = &e->replies,
        .done = on_looked,
    };
    txn_watch(manager_of(e->owner), &e->look);
    mem_free(keys);
    mem_free(compares);
}

/* Lists further commands, and gives the request those that are not LOCAL. */
static bool next_portion(struct txn_request *request)
{
    struct session_exec *e = container_of(request, struct session_exec, request);
    size_t count = 0;
    while (e->listed.command < e->count && count < e->portion_max) {
        multi_queue_next(&e->queue, &e->listed, e->commands, e->args);
        struct txn_command c = e->commands[e->listed.command - 1];
        if (c.command->policy != COMMAND_LOCAL) {
            c.command = command_variant(c.command, c.args, c.arg_count);
            e->portion[count++] = c;
        } else if (!is_local(e, c.command)) {
            c.command = command_by_id(COMMAND_ID_EVAL_RO);
            c.args = txn_time_args(manager_of(e->owner));
            c.arg_count = SCRIPT_TIME_ARG_COUNT;
            e->portion[count++] = c;
        }
    }
    request->commands = e->portion;
    request->command_count = count;
    if (count == 0) {
        trim(e);
    }
    return count > 0;
}

static void submit(struct session_exec *e)
{
    struct txn_compare *watches = mem_alloc((e->watches.count + 1) * sizeof *watches);
    watch_list_compares(&e->watches, watches);
    e->request.watches = watches;
    e->request.watch_count = e->watches.count;
    e->portion_max = txn_portion(manager_of(e->owner), e->keyed);
    e->portion = mem_alloc(e->portion_max * sizeof *e->portion);
    e->request.next_portion = e->portion_max < e->keyed ? next_portion : NULL;
    (void)next_portion(&e->request);
    if (server_sample_is_due(e->owner->session->server)) {
        server_sample(e->owner->session->server, &e->request);
    }
    txn_submit(manager_of(e->owner), &e->request);
    mem_free(watches);
    if (e->request.next_portion == NULL) {
        bool has_more = next_portion(&e->request);
        ensure(!has_more); /* Only LOCAL commands can have been left. */
    }
}

/* Shows the queued commands to monitors before EXEC itself. May close this connection. */
static void show_to_monitors(struct session_exec *e)
{
    struct session *session = e->owner->session;
    uint8_t database = session->client.database;
    for (size_t i = 0; i < e->count; i++) {
        const struct txn_command *c = &e->commands[i];
        session->client.database = c->database;
        session_monitor_feed(session, c);
    }
    session->client.database = database;
}

/* Moves the queued commands and watched keys from the connection to e. */
static void take_over(struct session_exec *e, struct session_multi *multi)
{
    e->queue = multi->queue;
    e->watches = multi->watches;
    multi_queue_init(&multi->queue);
    watch_list_init(&multi->watches);
    e->count = e->queue.count;
    bool is_ordered = e->queue.keyed > 0 && e->owner->session->server->level >= LEVEL_COMMIT_ORDER;
    e->has_keyed_time = is_ordered;
    e->keyed = e->queue.keyed + (is_ordered ? e->queue.times : 0);
    e->request.publishes = is_ordered && e->queue.messages > 0;
    e->commands = mem_alloc((e->count + 1) * sizeof *e->commands);
    e->args = mem_alloc((e->queue.arg_count + 1) * sizeof *e->args);
}

enum session_multi_next session_exec_start(struct session_request *r)
{
    struct session *session = r->session;
    struct session_exec *e = create(r);
    e->request.resp = session->client.resp;
    e->request.is_strict = session->client.is_strict;
    e->request.pipeline = &session->pipeline;
    e->request.replies = &e->replies;
    e->request.done = on_done;
    take_over(e, &session->multi);
    session_audit_exec(r);
    session_multi_forget(session);
    bool is_tracking = tracker_has(session->client.tracker, TRACKING_ON);
    if (e->keyed == 0 || is_tracking || server_is_monitored(session->server)) {
        multi_queue_list(&e->queue, e->commands, e->args); /* These cannot wait for the portions. */
        show_to_monitors(e);
    }
    if (session->is_closing) {
        /* The connection was a monitor, and these lines overflowed its output. */
        return SESSION_MULTI_ANSWERED;
    }
    if (is_tracking) {
        session_tracking_start(r, e->commands, e->count);
    }
    bool needs_watches = e->watches.count > 0;
    if (e->keyed == 0 && !needs_watches) {
        write_outcome(e, TXN_COMMITTED);
        return SESSION_MULTI_ANSWERED;
    }
    e->is_awaited = e->keyed + e->queue.messages < e->count;
    if (e->is_awaited) {
        session_wait_begin(session, AWAIT_EXEC, NULL);
    }
    session->multi.running++;
    if (e->keyed > 0) {
        submit(e);
    } else {
        look(e);
    }
    count_memory(e);
    return SESSION_MULTI_GOES_ON;
}

/* ---- a single command ------------------------------------------------------------------------ */

void session_multi_submit(struct session_request *r,
                          const struct txn_command *c,
                          struct buf *memory)
{
    struct session *session = r->session;
    struct session_exec *e = create(r);
    e->database = c->database;
    e->request = (struct txn_request){
        .commands = c,
        .command_count = 1,
        .memory = memory,
        .staleness_ms = r->staleness_ms,
        .resp = session->client.resp,
        .pipeline = &session->pipeline,
        .replies = &e->replies,
        .done = on_done,
    };
    session->multi.running++;
    txn_submit(manager_of(r), &e->request);
    e->request.commands = NULL;
    e->request.memory = NULL;
}
