/* This file runs the commands in a transaction's body, and the reads that coordinators ask for. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/env/shares.h"
#include "base/level.h"
#include "base/protocol/error_texts.h"
#include "base/protocol/resp_writer.h"
#include "command/events.h"
#include "command/growth.h"
#include "model/keyspace/budget.h"
#include "model/keyspace/pages.h"
#include "shard/txn/internal.h"
#include "shard/txn/parts.h"

/*
 * A transaction on plain strings within these sizes runs in one step and needs no write set. That
 * changes the order of its versions, so the numbers are part of LEVEL_PAGES.
 */
#define LIGHT_COMMANDS 256u
#define LIGHT_VALUE_BYTES (64u * KIB)

/* ---- commands -------------------------------------------------------------------------------- */

void exec_init(struct exec *e, struct view *view, uint64_t now_ms, uint64_t seed)
{
    *e = (struct exec){.view = view, .now_ms = now_ms, .seed = seed};
    buf_init(&e->replies, BUF_UNBOUNDED);
}

void exec_deinit(struct exec *e)
{
    buf_deinit(&e->replies);
}

/* Accounts for the reply that starts at offset `before`. */
static void take_reply(struct exec *e, size_t before, bool is_error)
{
    e->reply_count++;
    if (e->replies.size > LIMIT_TRANSACTION_REPLIES_BYTES) {
        reached("shard: replies of a transaction are too large");
        e->replies.size = before;
        e->is_too_large = true;
        resp_write_errorf(&e->replies,
                          "%s the command was executed; the replies of its transaction are too "
                          "large",
                          status_prefix(STATUS_OUTCOME_UNKNOWN));
    }
    if (e->is_fenced || (is_error && !e->has_failed)) {
        e->has_failed = true;
        e->error_at = before;
        e->error_bytes = e->replies.size - before;
    }
}

/* The keys may have grown since the trial run. Leaving a read out changes no data (SEQ-4). */
static enum command_result read_within_budget(const struct exec *e, struct command_call *call)
{
    struct execution *x = e->view->execution;
    size_t before = e->replies.size;
    uint64_t largest = x->budget.largest; /* The replies may have such an element already. */
    budget_begin(x, e->read_budget, 0);
    x->budget.largest = largest;
    enum command_result result = command_run_named(call);
    if (!budget_end(x) || result != COMMAND_NOT_CACHED) {
        return result;
    }
    x->budget.is_exceeded = false;
    call->reply->size = before;
    resp_write_errorf(call->reply,
                      "ERR this read was left out, because the replies of its transaction or "
                      "pipeline have grown beyond %" PRIu64 " bytes " MEMORY_HINT,
                      e->read_budget);
    return COMMAND_ERROR;
}

static enum command_result run_one(struct shard *s, struct exec *e, const struct shard_command *c)
{
    struct command_call call = shard_call(s, c, e->view, &e->replies);
    call.args = s->body_args.list;
    call.now_ms = e->now_ms;
    call.seed = e->seed + e->reply_count;
    call.walked = &e->walked;
    call.recency = e->recency;
    call.is_lfu = evict_policy_order(s->state.maxmemory.policy) == EVICT_BY_FREQUENCY;
    if (!view_spend(e->view, WORK_PAGE)) {
        return COMMAND_NOT_CACHED;
    }
    if (COMMAND_ID_IS_CUT(c->command->id) && e->view->execution == &s->apply.view.execution) {
        (void)shard_cut_apply(s, &call); /* A rehearsal runs too early to freeze the group. */
        return COMMAND_DONE;
    }
    view_select(e->view, c->head.database);
    bool has_budget = e->read_budget > 0 && (c->command->flags & COMMAND_READ) != 0;
    return has_budget ? read_within_budget(e, &call) : command_run_named(&call);
}

static bool fits_budget(const struct exec *e)
{
    return e->budget == 0 ||
           (budget_allows_reply(e->view, &e->replies, 0) &&
            (e->write_set == NULL || budget_allows_held(e->view, e->write_set->held_bytes)));
}

static bool run_all(struct shard *s, struct exec *e, const struct txn_work *work)
{
    for (struct body b = body_of(work); !e->is_fenced && body_next(s, &b);) {
        size_t before = e->replies.size;
        enum command_result result = run_one(s, e, &b.c);
        if (result == COMMAND_NOT_CACHED || !fits_budget(e)) {
            return false;
        }
        ensure(result == COMMAND_DONE || result == COMMAND_ERROR);
        e->is_fenced = result == COMMAND_ERROR && (b.c.command->flags & COMMAND_GUARDS) != 0;
        take_reply(e, before, result == COMMAND_ERROR);
        bool harms_others = e->replies.size > TXN_COMBINED_REPLIES_BYTES ||
                            (e->write_set != NULL && e->write_set->has_lost_interims);
        if ((work->flags & TXN_IS_COMBINED) != 0 && harms_others) {
            e->is_too_large = true;
            break;
        }
        if (e->write_set != NULL && e->write_set->written_bytes > LIMIT_TRANSACTION_ROWS_BYTES) {
            reached("shard: a transaction writes too much");
            e->writes_too_much = true;
            break;
        }
    }
    return true;
}

bool exec_run(struct shard *s, struct exec *e, const struct txn_work *work)
{
    budget_begin(e->view->execution, e->budget, 0);
    bool is_done = run_all(s, e, work);
    e->is_over_budget = budget_end(e->view->execution);
    e->writes_too_much |= e->is_over_budget;
    return is_done || e->is_over_budget;
}

/*
 * Runs the commands on the write set first, so that they can be discarded. Strict and fenced
 * transactions need this, as do those that may pause or turn out too large.
 */
static enum status run_on_write_set(struct shard *s, struct exec *e, const struct txn_work *work)
{
    enum status status = STATUS_OK;
    e->view = &s->apply.write_set.base;
    s->apply.write_set.now_ms = shard_expired_ms(s, e->now_ms);
    s->apply.write_set.says_due = s->state.level >= LEVEL_DELETIONS;
    if (!exec_run(s, e, work)) {
        status = shard_apply_stopped(s);
    } else if (!e->writes_too_much && !exec_is_undone(e, work)) {
        status = shard_txn_do_effects(s, NULL);
    }
    write_set_clear(&s->apply.write_set);
    return status;
}

enum status shard_txn_run(struct shard *s,
                          struct exec *e,
                          const struct txn_work *work,
                          bool is_heavy)
{
    if ((work->flags & TXN_STRICT) != 0 || is_heavy || shard_work_grows(work)) {
        return run_on_write_set(s, e, work);
    }
    s->apply.view.execution.work_max = UINT64_MAX;
    e->budget = 0; /* Without a write set nothing can be taken back. */
    enum status status = exec_run(s, e, work) ? STATUS_OK : shard_apply_stopped(s);
    ensure(status != STATUS_NOT_CACHED); /* Its keys are cached and have no pages. */
    return status;
}

/* ---- expiry ---------------------------------------------------------------------------------- */

struct settling {
    struct view *view;
    uint64_t value_bytes; /* A key counts each time that it is named. */
    bool is_heavy;
};

static bool settle_key(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct settling *keys = ctx;
    struct object object;
    (void)is_written;
    view_select(keys->view, database);
    enum status status = view_get(keys->view, key, &object);
    if (status == STATUS_OK &&
        (!object_is_plain(&object) || object.value.size > LIGHT_VALUE_BYTES)) {
        keys->is_heavy = true;
    }
    keys->value_bytes += status == STATUS_OK ? object.value.size : 0;
    return status != STATUS_NOT_CACHED;
}

/* Returns the databases that earlier pieces of the same transaction have locked. */
static uint32_t own_databases(const struct shard *s, const struct txn_work *work)
{
    if ((work->flags & TXN_IS_LARGE) == 0 || s->state.level < LEVEL_FIELD_EXPIRY) {
        return 0;
    }
    struct txn_id head = txn_head_of(&work->id, work->piece);
    return participant_own_databases(s->state.participant, &head);
}

/* Returns false on NOT_CACHED. */
static bool hide_compared(struct shard *s, const struct txn_work *work, bool only_watched)
{
    struct bytes compares = work->compares;
    uint32_t own = own_databases(s, work);
    struct txn_compare c;
    while (compares.size > 0 && txn_compare_take(&compares, &c) == STATUS_OK) {
        if (s->state.databases[c.database].expiring == 0 || (only_watched && !c.is_watched) ||
            ((own & 1u << c.database) == 0 && shard_has_lock(s, c.database, c.key))) {
            continue;
        }
        view_select(&s->apply.view.base, c.database);
        if (view_local_hide_fields(&s->apply.view, c.key) != STATUS_OK) {
            return false;
        }
    }
    return true;
}

void shard_txn_hide_fields(struct shard *s, const struct txn_work *work)
{
    bool is_done = hide_compared(s, work, false);
    ensure(is_done); /* All keys are cached or kept. */
}

bool shard_txn_settle_keys(struct shard *s, const struct txn_work *work, bool *out_is_heavy)
{
    struct settling keys = {
        .view = &s->apply.view.base,
        .is_heavy = work->command_count > LIGHT_COMMANDS || work->body.size > LIMIT_ENTRY_BYTES,
    };
    if ((work->flags & TXN_IS_EFFECTS) != 0) {
        s->apply.view.fields_ms = 0;
        if (!hide_compared(s, work, true)) {
            return false;
        }
    }
    bool is_done = s->state.level < LEVEL_PAGES || shard_each_work_key(s, work, settle_key, &keys);
    keys.is_heavy |= s->progress.budget > 0 && keys.value_bytes > s->progress.budget;
    *out_is_heavy = s->state.level >= LEVEL_PAGES && keys.is_heavy;
    return is_done;
}

/* ---- versions -------------------------------------------------------------------------------- */

/*
 * Returns an absent key's version, which grows whenever the key may have existed. Below
 * LEVEL_DELETIONS it is local to this replica, which is enough to validate reads (TXN-14) but not
 * to vote.
 */
static uint64_t absent_version(const struct shard *s, struct view_local *view, struct bytes key)
{
    uint64_t agreed = s->state.level >= LEVEL_DELETIONS ? TXN_VERSION_AGREED : 0;
    return TXN_VERSION_ABSENT | agreed | view_local_last_version(view, key);
}

/* An absent key yields an object with only a version. Returns false on NOT_CACHED. */
static bool look_up(const struct shard *s,
                    struct view_local *view,
                    uint8_t database,
                    struct bytes key,
                    struct object *out_object)
{
    view_select(&view->base, database);
    enum status status = view_get(&view->base, key, out_object);
    if (status != STATUS_OK && status != STATUS_NOT_CACHED) {
        *out_object = (struct object){.version = absent_version(s, view, key)};
    }
    return status != STATUS_NOT_CACHED;
}

/*
 * Version 0 only requires absence, which is enough for a gateway to validate what it computed. A
 * client, however, may have acted on a value that came and went (TXN-22). A watched key has version
 * 0 only if WATCH ran below LEVEL_DELETIONS. While the group stays below that level, absence
 * passes; once the level has risen, the compare fails.
 */
static bool differs(const struct shard *s,
                    struct view_local *view,
                    const struct txn_compare *c,
                    const struct object *object)
{
    uint64_t version = object->version;
    if (c->is_watched && object->quiet_since > 0) {
        return c->version < object->quiet_since || c->version > version;
    }
    if (txn_is_absent_since(c->version)) {
        return (version & TXN_VERSION_ABSENT) == 0 ||
               !view_local_stayed_absent(view, c->key, c->version & ~TXN_ABSENT_SINCE);
    }
    if (c->version != 0) {
        return txn_version(version) != c->version;
    }
    return (version & TXN_VERSION_ABSENT) == 0 ||
           (c->is_watched && s->state.level >= LEVEL_DELETIONS);
}

bool exec_compare(struct shard *s,
                  struct view_local *view,
                  const struct txn_work *work,
                  struct comparison *out)
{
    struct bytes compares = work->compares;
    uint32_t own = own_databases(s, work);
    *out = (struct comparison){0};
    for (uint32_t i = 0; i < work->compare_count; i++) {
        struct txn_compare c;
        struct object object;
        enum status status = txn_compare_take(&compares, &c);
        ensure(status == STATUS_OK); /* shard_validate has validated it. */
        if (!c.is_watched && (own & 1u << c.database) != 0) {
            continue; /* The key cannot have changed. It is named only for its due fields (EXP-8).
                       */
        }
        if (!look_up(s, view, c.database, c.key, &object)) {
            return false;
        }
        out->has_due_fields |= object_has_due_fields(&object, view->now_ms);
        if (!out->is_watched && differs(s, view, &c, &object)) {
            out->differs = true;
            out->is_watched = c.is_watched;
        }
    }
    return true;
}

/* ---- answers --------------------------------------------------------------------------------- */

void exec_answer(struct buf *reply, const struct txn_answer *answer)
{
    bool is_done = txn_answer_reply(NULL, reply, answer);
    ensure(is_done);
}

struct txn_answer exec_outcome(const struct exec *e, const struct txn_work *work)
{
    bool is_undone = exec_is_undone(e, work);
    return (struct txn_answer){
        .state = is_undone ? TXN_STATE_NO_ERROR : TXN_STATE_COMMITTED,
        .reply_count = is_undone ? 1 : e->reply_count,
        .replies = is_undone ? exec_error(e) : buf_bytes(&e->replies),
    };
}

/* ---- reads ----------------------------------------------------------------------------------- */

struct versions {
    struct shard *shard;
    struct view_local *view;
    struct buf out;
};

static struct view_local *view_of(const struct command_call *call)
{
    return container_of(call->view, struct view_local, base);
}

/* The caller frees `out`. */
static struct versions versions_of(struct shard *s, const struct command_call *call)
{
    struct versions versions = {.shard = s, .view = view_of(call)};
    buf_init(&versions.out, BUF_UNBOUNDED);
    return versions;
}

static bool add_version(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct versions *v = ctx;
    struct object object;
    (void)is_written;
    if (!look_up(v->shard, v->view, database, key, &object)) {
        return false;
    }
    if (database == DATABASE_HOLDERS) {
        v->view->changed_at = VERSION_UNKNOWN; /* The last holder leaves no trace (READ-8). */
    }
    buf_append_u64(&v->out, object.version);
    return true;
}

/* Writes the replies of the commands, or the reason why there are none. It may pause. */
static bool answer_exec(const struct exec *e,
                        const struct txn_work *work,
                        struct bytes versions,
                        struct buf *reply)
{
    if (e->is_over_budget) {
        command_refuse_budget(reply, e->budget);
        return true;
    }
    if (e->is_too_large) {
        resp_write_error(reply, "ERR the replies of the transaction are too large");
        return true;
    }
    struct txn_answer answer = exec_outcome(e, work);
    answer.versions = versions;
    return txn_answer_reply(e->view, reply, &answer);
}

enum status shard_read_exec(struct shard *s, const struct command_call *call)
{
    struct txn_work work = shard_work_in(call->args[1]);
    struct exec e;
    struct comparison found;
    if (!exec_compare(s, view_of(call), &work, &found)) {
        return STATUS_NOT_CACHED;
    }
    if (found.differs) {
        struct txn_answer answer = {.state = TXN_STATE_NO_COMPARE, .is_watched = found.is_watched};
        exec_answer(call->reply, &answer);
        return STATUS_OK;
    }
    struct versions versions = versions_of(s, call);
    work.compares = (struct bytes){0}; /* They already carry their versions. */
    exec_init(&e, call->view, call->now_ms, shard_read_seed(s));
    e.recency = call->recency;
    e.budget = memory_budget_of(call->view->execution->node_bytes);
    bool is_done = shard_each_work_key(s, &work, add_version, &versions) &&
                   exec_run(s, &e, &work) &&
                   answer_exec(&e, &work, buf_bytes(&versions.out), call->reply);
    /* The request itself counts as one read when it is answered. */
    s->load.reads += is_done && work.command_count > 0 ? work.command_count - 1 : 0;
    exec_deinit(&e);
    buf_deinit(&versions.out);
    return is_done ? STATUS_OK : STATUS_NOT_CACHED;
}

enum status shard_read_versions(struct shard *s, const struct command_call *call)
{
    struct versions versions = versions_of(s, call);
    struct txn_answer answer = {
        .state = TXN_STATE_COMMITTED,
        .operations = s->state.level >= LEVEL_DELETION_LOG ? s->state.operations : 0,
    };
    bool is_done = shard_each_listed_key(s, call->args[1], add_version, &versions);
    answer.versions = buf_bytes(&versions.out);
    if (is_done) {
        exec_answer(call->reply, &answer);
    }
    buf_deinit(&versions.out);
    return is_done ? STATUS_OK : STATUS_NOT_CACHED;
}

/* Appends the key's object, or an empty one if absent. Returns false on NOT_CACHED. */
static bool add_row(struct view *view, const struct txn_key *key, struct buf *rows)
{
    struct object object;
    view_select(view, key->database);
    enum status status = view_get(view, key->key, &object);
    return status != STATUS_NOT_CACHED &&
           txn_row_write(view, rows, status == STATUS_OK ? &object : NULL);
}

/* Returns how far to read ahead from the wanted page with this index: through a long series. */
static uint32_t last_wanted(const struct txn_key *key, size_t index, uint32_t page_count)
{
    if (key->wants_all) {
        return page_count - 1;
    }
    size_t further = key->pages.size / sizeof(uint32_t) - 1 - index;
    uint32_t number = get_u32_le(key->pages.data + index * sizeof number);
    uint32_t last = get_u32_le(key->pages.data + (index + further) * sizeof number);
    return index + further >= PAGES_AHEAD_MAX && last == number + further && last < page_count
               ? last
               : number;
}

/* Appends, as effects, the pages that are asked for and exist, until `out` has passed bytes_max. */
static bool add_pages(struct view *view,
                      const struct txn_key *key,
                      size_t bytes_max,
                      struct buf *out)
{
    struct object object;
    struct pages p;
    view_select(view, key->database);
    if (view_get(view, key->key, &object) != STATUS_OK) {
        return true; /* The key is absent, as add_row has found its row cached. */
    }
    size_t count = key->wants_all ? object.extent.count : key->pages.size / sizeof(uint32_t);
    pages_open(&p, view, key->key, &object.extent);
    for (size_t i = 0; i < count && p.status == STATUS_OK && out->size <= bytes_max; i++) {
        uint32_t number =
            key->wants_all ? (uint32_t)i : get_u32_le(key->pages.data + i * sizeof number);
        uint32_t last = last_wanted(key, i, object.extent.count);
        struct blob *page =
            number < object.extent.count ? pages_get_towards(&p, number, last) : NULL;
        if (page != NULL) {
            struct effect e = {
                .kind = EFFECT_PAGE,
                .database = key->database,
                .name = extent_page(&object.extent, number),
                .page = blob_bytes(page),
            };
            p.status = effect_write(view, out, &e) ? STATUS_OK : STATUS_NOT_CACHED;
        }
        blob_unref(page);
    }
    pages_close(&p);
    return p.status == STATUS_OK;
}

/* Versions come first, because they are only right before the read has paused. */
static enum status read_rows(struct shard *s, const struct command_call *call, struct bytes asked)
{
    struct versions versions = versions_of(s, call);
    struct view *view = call->view;
    struct bytes keys = asked;
    struct buf rows = buf_empty(BUF_UNBOUNDED);
    struct txn_key key;
    bool is_done = shard_each_listed_key(s, asked, add_version, &versions);
    uint64_t reply_max = memory_reply_bytes_max(view->execution->node_bytes);
    unsigned most = (unsigned)MIN(SHARD_TXN_ROWS_BYTES, reply_max);
    while (is_done && rows.size <= most && txn_key_take(&keys, &key) == STATUS_OK) {
        is_done = add_row(view, &key, &rows);
    }
    size_t objects_bytes = rows.size;
    keys = asked;
    while (is_done && rows.size <= most && txn_key_take(&keys, &key) == STATUS_OK) {
        is_done = !txn_key_wants_pages(&key) || add_pages(view, &key, most, &rows);
    }
    if (is_done && rows.size > most) {
        resp_write_errorf(call->reply, ERROR_ROWS_TOO_LARGE, most);
    } else if (is_done) {
        struct txn_answer answer = {
            .state = TXN_STATE_COMMITTED,
            .told_us = s->state.order.told_us,
            .versions = buf_bytes(&versions.out),
            .rows = bytes_of(rows.data, objects_bytes),
        };
        if (rows.size > objects_bytes) {
            answer.pages = bytes_of(rows.data + objects_bytes, rows.size - objects_bytes);
        }
        is_done = txn_answer_reply(view, call->reply, &answer);
    }
    buf_deinit(&rows);
    buf_deinit(&versions.out);
    return is_done ? STATUS_OK : STATUS_NOT_CACHED;
}

enum status shard_read_rows(struct shard *s, const struct command_call *call)
{
    return read_rows(s, call, call->args[1]);
}

static enum status read_scan(struct shard *s,
                             const struct txn_look *look,
                             struct view *view,
                             struct buf *reply)
{
    struct shard_command c;
    struct buf keys = buf_empty(BUF_UNBOUNDED);
    enum status status = shard_read_scan(s, look, &c);
    ensure(status == STATUS_OK); /* shard_validate has validated it. */
    struct command_call call = shard_call(s, &c, view, &keys);
    call.args = s->body_args.list;
    view_select(view, c.head.database);
    bool is_done = call.command->handler(&call) != COMMAND_NOT_CACHED;
    if (is_done) {
        exec_answer(reply,
                    &(struct txn_answer){.state = TXN_STATE_COMMITTED,
                                         .reply_count = 1,
                                         .replies = buf_bytes(&keys)});
    }
    buf_deinit(&keys);
    return is_done ? STATUS_OK : STATUS_NOT_CACHED;
}

/* No key of a locked database expires, so the read can go back to the time of the lock (PIECE-4).
 */
enum status shard_read_locked(struct shard *s, const struct command_call *call)
{
    struct view_local *v = view_of(call);
    struct txn_look look;
    struct txn_record lock;
    enum status status = txn_look_read(call->args[1], &look);
    ensure(status == STATUS_OK); /* shard_validate has validated it. */
    if (!participant_find(s->state.participant, &look.lock, &lock) || lock.state != TXN_STATE_YES) {
        reached("shard: a transaction has lost the lock on its database");
        exec_answer(call->reply, &(struct txn_answer){.state = TXN_STATE_NO_VOTE});
        return STATUS_OK;
    }
    v->now_ms = MAX(lock.time_ms, look.time_ms);
    v->now_ms = shard_expired_ms(s, v->now_ms);
    v->wall_ms = 0;
    return look.is_scan ? read_scan(s, &look, &v->base, call->reply)
                        : read_rows(s, call, look.body);
}
