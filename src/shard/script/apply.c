/*
 * This file applies SCRIPTED. No replica runs Lua: it checks what each script has read, and repeats
 * its write commands (SCRIPT-2, SCRIPT-3). All outcomes go into one write set, so their compares
 * see the state before the first, and the command can pause or start again like a transaction.
 */
#include "base/level.h"
#include "base/mem.h"
#include "shard/script/parts.h"

/* A name is that of a key, or this tag followed by the id of a request. */
#define NAME_REQUEST 0xffu
/* may_have_copies tells this many gateways apart. */
#define GATEWAY_BUCKETS 64u

struct applied {
    struct script_outcome outcome;
    struct comparison found;
    bool is_good;
};

struct applying {
    struct shard *shard;
    struct applied *items;
    size_t count;
    bool may_have_copies; /* Otherwise `names` needs no requests. */
    bool has_failures;
    struct omap names; /* keys that failed outcomes have written, and the requests of good ones */
    struct buf name;
};

static void read_outcomes(struct applying *a, struct bytes outcomes)
{
    size_t capacity = 0;
    while (outcomes.size > 0) {
        if (a->count == capacity) {
            capacity = capacity > 0 ? 2 * capacity : 16;
            a->items = mem_realloc(a->items, capacity * sizeof a->items[0]);
        }
        enum status status = script_outcome_open(&outcomes, &a->items[a->count++].outcome);
        ensure(status == STATUS_OK); /* shard_validate has validated it. */
    }
}

/* No request can be there twice if those of each gateway ascend, as they nearly always do. */
static bool may_have_copies(const struct applying *a)
{
    uint64_t last[GATEWAY_BUCKETS] = {0};
    for (size_t i = 0; i < a->count; i++) {
        const struct request_id *id = &a->items[i].outcome.request;
        if (id->sequence <= last[id->node % GATEWAY_BUCKETS]) {
            return true;
        }
        last[id->node % GATEWAY_BUCKETS] = id->sequence;
    }
    return false;
}

static bool has_watches(struct bytes compares)
{
    for (struct txn_compare c; txn_compare_take(&compares, &c) == STATUS_OK;) {
        if (c.is_watched) {
            return true;
        }
    }
    return false;
}

static enum client_sessions_verdict judge(struct shard *s,
                                          const struct script_outcome *o,
                                          struct bytes *out_reply)
{
    return client_sessions_judge(s->state.client_sessions, &o->request, o->watermark, out_reply);
}

/* A script may have run before the time was set back, and must not put it ahead again (CLOCK-5). */
static bool is_ahead(const struct shard *s, const struct script_outcome *o)
{
    return s->state.level >= LEVEL_CLOCKS && shard_is_too_far_ahead(s, o->work.time_ms);
}

/*
 * Raises time and watermarks and deletes expired keys before anything is decided. A replica that
 * starts the command again would otherwise decide differently (STEP-4). Only a watched key's
 * compare can depend on that of another, so without any, `compare` deletes them as it goes.
 */
static bool settle(struct applying *a)
{
    struct shard *s = a->shard;
    struct bytes reply;
    bool is_heavy = false;
    bool is_watching = false;
    for (size_t i = 0; i < a->count; i++) {
        if (!is_ahead(s, &a->items[i].outcome)) {
            shard_advance_time(s, a->items[i].outcome.work.time_ms);
        }
        shard_take_told_time(s, &a->items[i].outcome.work);
        (void)judge(s, &a->items[i].outcome, &reply);
        is_watching = is_watching || has_watches(a->items[i].outcome.work.compares);
    }
    shard_view_begin(s, &s->apply.view, 0);
    s->apply.view.fields_ms = 0; /* Each run has hidden the fields of its own time (EXP-8). */
    for (size_t i = 0; i < a->count && is_watching; i++) {
        struct txn_work reads = {.flags = TXN_IS_EFFECTS,
                                 .compares = a->items[i].outcome.work.compares};
        if (!shard_txn_settle_keys(s, &reads, &is_heavy)) {
            return false;
        }
    }
    return true;
}

/* Scripts on the same keys, such as the workers of a queue, have the same compares (SCRIPT-3). */
static bool compare(struct applying *a)
{
    struct shard *s = a->shard;
    for (size_t i = 0; i < a->count; i++) {
        const struct txn_work *work = &a->items[i].outcome.work;
        if (i > 0 && bytes_equal(work->compares, a->items[i - 1].outcome.work.compares)) {
            a->items[i].found = a->items[i - 1].found;
        } else if (!exec_compare(s, &s->apply.view, work, &a->items[i].found)) {
            return false;
        }
    }
    return true;
}

static bool has_name(const struct applying *a, struct bytes name)
{
    return omap_has(&a->names, name);
}

static struct bytes request_name(struct applying *a, const struct request_id *id)
{
    return key_name(&a->name, NAME_REQUEST, bytes_of(id, sizeof *id));
}

static bool is_sound(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct applying *a = ctx;
    (void)is_written;
    return !shard_has_lock(a->shard, database, key) &&
           !(a->has_failures && has_name(a, key_name(&a->name, database, key)));
}

static bool spoil(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct applying *a = ctx;
    if (is_written) {
        omap_put(&a->names, key_name(&a->name, database, key), NULL);
    }
    return true;
}

static void decide(struct applying *a, struct applied *item)
{
    struct shard *s = a->shard;
    const struct script_outcome *o = &item->outcome;
    struct txn_work reads = {.compares = o->work.compares};
    struct bytes reply;
    item->is_good = judge(s, o, &reply) == REQUEST_NEW &&
                    !(a->may_have_copies && has_name(a, request_name(a, &o->request))) &&
                    shard_each_work_key(s, &reads, is_sound, a);
    item->is_good = item->is_good && !is_ahead(s, o);
    item->is_good = item->is_good && shard_admits_outcome(s, o->work.command_count > 0);
    item->is_good = item->is_good && !item->found.differs;
    if (!item->is_good) {
        reached("shard: the outcome of a script has no effect");
        a->has_failures = true;
        (void)shard_each_work_key(s, &o->work, spoil, a);
    } else if (a->may_have_copies) {
        omap_put(&a->names, request_name(a, &o->request), NULL);
    }
}

/* Runs the commands of the good outcomes on the write set. False means NOT_CACHED. */
static bool repeat_writes(const struct applying *a)
{
    struct shard *s = a->shard;
    bool is_done = true;
    s->apply.write_set.says_due = true;
    for (size_t i = 0; i < a->count && is_done; i++) {
        const struct script_outcome *o = &a->items[i].outcome;
        struct exec e;
        exec_init(&e, &s->apply.write_set.base, o->work.time_ms, o->seed);
        s->apply.write_set.now_ms = shard_expired_ms(s, o->work.time_ms);
        shard_changes_origin(s, &o->request);
        is_done = !a->items[i].is_good || exec_run(s, &e, &o->work);
        exec_deinit(&e);
    }
    return is_done;
}

/* Fills the write set, from the leader's preview if that holds. False means NOT_CACHED. */
static bool write_all(const struct applying *a)
{
    struct shard *s = a->shard;
    const struct script_outcome *first = &a->items[0].outcome;
    struct script_preview *preview = script_queue_take_preview(s, &first->request);
    if (preview == NULL || a->has_failures ||
        !script_preview_holds(s, preview, first->work.time_ms)) {
        script_preview_destroy(s, preview);
        return repeat_writes(a);
    }
    reached("shard: the leader commits the draft of a batch");
    bool is_done = true;
#ifdef DOUGONG_SLOW_CHECKS
    if (first->seed % 2 == 0) { /* The other half must do without the pages that this fetches. */
        is_done = repeat_writes(a);
        ensure(!is_done || write_set_equal(&s->apply.write_set, &preview->write_set));
    }
#endif
    write_set_move(&s->apply.write_set, &preview->write_set);
    script_preview_destroy(s, preview);
    return is_done;
}

/* The reply was written before the commit had its number. */
static void conclude_published(struct shard *s, const struct script_outcome *o)
{
    struct buf reply = buf_empty(BUF_UNBOUNDED);
    uint64_t number = ++s->state.order.count;
    buf_append_bytes(&reply, o->reply);
    txn_answer_renumber(reply.data, reply.size, number);
    client_sessions_remember_whole(s->state.client_sessions, &o->request, buf_bytes(&reply));
    buf_deinit(&reply);
    script_queue_renumber(s, &o->request, number);
    script_queue_answer(s, &o->request, NULL);
}

static void conclude(struct shard *s, const struct applied *item)
{
    const struct script_outcome *o = &item->outcome;
    struct bytes remembered;
    if (judge(s, o, &remembered) != REQUEST_NEW) {
        script_queue_answer(s, &o->request, &remembered);
    } else if (item->is_good && (o->work.flags & TXN_PUBLISHES) != 0) {
        conclude_published(s, o);
    } else if (item->is_good) {
        client_sessions_remember_whole(s->state.client_sessions, &o->request, o->reply);
        script_queue_answer(s, &o->request, NULL);
    } else {
        script_queue_run_again(s, &o->request);
    }
}

enum status script_apply(struct shard *s, const struct command_call *call)
{
    struct applying a = {.shard = s};
    buf_init(&a.name, 1 + LIMIT_KEY_BYTES);
    read_outcomes(&a, call->args[1]);
    a.may_have_copies = may_have_copies(&a);
    bool is_done = settle(&a) && compare(&a);
    for (size_t i = 0; i < a.count && is_done; i++) {
        decide(&a, &a.items[i]);
    }
    is_done = is_done && (a.count == 0 || write_all(&a));
    enum status status = is_done ? shard_txn_do_effects(s, NULL) : shard_apply_stopped(s);
    write_set_clear(&s->apply.write_set);
    for (size_t i = 0; i < a.count && status == STATUS_OK; i++) {
        if (a.items[i].is_good && a.items[i].found.has_due_fields) {
            shard_txn_hide_fields(s, &a.items[i].outcome.work);
        }
        conclude(s, &a.items[i]);
    }
    mem_free(a.items);
    omap_deinit(&a.names);
    buf_deinit(&a.name);
    return status;
}
