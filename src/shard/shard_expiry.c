/*
 * Active expiry removes keys that no client asks for: the leader scans the expiry index and
 * proposes the due keys. The scan decides nothing (ORD-5). The entry carries the time, and each key
 * is checked again when the entry is applied.
 *
 * The leader scans ten times a second. If more keys are due than fit into one entry it continues
 * sooner, so that keys expire as fast as they can be written.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "data/slot.h"
#include "shard/shard_internal.h"

/* Holds the due keys that one scan found, which become one EXPIREDUE. */
struct due {
    struct buf keys; /* the keys, concatenated */
    size_t ends[SHARD_EXPIRY_KEYS];
    size_t count;
};

/* ---- one row of the index -------------------------------------------------------------------- */

#ifdef DOUGONG_SLOW_CHECKS
/* Returns true if the object exists with this expiry, or if its row is not cached. */
static bool fits_object(struct shard *s,
                        const struct keyspace *space,
                        struct bytes key,
                        uint64_t expires_ms)
{
    struct blob *row = NULL;
    struct object object;
    buf_clear(&s->row_key, SIZE_MAX);
    row_key_append(&s->row_key, space, key);
    enum status status = store_get(s->store, buf_bytes(&s->row_key), &row);
    return status == STATUS_NOT_CACHED ||
           (status == STATUS_OK && object_of_row(row, &object) == STATUS_OK &&
            object.expires_ms == expires_ms);
}
#endif

/*
 * Reads the first index row at or after `from`, appends its key to out_key, and advances `from`
 * past it. Returns NOT_FOUND at the end of the keyspace, or NOT_CACHED.
 */
static enum status next_row(struct shard *s,
                            const struct keyspace *space,
                            struct buf *from,
                            uint64_t *out_expires_ms,
                            struct buf *out_key)
{
    struct omap_item item;
    struct keyspace found;
    enum status status = store_seek(s->store, buf_bytes(from), ROW_KEY_SPACE_BYTES, &item);
    if (status != STATUS_OK) {
        return status;
    }
    size_t at = out_key->size;
    status = row_key_decode_expiry(item.key, &found, out_expires_ms, out_key);
    if (status != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    buf_clear(from, SIZE_MAX);
    buf_append_bytes(from, item.key);
    buf_append(from, "", 1);
    ensure_slow(
        fits_object(s, space, bytes_of(out_key->data + at, out_key->size - at), *out_expires_ms));
    (void)space;
    (void)at;
    return STATUS_OK;
}

/* ---- one database ---------------------------------------------------------------------------- */

/* Remembers the first row that a scan found as the start of the next scan. */
static void set_soonest(struct database *d, uint64_t expires_ms, struct bytes key)
{
    d->soonest_ms = expires_ms;
    d->soonest_slot = expires_ms != UINT64_MAX ? slot_of_key(key) : 0;
    d->soonest_hash = expires_ms != UINT64_MAX ? row_key_hash(key) : 0;
}

/*
 * Returns true once the scan has used up its time. Applying the result takes time too, and a leader
 * whose loop stalls sends no heartbeats.
 */
static bool is_late(const struct shard *s, uint64_t since_us)
{
    uint64_t scan_us = s->options.expiry_scan_us;
    return scan_us > 0 && env_now_us(s->env) - since_us >= scan_us;
}

/*
 * Collects keys until one is not due or a limit is reached (OK), or until a row is not cached
 * (NOT_CACHED). Returns CORRUPT if the index is empty although its counter is not 0.
 */
static enum status find_due(struct shard *s,
                            const struct keyspace *space,
                            uint64_t now_ms,
                            struct buf *from,
                            struct due *due)
{
    struct database *d = &s->databases[space->database];
    bool is_first = true;
    uint32_t locked = 0; /* This needs a limit too: a database lock covers every key. */
    uint64_t since_us = env_now_us(s->env);
    while (due->count < SHARD_EXPIRY_KEYS && due->keys.size < SHARD_EXPIRY_BYTES &&
           ((due->count == 0 && locked < SHARD_EXPIRY_KEYS) || !is_late(s, since_us))) {
        uint64_t expires_ms = UINT64_MAX;
        size_t before = due->keys.size;
        enum status status = next_row(s, space, from, &expires_ms, &due->keys);
        if (status != STATUS_OK && status != STATUS_NOT_FOUND) {
            return status;
        }
        if (is_first && status == STATUS_NOT_FOUND) {
            return STATUS_CORRUPT;
        }
        if (is_first) {
            set_soonest(d, expires_ms, buf_bytes(&due->keys));
            is_first = false;
        }
        if (status == STATUS_NOT_FOUND || expires_ms > now_ms) {
            due->keys.size = before;
            return STATUS_OK;
        }
        struct bytes key = bytes_of(due->keys.data + before, due->keys.size - before);
        if (shard_has_lock(s, space->database, key)) {
            reached("shard: a key that is due is locked");
            due->keys.size = before;
            locked++;
            continue;
        }
        due->ends[due->count++] = due->keys.size;
    }
    reached("shard: more keys due than one look takes");
    s->is_expiry_behind = true;
    return STATUS_OK;
}

static void propose_due(struct shard *s, uint8_t database, const struct due *due)
{
    struct bytes *keys = mem_alloc(due->count * sizeof keys[0]);
    for (size_t i = 0; i < due->count; i++) {
        size_t at = i > 0 ? due->ends[i - 1] : 0;
        keys[i] = bytes_of(due->keys.data + at, due->ends[i] - at);
    }
    s->expiry_proposal = shard_gather_own(s, COMMAND_ID_EXPIRE_DUE, database, keys, due->count);
    mem_free(keys);
}

/* Returns NOT_CACHED if no key was found because the row at `from` must be fetched first. */
static enum status expire_database(struct shard *s, uint8_t database, struct buf *from)
{
    struct keyspace space = shard_keyspace(s, database);
    const struct database *d = &s->databases[database];
    uint64_t wall_ms = env_wall_ms(s->env);
    uint64_t now_ms = wall_ms > s->time_ms ? wall_ms : s->time_ms;
    if (d->expiring == 0 || d->soonest_ms > now_ms) {
        return STATUS_OK;
    }
    struct due *due = mem_alloc_zero(sizeof *due);
    buf_init(&due->keys, SHARD_EXPIRY_BYTES + 2u * LIMIT_KEY_BYTES);
    (void)buf_reserve(&due->keys, 1); /* Even the empty key needs an address. */
    buf_clear(from, SIZE_MAX);
    row_key_append_expiry_from(from, &space, d->soonest_ms, d->soonest_slot, d->soonest_hash);
    enum status status = find_due(s, &space, now_ms, from, due);
    if (due->count > 0) {
        reached("shard: keys due that nobody asked for");
        propose_due(s, database, due);
        if (status == STATUS_NOT_CACHED) {
            s->is_expiry_behind = true; /* The row that is not cached may be due too. */
            status = STATUS_OK;
        }
    }
    buf_deinit(&due->keys);
    mem_free(due);
    return status;
}

/* ---- time ------------------------------------------------------------------------------------ */

static bool has_expiring(const struct shard *s)
{
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        if (s->databases[i].expiring > 0) {
            return true;
        }
    }
    return false;
}

static bool may_expire(const struct shard *s)
{
    return *s->options.is_expiring && replica_is_leader(s->replica) && !s->env->is_halted &&
           !s->is_expiry_fetching && s->expiry_proposal <= s->proposal_applied &&
           !shard_is_out_of_space(s);
}

/* Proposes the due keys of at most one database. The databases take turns at being first. */
static void expire(struct shard *s, bool may_fetch)
{
    struct buf from;
    uint64_t since_us = env_now_us(s->env);
    s->is_expiry_behind = false;
    buf_init(&from, ROW_KEY_BYTES_MAX + 1);
    for (unsigned i = 0; i < LIMIT_DATABASES && may_expire(s); i++) {
        uint8_t database = (uint8_t)((s->expiry_database + i) % LIMIT_DATABASES);
        enum status status = expire_database(s, database, &from);
        if (status == STATUS_NOT_CACHED && may_fetch && !s->env->is_halted) {
            s->is_expiry_fetching = true;
            shard_fetch_expiry(s, buf_bytes(&from));
        } else if (status != STATUS_OK && status != STATUS_NOT_CACHED) {
            shard_halt_damaged(s, status);
        }
    }
    buf_deinit(&from);
    s->expiry_took_us = env_now_us(s->env) - since_us;
}

static void start_timer(struct shard *s)
{
    uint64_t rest_ms = 1 + SHARD_EXPIRY_REST * s->expiry_took_us / 1000;
    bool is_hurried = s->is_expiry_behind && rest_ms < SHARD_EXPIRY_TICK_MS;
    env_timer_start(s->env, &s->expiry_timer, is_hurried ? rest_ms : SHARD_EXPIRY_TICK_MS);
}

void shard_expiry_fetched(struct shard *s)
{
    s->is_expiry_fetching = false;
    if (may_expire(s)) {
        expire(s, false); /* Any further fetch waits for the next tick. */
    }
    if (s->is_expiry_watched && s->is_expiry_behind) {
        start_timer(s);
    }
}

static void on_tick(struct env_timer *timer)
{
    struct shard *s = container_of(timer, struct shard, expiry_timer);
    s->is_expiry_watched = false;
    if (!*s->options.is_expiring || shard_is_out_of_space(s)) {
        s->is_expiry_behind = false; /* Expiry cannot run, so fast ticks are useless. */
    }
    if (has_expiring(s) && !s->is_stopped && may_expire(s)) {
        expire(s, true);
        s->expiry_database = (uint8_t)((s->expiry_database + 1) % LIMIT_DATABASES);
    }
    shard_watch_expiry(s);
}

void shard_watch_expiry(struct shard *s)
{
    if (s->is_expiry_watched || s->is_stopped || s->options.is_expiring == NULL ||
        !replica_is_leader(s->replica) || !has_expiring(s)) {
        return;
    }
    s->is_expiry_watched = true;
    s->expiry_timer.cb = on_tick;
    start_timer(s);
}
