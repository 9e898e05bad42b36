/*
 * This file applies SCRIPTED. No replica runs Lua: it checks what each script has read, and repeats
 * its write commands (SCRIPT-2, SCRIPT-3). All outcomes go into one write set, so their compares
 * see the state before the first, and the command can pause or start again like a transaction.
 */
#include "base/mem.h"
#include "shard/script/internal.h"

/* A name is that of a key, or this tag followed by the id of a request. */
#define NAME_REQUEST 0xffu

struct applied {
    struct script_outcome outcome;
    bool is_good;
};

struct applying {
    struct shard *shard;
    struct applied *items;
    size_t count;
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
        ensure(status == STATUS_OK); /* shard_txn_check has validated it. */
    }
}

static enum client_sessions_verdict judge(struct shard *s,
                                          const struct script_outcome *o,
                                          struct bytes *out_reply)
{
    return client_sessions_judge(s->state.client_sessions, &o->request, o->watermark, out_reply);
}

/*
 * Raises time and watermarks and deletes expired keys before anything is decided. A replica that
 * starts the command again would otherwise decide differently (STEP-4).
 */
static bool settle(struct applying *a)
{
    struct shard *s = a->shard;
    struct bytes reply;
    bool is_heavy = false;
    for (size_t i = 0; i < a->count; i++) {
        shard_advance_time(s, a->items[i].outcome.work.time_ms);
        (void)judge(s, &a->items[i].outcome, &reply);
    }
    shard_view_begin(s, &s->apply.view, 0);
    for (size_t i = 0; i < a->count; i++) {
        struct txn_work reads = {.flags = TXN_IS_EFFECTS,
                                 .compares = a->items[i].outcome.work.compares};
        if (!shard_txn_settle_keys(s, &reads, &is_heavy)) {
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
           !has_name(a, key_name(&a->name, database, key));
}

static bool spoil(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct applying *a = ctx;
    if (is_written) {
        omap_put(&a->names, key_name(&a->name, database, key), NULL);
    }
    return true;
}

static bool repeat_writes(struct shard *s, const struct script_outcome *o)
{
    struct exec e;
    exec_init(&e, &s->apply.write_set.base, o->work.time_ms, o->seed);
    s->apply.write_set.now_ms = shard_expired_ms(s, o->work.time_ms);
    s->apply.write_set.says_due = true;
    shard_changes_origin(s, &o->request);
    bool is_done = exec_run(s, &e, &o->work);
    exec_deinit(&e);
    return is_done;
}

/* Decides about one outcome, and adds its writes to the write set. False means NOT_CACHED. */
static bool try_outcome(struct applying *a, struct applied *item)
{
    struct shard *s = a->shard;
    const struct script_outcome *o = &item->outcome;
    struct txn_work reads = {.compares = o->work.compares};
    struct bytes reply;
    bool differs = false;
    bool is_watched = false;
    item->is_good = judge(s, o, &reply) == REQUEST_NEW &&
                    !has_name(a, request_name(a, &o->request)) &&
                    shard_each_work_key(s, &reads, is_sound, a);
    item->is_good = item->is_good && shard_admits_outcome(s, o->work.command_count > 0);
    if (item->is_good && !exec_compare(s, &s->apply.view, &o->work, &differs, &is_watched)) {
        return false;
    }
    item->is_good = item->is_good && !differs;
    if (!item->is_good) {
        reached("shard: the outcome of a script has no effect");
        return shard_each_work_key(s, &o->work, spoil, a);
    }
    omap_put(&a->names, request_name(a, &o->request), NULL);
    return repeat_writes(s, o);
}

static void conclude(struct shard *s, const struct applied *item)
{
    const struct script_outcome *o = &item->outcome;
    struct bytes remembered;
    if (judge(s, o, &remembered) != REQUEST_NEW) {
        script_queue_answer(s, &o->request, &remembered);
    } else if (item->is_good) {
        client_sessions_remember(s->state.client_sessions, &o->request, o->reply);
        script_queue_answer(s, &o->request, NULL);
    } else {
        script_queue_run_again(s, &o->request);
    }
}

enum status script_apply(struct shard *s, const struct command_call *call)
{
    struct applying a = {.shard = s};
    omap_init(&a.names);
    buf_init(&a.name, 1 + LIMIT_KEY_BYTES);
    read_outcomes(&a, call->args[1]);
    bool is_done = settle(&a);
    for (size_t i = 0; i < a.count && is_done; i++) {
        is_done = try_outcome(&a, &a.items[i]);
    }
    enum status status = is_done ? shard_txn_do_effects(s, NULL) : shard_apply_stopped(s);
    write_set_clear(&s->apply.write_set);
    for (size_t i = 0; i < a.count && status == STATUS_OK; i++) {
        if (a.items[i].is_good) {
            shard_txn_hide_fields(s, &a.items[i].outcome.work);
        }
        conclude(s, &a.items[i]);
    }
    mem_free(a.items);
    omap_deinit(&a.names);
    buf_deinit(&a.name);
    return status;
}
