/*
 * This file tells the leader's queues of waiters (src/messaging/wait) how many elements a key has,
 * and when that may have grown. Both are hints, so they need neither a read round nor the log.
 * It also keeps a deletion from coming between a push and the pop that it wakes.
 */
#include "command/types/awaited.h"
#include "model/format/script_message.h"
#include "shard/reads/parts.h"
#include "shard/standby/standby.h"
#include "shard/txn/internal.h"

/* A fetch reads the rows of at most this many keys. */
#define FETCH_KEYS_MAX 256u
/* A deletion waits for pops no longer than a promise lasts, and looks again at this interval. */
#define YIELD_MS 500u
#define YIELD_TRIPS 6u
#define YIELD_TICK_MS 1u
/* The deletions of a pipeline yield one after the other. This keeps them from timing out. */
#define YIELD_QUEUED_MS 2000u

static bool owns(const struct shard *s, struct bytes key)
{
    uint16_t slot = slot_of_key(key);
    return slot >= shard_range(s).first && slot < shard_range(s).end;
}

/* Returns false if a row is not cached. A fetch that is not NULL gets all rows up to that one. */
static bool count(struct shard *s,
                  const struct awaited_key *awaited,
                  struct store_fetch *fetch,
                  struct shard_available *available)
{
    struct view_local *v = &s->read_view;
    shard_view_begin(s, v, awaited->database);
    v->execution = (struct execution){.work_max = UINT64_MAX};
    v->looked_up = fetch;
    enum status status =
        standby_is_patching(s, v, awaited->key)
            ? STATUS_OK
            : awaited_count(&v->base, awaited, &available->count, &available->is_wrong);
    bool has_expired = false;
    if (status == STATUS_OK && available->count == 0 && s->state.level >= LEVEL_LATE_POPS &&
        view_local_has_expired(v, awaited->key, &has_expired) == STATUS_OK && has_expired) {
        v->base.past_ms = 1;
        status = awaited_count(&v->base, awaited, &available->count, &(bool){false});
        v->base.past_ms = 0;
        available->is_expired = available->count > 0;
    }
    v->looked_up = NULL;
    if (v->damage != STATUS_OK) {
        shard_halt_damaged(s, v->damage);
    }
    return status == STATUS_OK || v->is_locked || v->damage != STATUS_OK;
}

/* ---- rows that are not cached ---------------------------------------------------------------- */

static struct awaited_key awaited_of(struct bytes name)
{
    struct awaited_key awaited;
    bool is_valid = awaited_key_read(name, &awaited);
    ensure(is_valid);
    return awaited;
}

static void fetch_missed(struct shard *s);

static void on_fetched(struct store_fetch *fetch)
{
    struct shard *s = container_of(fetch, struct available_fetch, fetch)->shard;
    const struct omap_node *at = NULL;
    struct omap_item item;
    ensure(s->available->fetching.count > 0);
    store_fetch_deinit(fetch);
    while (omap_next(&s->available->fetching, &at, &item)) {
        struct awaited_key awaited = awaited_of(item.key);
        s->options.key_changed(s->options.owner, awaited.database, &awaited.key, awaited.type);
    }
    omap_deinit(&s->available->fetching);
    fetch_missed(s);
}

/* The rows on the way to a missed page are fetched again, so that no cache is too small for it. */
static void fetch_missed(struct shard *s)
{
    struct available_fetch *f = s->available;
    struct omap_item item;
    if (f->fetching.count > 0 || f->missed.count == 0 || s->is_stopped) {
        return;
    }
    f->shard = s;
    f->fetch = (struct store_fetch){.done = on_fetched};
    while (f->fetching.count < FETCH_KEYS_MAX && omap_seek(&f->missed, bytes_of_text(""), &item)) {
        struct awaited_key awaited = awaited_of(item.key);
        if (owns(s, awaited.key)) {
            (void)count(s, &awaited, &f->fetch, &(struct shard_available){0});
            omap_put(&f->fetching, item.key, NULL);
        }
        omap_remove(&f->missed, item.key);
    }
    if (f->fetching.count > 0) {
        store_fetch_start(s->store, &f->fetch);
    }
}

bool shard_available_is_idle(const struct shard *s)
{
    return s->available->fetching.count == 0;
}

void shard_available_deinit(struct shard *s)
{
    store_fetch_deinit(&s->available->fetch);
    omap_deinit(&s->available->missed);
    omap_deinit(&s->available->fetching);
}

/* ---- pushes that are not applied yet --------------------------------------------------------- */

static uint64_t hash_of(uint8_t database, enum object_type type, struct bytes key)
{
    return omap_hash(key, (uint64_t)type << 8 | database);
}

/* Streams are left out, because a reader's XREAD would not follow the write through the log. */
static bool is_push(const struct command *command)
{
    return (command->type == OBJECT_TYPE_LIST || command->type == OBJECT_TYPE_ZSET) &&
           (command->flags & COMMAND_GROWS) != 0 && command->keys.first == 1 &&
           command->keys.last == 1;
}

/* The waiter's pop then travels while the push commits, and follows it in the log (EARLY-7). */
static void expect(struct shard *s,
                   const struct shard_command *c,
                   struct bytes key,
                   uint64_t proposal)
{
    uint64_t hash = hash_of(c->head.database, c->command->type, key);
    s->available->expected[hash % SHARD_EXPECTED_PUSHES] = (struct expected_push){hash, proposal};
    if (s->options.key_changed != NULL) {
        s->options.key_changed(s->options.owner, c->head.database, &key, c->command->type);
    }
}

void shard_expect_push(struct shard *s,
                       const struct command *command,
                       struct bytes write,
                       uint64_t proposal)
{
    if (is_push(command)) {
        struct shard_command c;
        shard_decode(s, write, &c);
        expect(s, &c, s->args.list[1], proposal);
    }
}

void shard_expect_scripted_pushes(struct shard *s, struct bytes outcomes, uint64_t proposal)
{
    for (struct script_outcome o;
         outcomes.size > 0 && script_outcome_open(&outcomes, &o) == STATUS_OK;) {
        bool is_early = shard_note_writer(s, &o.request);
        for (struct body b = body_of(&o.work); is_early && body_next(s, &b);) {
            if (is_push(b.c.command)) {
                expect(s, &b.c, s->body_args.list[1], proposal);
            }
        }
    }
}

static bool is_expected(const struct shard *s, const struct awaited_key *awaited)
{
    uint64_t hash = hash_of(awaited->database, awaited->type, awaited->key);
    const struct expected_push *push = &s->available->expected[hash % SHARD_EXPECTED_PUSHES];
    return push->hash == hash && push->proposal > s->proposals.applied;
}

/* ---- counting -------------------------------------------------------------------------------- */

struct shard_available shard_available(struct shard *s, struct bytes name)
{
    struct awaited_key awaited;
    if (!awaited_key_read(name, &awaited)) {
        return (struct shard_available){.is_wrong = true};
    }
    if (!owns(s, awaited.key)) { /* Its waiters will leave for the child. */
        return (struct shard_available){.is_unknown = true};
    }
    struct shard_available available = {
        .is_locked = lock_queue_may_change(s, awaited.database, awaited.key)};
    if (!count(s, &awaited, NULL, &available)) {
        reached("shard: the row of an awaited key is not cached");
        available.is_unknown = true;
        omap_put(&s->available->missed, name, NULL);
        fetch_missed(s);
    } else if ((available.count == 0 || available.is_expired) && !available.is_wrong &&
               is_expected(s, &awaited)) {
        reached("shard: a waiter counts on a push that is not applied");
        available.is_expired = false;
        available.count = 1;
    }
    return available;
}

/* ---- letting pops go first ------------------------------------------------------------------- */

struct shard_waiters shard_waiters_of(const struct shard *s, uint8_t database, struct bytes key)
{
    const struct shard_options *o = &s->options;
    return o->waiters_of != NULL ? o->waiters_of(o->owner, o->group, database, key)
                                 : (struct shard_waiters){0};
}

static struct shard_waiters waiters_of_deleted(const struct shard *s,
                                               const struct shard_command *c,
                                               const struct bytes *args)
{
    struct shard_waiters all = {0};
    bool deletes = c->command->id == COMMAND_ID_DEL || c->command->id == COMMAND_ID_UNLINK;
    for (size_t i = 1; deletes && i <= c->head.arg_count && !all.are_waking; i++) {
        struct shard_waiters waiters = shard_waiters_of(s, c->head.database, args[i]);
        all.are_there = all.are_there || waiters.are_there;
        all.are_waking = waiters.are_waking;
    }
    return all;
}

bool shard_deletes_awaited(const struct shard *s,
                           const struct shard_command *c,
                           const struct bytes *args)
{
    return waiters_of_deleted(s, c, args).are_there;
}

static void on_yielded(struct shard *s)
{
    lock_queue_recheck(s);
}

bool shard_deletion_yields(struct shard *s, struct shard_request *r)
{
    struct shard_write *w = &r->write;
    struct shard_command c;
    shard_decode(s, r->bytes, &c);
    struct shard_waiters all = waiters_of_deleted(s, &c, s->args.list);
    if (!all.are_there) {
        return false;
    }
    uint64_t now_us = env_now_us(s->env);
    if (w->yields_until_us == 0) {
        w->yields_until_us = now_us + env_patience_ms(s->env, YIELD_MS, YIELD_TRIPS) * MS_US;
        if (w->queued_us != 0) {
            uint64_t most_ms = env_patience_ms(s->env, YIELD_QUEUED_MS, YIELD_TRIPS);
            w->yields_until_us = MIN(w->yields_until_us, w->queued_us + most_ms * MS_US);
        }
        w->pushes_end = s->proposals.last;
    }
    if (now_us >= w->yields_until_us ||
        (!all.are_waking && s->proposals.applied >= w->pushes_end)) {
        return false;
    }
    reached("shard: a deletion lets a woken pop go first");
    if (!shard_timer_runs(&s->available->yield_timer)) {
        shard_timer_start(s, &s->available->yield_timer, on_yielded, YIELD_TICK_MS);
    }
    return true;
}

void shard_available_check(const struct shard *s)
{
    ensure(s->available->missed.count == 0 || s->available->fetching.count > 0);
}
