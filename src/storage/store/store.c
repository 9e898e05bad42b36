/* This file has writes, and point reads through write buffer, row cache and engine. */
#include "storage/store/store.h"

#include "base/assert.h"
#include "base/env/shares.h"
#include "storage/store/store_internal.h"
#include "storage/store/trail.h"

#define BUF_MAX (SIZE_MAX / 2)

void store_init(struct store *s,
                struct env *env,
                const struct store_options *options,
                struct store_engine *engine)
{
    ensure(options->write_back_rows > 0);
    *s = (struct store){
        .env = env,
        .options = *options,
        .engine = engine,
        .seed = env_random(env),
        .has_cache = engine->ops->may_miss,
        .is_starting = true,
    };
    s->active.seed = s->seed;
    s->writing_back.seed = s->seed;
    s->active.has_lanes = true;
    s->writing_back.has_lanes = true;
    row_cache_init(&s->cache, options->cache_bytes);
    s->cache.seed = s->seed;
    buf_init(&s->drops, BUF_MAX);
    buf_init(&s->writing_back_drops, BUF_MAX);
    buf_init(&s->compact_drops, BUF_MAX);
    buf_init(&s->key, BUF_MAX);
    buf_init(&s->needed, BUF_MAX);
    list_init(&s->seen);
    list_init(&s->fetches);
    store_queues_init(s);
    list_init(&s->writes_waiting);
    list_init(&s->snapshots);
    store_write_back_init(s);
}

void store_ready(struct store *s)
{
    ensure(s->is_starting);
    s->is_starting = false;
}

void store_deinit(struct store *s)
{
    store_queues_deinit(s);
    omap_deinit(&s->active);
    omap_deinit(&s->writing_back);
    omap_deinit(&s->derived);
    omap_deinit(&s->pinned);
    store_seen_destroy_all(&s->seen);
    row_cache_deinit(&s->cache);
    store_snapshots_drop(s);
    buf_deinit(&s->drops);
    buf_deinit(&s->writing_back_drops);
    buf_deinit(&s->key);
    buf_deinit(&s->needed);
    buf_deinit(&s->compact_drops);
    s->engine->ops->destroy(s->engine);
}

void store_fail(struct store *s, const char *what)
{
    const char *hint = s->options.damage_hint;
    env_halt(s->env,
             "the store could not be %s: %s%s%s",
             what,
             s->engine->ops->failure(s->engine),
             hint != NULL ? "; " : "",
             hint != NULL ? hint : "");
}

/* ---- writes ---------------------------------------------------------------------------------- */

/* Rows that only seeks read, such as indexes, go into the tree at once. */
static void write_buffer(struct store *s, struct bytes key, struct blob *value)
{
    if (s->options.is_read == NULL || s->options.is_read(key)) {
        omap_put_later(&s->active, key, value);
    } else {
        omap_put(&s->active, key, value);
    }
}

void store_put(struct store *s, struct bytes key, struct blob *value)
{
    ensure(value != NULL);
    s->turn_bytes += value->size;
    s->active_largest = MAX(s->active_largest, value->size);
    write_buffer(s, key, value);
}

void store_count_as_one(struct store *s, uint64_t rows, uint64_t bytes)
{
    s->active_parts = MAX(s->active_parts, rows);
    s->active_largest = MAX(s->active_largest, bytes);
}

static uint64_t without_larger(uint64_t total, uint64_t a, uint64_t b)
{
    uint64_t larger = MAX(a, b);
    return total > larger ? total - larger : 0; /* The largest value may already be gone. */
}

uint64_t store_waiting_bytes(const struct store *s)
{
    return without_larger(s->active.bytes + s->writing_back.bytes,
                          s->active_largest,
                          s->writing_back_largest);
}

uint64_t store_rows_of(const struct omap *buffer)
{
    uint64_t values = buffer->count - buffer->deletions;
    return MAX(values, buffer->deletions);
}

uint64_t store_waiting_rows(const struct store *s)
{
    return without_larger(store_rows_of(&s->active) + store_rows_of(&s->writing_back),
                          s->active_parts,
                          s->writing_back_parts);
}

void store_owe(struct store *s, uint64_t bytes)
{
    s->owed_bytes += bytes;
}

static bool has_full_buffer(const struct store *s, uint64_t waiting)
{
    /* Apply must not wait before a write-back is due. */
    return waiting > STORE_WRITE_BUFFER_BYTES_MAX ||
           (waiting > 2 * s->options.write_back_bytes &&
            waiting > memory_share(s->env, SHARE_WRITE_BUFFER));
}

bool store_is_pressed(const struct store *s)
{
    /* On a full disk no write-back pays the debt, and deletions must still be applied. */
    bool owes_much = s->owed_bytes >= 2 * (uint64_t)STORE_OWED_BYTES && !store_lacks_space(s);
    return (s->turn_bytes > STORE_TURN_BYTES_MAX || owes_much ||
            has_full_buffer(s, s->active.bytes + s->writing_back.bytes)) &&
           !s->is_starting;
}

void store_delete(struct store *s, struct bytes key)
{
    write_buffer(s, key, NULL);
}

void store_retract(struct store *s, struct bytes key)
{
    omap_remove(&s->active, key);
}

void store_forget_deleted(struct store *s, struct bytes key)
{
    uint64_t hash = omap_hash(key, s->seed);
    struct omap_item item;
    struct blob *stored = NULL;
    ensure_slow(omap_get(&s->active, key, &item) && item.value == NULL);
    if (s->has_cache && row_cache_dismiss(&s->cache, key, hash, &stored) && stored == NULL &&
        !omap_get_hashed(&s->writing_back, key, hash, &item)) {
        reached("store: a row has come and gone between two write-backs");
        store_retract(s, key);
    }
}

/*
 * Reads check each drop, and so does RocksDB. So successive flushes of a database, whose ranges
 * adjoin, become one drop.
 */
static bool extend_drop(struct buf *drops, struct bytes from, struct bytes to)
{
    struct bytes start;
    struct bytes end;
    for (size_t at = 0; store_drops_next(buf_bytes(drops), &at, &start, &end);) {
        if (end.size == to.size && bytes_equal(end, from)) {
            memcpy(drops->data + at - end.size, to.data, to.size);
            return true;
        }
    }
    return false;
}

void store_drop(struct store *s, struct bytes from, struct bytes to)
{
    ensure(bytes_compare(from, to) < 0);
    if (!extend_drop(&s->drops, from, to)) {
        store_drops_append(&s->drops, from, to);
    }
    omap_remove_range(&s->active, from, to);
}

/* ---- reads ----------------------------------------------------------------------------------- */

bool store_may_miss(const struct store *s)
{
    return s->has_cache;
}

static enum status answer(struct blob *value, struct blob **out_value)
{
    if (value == NULL) {
        return STATUS_NOT_FOUND;
    }
    *out_value = value;
    return STATUS_OK;
}

static enum status get_without_waiting(struct store *s, struct bytes key, struct blob **out_value)
{
    const struct store_engine_ops *ops = s->engine->ops;
    if (ops->try_read == NULL || s->options.loop_read_us == NULL ||
        s->turn_read_us >= s->options.loop_read_us(s->options.owner, key)) {
        return ops->get(s->engine, key, out_value);
    }
    uint64_t began_us = env_now_us(s->env);
    enum status status = ops->try_read(s->engine, key, out_value);
    s->turn_read_us += env_now_us(s->env) - began_us;
    s->stats.fetches += status == STATUS_OK ? 1 : 0;
    return status;
}

/* Reads from the engine's memory (before store_ready also from disk) and caches the result. */
static enum status get_behind(struct store *s, struct bytes key, struct blob **out_value)
{
    struct blob *value = NULL;
    enum status status = get_without_waiting(s, key, &value);
    if (status == STATUS_NOT_CACHED && s->is_starting) {
        status = s->engine->ops->read(s->engine, key, &value);
    }
    if (status == STATUS_OK || status == STATUS_NOT_FOUND) {
        if (s->has_cache) {
            row_cache_put(&s->cache, key, value); /* NULL records that the row is absent. */
        } else if (value != NULL) {
            ensure(value->refs > 1); /* The engine keeps its own reference. */
            blob_unref(value);
        }
        return answer(value, out_value);
    }
    if (status != STATUS_NOT_CACHED && !s->is_starting) {
        store_fail(s, "read");
        return STATUS_NOT_CACHED;
    }
    return status;
}

/* Returns true if the write buffer knows the key. *out_value is NULL if deleted or dropped. */
static bool get_buffered(struct store *s, struct bytes key, uint64_t hash, struct blob **out_value)
{
    struct omap_item item = {0};
    struct bytes to;
    if (omap_get_hashed(&s->active, key, hash, &item) ||
        (s->drops.size > 0 && store_is_dropped(&s->drops, key, &to)) ||
        omap_get_hashed(&s->writing_back, key, hash, &item) ||
        (s->writing_back_drops.size > 0 && store_is_dropped(&s->writing_back_drops, key, &to))) {
        *out_value = item.value;
        return true;
    }
    return false;
}

enum status store_get(struct store *s, struct bytes key, struct blob **out_value)
{
    uint64_t hash = omap_hash(key, s->seed);
    struct blob *value = NULL;
    ensure_slow(s->options.is_read == NULL || s->options.is_read(key));
    if (get_buffered(s, key, hash, &value)) {
        return answer(value, out_value);
    }
    if (s->has_cache) {
        if (row_cache_get_hashed(&s->cache, key, hash, &value)) {
            s->stats.cache_hits++;
            return answer(value, out_value);
        }
        s->stats.cache_misses++;
    }
    return get_behind(s, key, out_value);
}

enum status store_peek(struct store *s, struct bytes key, struct blob **out_value)
{
    uint64_t hash = omap_hash(key, s->seed);
    struct blob *value = NULL;
    if (get_buffered(s, key, hash, &value) || row_cache_get_hashed(&s->cache, key, hash, &value)) {
        return answer(value, out_value);
    }
    return s->has_cache ? STATUS_NOT_CACHED : get_behind(s, key, out_value);
}

/* ---- the CPU cache --------------------------------------------------------------------------- */

/* gcc would drop a call of a function that only prefetches. */
__attribute__((always_inline)) static inline void warm_value(uintptr_t value)
{
    __builtin_prefetch((const void *)value);
    __builtin_prefetch((const void *)(value + CPU_LINE_BYTES));
    __builtin_prefetch((const void *)(value + (uintptr_t)2 * CPU_LINE_BYTES));
}

/* Returns a bit for each key that the write buffer or the row cache knows. */
static uint32_t look_up(struct store *s,
                        const struct bytes *keys,
                        unsigned count,
                        struct store_trail_key *out_keys)
{
    ensure(count <= STORE_PREFETCH_MAX);
    uint64_t hashes[STORE_PREFETCH_MAX];
    for (unsigned i = 0; i < count; i++) {
        hashes[i] = omap_hash(keys[i], s->seed);
    }
    if (count > 1) {
        omap_prefetch(&s->active, hashes, count);
        omap_prefetch(&s->writing_back, hashes, count);
    }
    uint32_t cached = 0;
    _Static_assert(STORE_PREFETCH_MAX <= 8 * sizeof cached, "each key has a bit");
    unsigned rest[STORE_PREFETCH_MAX]; /* the keys that the write buffer does not know */
    unsigned rest_count = 0;
    for (unsigned i = 0; i < count; i++) {
        struct blob *value = NULL;
        bool is_buffered = get_buffered(s, keys[i], hashes[i], &value);
        out_keys[i] = (struct store_trail_key){(uintptr_t)value, (uint32_t)hashes[i], is_buffered};
        if (is_buffered) {
            cached |= 1u << i;
        } else {
            hashes[rest_count] = hashes[i];
            rest[rest_count++] = i;
        }
    }
    if (rest_count > 1) {
        row_cache_prefetch(&s->cache, hashes, rest_count);
    }
    for (unsigned i = 0; i < rest_count; i++) {
        struct blob *value = NULL;
        if (row_cache_get_hashed(&s->cache, keys[rest[i]], hashes[i], &value)) {
            out_keys[rest[i]].value = (uintptr_t)value;
            cached |= 1u << rest[i];
        }
    }
    return cached;
}

uint32_t store_warm_cpu_cache(struct store *s, const struct bytes *keys, unsigned count)
{
    struct store_trail_key found[STORE_PREFETCH_MAX];
    uint32_t cached = look_up(s, keys, count, found);
    for (unsigned i = 0; i < count; i++) {
        warm_value(found[i].value);
    }
    return cached;
}

uint32_t store_trail_add(struct store *s,
                         struct store_trail *t,
                         const struct bytes *keys,
                         unsigned count)
{
    struct store_trail_key found[STORE_PREFETCH_MAX];
    uint32_t cached = look_up(s, keys, count, found);
    for (unsigned i = 0; i < count && t->count + i < STORE_TRAIL_KEYS_MAX; i++) {
        t->keys[t->count + i] = found[i];
    }
    t->count += count;
    return cached;
}

void store_warm_for_puts(struct store *s, const struct bytes *keys, unsigned count)
{
    ensure(count <= STORE_PREFETCH_MAX);
    uint64_t hashes[STORE_PREFETCH_MAX] = {0};
    for (unsigned i = 0; i < count; i++) {
        hashes[i] = omap_hash(keys[i], s->seed);
    }
    omap_prefetch(&s->active, hashes, count);
}

/* The tables of a short trail are still in the CPU cache. */
void store_warm_cpu_cache_fully(struct store *s, const struct bytes *keys, unsigned count)
{
    uint64_t hashes[STORE_PREFETCH_MAX] = {0};
    (void)store_warm_cpu_cache(s, keys, count);
    for (unsigned i = 0; i < count; i++) {
        hashes[i] = omap_hash(keys[i], s->seed);
    }
    row_cache_prefetch(&s->cache, hashes, count);
}

static void warm_next(struct store *s, struct store_trail *t, uint64_t end)
{
    uint64_t hashes[STORE_PREFETCH_MAX];
    uint64_t rest[STORE_PREFETCH_MAX];
    unsigned count = 0;
    unsigned rest_count = 0;
    do {
        const struct store_trail_key *key = &t->keys[t->warmed++];
        warm_value(key->value);
        hashes[count++] = key->hash;
        rest[rest_count] = key->hash;
        rest_count += key->is_buffered ? 0 : 1;
    } while (count < STORE_PREFETCH_MAX && t->warmed < end);
    if (t->count > STORE_PREFETCH_MAX) {
        omap_prefetch(&s->active, hashes, count);
        omap_prefetch(&s->writing_back, hashes, count);
        row_cache_prefetch(&s->cache, rest, rest_count);
    }
}

void store_trail_warm(struct store *s, struct store_trail *t, uint32_t step, uint32_t steps)
{
    uint64_t end = MIN(t->count, STORE_TRAIL_KEYS_MAX);
    while (t->warmed < end && t->warmed * steps < t->count * (step + 1)) {
        warm_next(s, t, end);
    }
}

/* ---- statistics ------------------------------------------------------------------------------ */

bool store_is_busy(const struct store *s)
{
    bool is_write_back_running = s->is_writing_back && !s->is_write_back_waiting;
    bool is_sync_running = s->is_syncing && !s->is_sync_waiting && !s->is_sync_write_back;
    return is_write_back_running || is_sync_running || s->is_compacting || s->jobs > 0 ||
           !list_is_empty(&s->read_jobs);
}

/* The bound varies with the write buffer. */
bool store_is_cache_full(const struct store *s)
{
    return s->cache.bytes > s->cache.bytes_max / 4 * 3;
}

uint64_t store_memory(const struct store *s)
{
    return s->lent_bytes + omap_memory(&s->active) + omap_memory(&s->writing_back) + s->cache.bytes;
}

uint64_t store_engine_memory(struct store *s)
{
    return s->engine->ops->memory(s->engine);
}

uint64_t store_disk_bytes(struct store *s)
{
    return s->engine->ops->disk_bytes(s->engine);
}
