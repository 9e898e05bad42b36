/*
 * Active expiry removes keys and fields that no client asks for: the leader scans the expiry index
 * and proposes the due keys. The scan decides nothing (ORD-5). The entry carries the time, and each
 * key is checked again when the entry is applied.
 *
 * The leader scans ten times a second. If more keys are due than fit into one entry it continues
 * sooner, so that keys expire as fast as they can be written.
 */
#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "model/keyspace/bands.h"
#include "shard/reads/reads.h"
#include "shard/upkeep/parts.h"

/*
 * While more keys are due than fit into an entry, the next scan follows once that entry is applied.
 * To leave the loop to other work, it first rests for this multiple of the last scan's duration.
 */
#define SHARD_EXPIRY_REST 6u
/* A row that is this late has outlived a scan, as that of a hash with many expired fields does. */
#define OVERDUE_MS (2u * SHARD_EXPIRY_TICK_MS)

/* A scan visits the bands of one database. The due keys that it finds become one EXPIREDUE. */
struct scan {
    struct keyspace space;
    uint64_t now_ms;
    uint64_t since_us;
    struct buf from;   /* where the current band goes on */
    struct buf missed; /* each `from` whose row is not cached (store_keys_append) */
    uint32_t locked;   /* due keys that were passed over */
    struct buf keys;   /* the due keys, concatenated */
    size_t count;
    size_t ends[SHARD_EXPIRY_KEYS];
};

/* ---- proposals ------------------------------------------------------------------------------- */

bool shard_expiry_must_wait(struct shard *s, uint8_t database, struct bytes key)
{
    return lock_queue_is_taken(s, database, key) ||
           script_key_is_held(s, database, key, UINT64_MAX);
}

static uint64_t propose(struct shard *s, uint8_t database, const struct bytes *keys, size_t count)
{
    uint64_t proposal = shard_gather_own(s, COMMAND_ID_EXPIRE_DUE, database, keys, count);
    for (size_t i = 0; i < count; i++) {
        script_keys_note_key(s, database, keys[i], proposal);
    }
    return proposal;
}

/* A rewind holds up all writes until the due keys are gone, so it cannot wait for pops (WAIT-8). */
static bool is_kept_for_waiters(const struct shard *s, uint8_t database, struct bytes key)
{
    return s->state.level >= LEVEL_LATE_POPS && !s->rewind.is_wanted &&
           shard_waiters_of(s, database, key).may_pop;
}

/* The time of any entry hides a due key from readers, so a row that a pop needs can stay. */
uint64_t shard_expire_key(struct shard *s, uint8_t database, struct bytes key)
{
    return is_kept_for_waiters(s, database, key)
               ? shard_gather_level(s, s->state.level)
               : shard_gather_own(s, COMMAND_ID_EXPIRE_DUE, database, &key, 1);
}

uint64_t shard_expire_listed(struct shard *s, uint8_t database, struct bytes keys)
{
    struct bytes due[SHARD_EXPIRY_KEYS];
    size_t count = 0;
    for (struct decoder d = decoder_of(keys); d.rest.size > 0 && count < SHARD_EXPIRY_KEYS;) {
        due[count] = decode_sized(&d);
        bool stays = shard_expiry_must_wait(s, database, due[count]) ||
                     is_kept_for_waiters(s, database, due[count]);
        count += stays ? 0 : 1;
    }
    return count > 0 ? propose(s, database, due, count) : 0;
}

/* Each EXPIREDUE may purge, so the readers of one hash share one. */
uint64_t shard_expire_fields(struct shard *s, uint8_t database, struct bytes key)
{
    uint64_t hash = omap_hash(key, database);
    size_t at = hash % SHARD_EXPIRY_ASKED;
    if (s->expiry->asked[at].hash != hash ||
        s->expiry->asked[at].proposal <= s->proposals.applied) {
        s->expiry->asked[at].hash = hash;
        s->expiry->asked[at].proposal = propose(s, database, &key, 1);
    }
    return s->expiry->asked[at].proposal;
}

/* ---- one row of the index -------------------------------------------------------------------- */

#ifdef DOUGONG_SLOW_CHECKS
/* Returns true if the object exists with this expiry, or if its row is not cached. */
static bool fits_object(struct shard *s, uint8_t database, struct bytes key, uint64_t expires_ms)
{
    struct blob *row = NULL;
    struct object object;
    enum status status = store_get(s->store, shard_row_key(s, database, key), &row);
    return status == STATUS_NOT_CACHED ||
           (status == STATUS_OK && object_of_row(row, &object) == STATUS_OK &&
            object_due_ms(&object) == expires_ms);
}
#endif

/*
 * Reads the band's next row, appends its key to scan->keys, and advances scan->from past it.
 * Returns NOT_FOUND at the end of the band, or NOT_CACHED.
 */
static enum status next_row(struct shard *s, struct scan *scan, unsigned band, uint64_t *out_ms)
{
    struct omap_item item;
    struct keyspace found;
    enum status status =
        store_seek(s->store, buf_bytes(&scan->from), row_key_band_bytes(band), &item);
    if (status != STATUS_OK) {
        return status;
    }
    if (row_key_decode_expiry(item.key, &found, out_ms, &scan->keys) != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    buf_clear(&scan->from, SIZE_MAX);
    buf_append_bytes(&scan->from, item.key);
    buf_append(&scan->from, "", 1);
    return row_key_band(item.key) == band ? STATUS_OK : STATUS_NOT_FOUND;
}

/* ---- one database ---------------------------------------------------------------------------- */

/*
 * A scan also ends when it has used up its time. Applying the result takes time too, and a leader
 * whose loop stalls sends no heartbeats. Locked keys count, as a database lock covers every key.
 */
static bool is_full(const struct shard *s, const struct scan *scan)
{
    uint64_t scan_us = s->options.expiry_scan_us;
    return scan->count == SHARD_EXPIRY_KEYS || scan->keys.size >= SHARD_EXPIRY_BYTES ||
           ((scan->count > 0 || scan->locked >= SHARD_EXPIRY_KEYS) && scan_us > 0 &&
            env_now_us(s->env) - scan->since_us >= scan_us);
}

/*
 * Collects the band's due keys. Returns BUSY if the scan is full before that, NOT_CACHED, or
 * CORRUPT if the index has fewer rows than its counter says.
 */
static enum status scan_band(struct shard *s, struct scan *scan, unsigned band, struct front *front)
{
    uint64_t rows = s->state.databases[scan->space.database].bands[band].expiring;
    if (rows == 0 || front->first.ms > scan->now_ms) {
        return STATUS_OK;
    }
    buf_clear(&scan->from, SIZE_MAX);
    row_key_append_expiry_from(&scan->from, &scan->space, band, front->first);
    for (uint64_t passed = 0; passed < rows; passed++) {
        uint64_t ms = 0;
        size_t before = scan->keys.size;
        enum status status = is_full(s, scan) ? STATUS_BUSY : next_row(s, scan, band, &ms);
        if (status != STATUS_OK) {
            return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
        }
        struct bytes key = bytes_of(scan->keys.data + before, scan->keys.size - before);
        ensure_slow(fits_object(s, scan->space.database, key, ms));
        front_note(front, (struct expiry_point){.ms = ms, .place = place_of_key(key)}, passed);
        if (ms > scan->now_ms) {
            scan->keys.size = before;
            break;
        }
        if (shard_expiry_must_wait(s, scan->space.database, key) ||
            is_kept_for_waiters(s, scan->space.database, key)) {
            reached("shard: a key that is due is locked");
            scan->keys.size = before;
            scan->locked++;
        } else {
            scan->ends[scan->count++] = scan->keys.size;
            s->expiry->is_behind = s->expiry->is_behind || scan->now_ms - ms > OVERDUE_MS;
        }
    }
    return STATUS_OK;
}

/* The bands take turns at being first, so that a busy one starves no other. */
static enum status scan_bands(struct shard *s, struct scan *scan)
{
    struct fronts *fronts = bands_fronts(&s->apply.view, scan->space.database);
    enum status status = STATUS_OK;
    for (unsigned i = 0; i < BAND_END && status == STATUS_OK; i++) {
        unsigned band = (fronts->turn + i) % BAND_END;
        status = scan_band(s, scan, band, &fronts->bands[band]);
        if (status == STATUS_NOT_CACHED) {
            store_keys_append(&scan->missed, buf_bytes(&scan->from));
            status = STATUS_OK;
        } else if (status == STATUS_BUSY) {
            reached("shard: more keys due than one look takes");
            s->expiry->is_behind = true;
            fronts->turn = i > 0 ? band : band + 1;
            return STATUS_OK;
        }
    }
    return status;
}

static void propose_due(struct shard *s, const struct scan *scan)
{
    struct bytes *keys = mem_alloc(scan->count * sizeof keys[0]);
    for (size_t i = 0; i < scan->count; i++) {
        size_t at = i > 0 ? scan->ends[i - 1] : 0;
        keys[i] = bytes_of(scan->keys.data + at, scan->ends[i] - at);
    }
    reached("shard: keys due that nobody asked for");
    ensure(s->expiry->proposal <= s->proposals.applied);
    s->expiry->proposal = propose(s, scan->space.database, keys, scan->count);
    s->expiry->is_behind =
        s->expiry->is_behind || scan->missed.size > 0; /* Those may be due too. */
    mem_free(keys);
}

/* Proposes the due keys of a database. If it finds none, it may fetch the rows that it has missed.
 */
static void expire_database(struct shard *s, uint8_t database, bool may_fetch)
{
    struct scan *scan = mem_alloc_zero(sizeof *scan);
    scan->space = shard_keyspace(s, database);
    scan->now_ms = shard_now_ms(s);
    scan->since_us = env_now_us(s->env);
    buf_init(&scan->from, ROW_KEY_BYTES_MAX + 1);
    buf_init(&scan->missed, BUF_UNBOUNDED);
    buf_init(&scan->keys, SHARD_EXPIRY_BYTES + 2u * LIMIT_KEY_BYTES);
    (void)buf_reserve(&scan->keys, 1); /* Even the empty key needs an address. */
    enum status status = scan_bands(s, scan);
    if (status != STATUS_OK) {
        shard_halt_damaged(s, status);
    } else if (scan->count > 0) {
        propose_due(s, scan);
    } else if (scan->missed.size > 0 && may_fetch && !s->env->is_halted) {
        s->expiry->is_fetching = true;
        shard_fetch_expiry(s, buf_bytes(&scan->missed));
    }
    buf_deinit(&scan->from);
    buf_deinit(&scan->missed);
    buf_deinit(&scan->keys);
    mem_free(scan);
}

/* ---- time ------------------------------------------------------------------------------------ */

static bool has_expiring(const struct shard *s)
{
    for (unsigned i = 0; i < LIMIT_DATABASES && !loading_is_closed(&s->state.load); i++) {
        if (s->state.databases[i].expiring > 0) {
            return true;
        }
    }
    return false;
}

/* Nothing has expired in a closed group (LOAD-5). */
bool shard_may_have_expired(struct shard *s)
{
    for (uint8_t i = 0; i < LIMIT_DATABASES && !loading_is_closed(&s->state.load); i++) {
        const struct database *d = &s->state.databases[i];
        for (unsigned band = 0; d->expiring > 0 && band < BAND_END; band++) {
            if (d->bands[band].expiring > 0 &&
                bands_fronts(&s->apply.view, i)->bands[band].first.ms <= s->state.time_ms) {
                return true;
            }
        }
    }
    return false;
}

static bool is_active(const struct shard *s)
{
    bool is_paused = s->options.is_paused != NULL && *s->options.is_paused;
    return (*s->options.is_expiring && !is_paused) || s->rewind.is_wanted;
}

static bool may_expire(const struct shard *s)
{
    return is_active(s) && replica_is_leader(s->replica) && !s->env->is_halted &&
           !s->expiry->is_fetching && s->expiry->proposal <= s->proposals.applied &&
           !shard_is_out_of_space(s);
}

/* Proposes the due keys of at most one database. The databases take turns at being first. */
static void expire(struct shard *s, bool may_fetch)
{
    uint64_t since_us = env_now_us(s->env);
    s->expiry->is_behind = false;
    for (unsigned i = 0; i < LIMIT_DATABASES && may_expire(s); i++) {
        uint8_t database = (uint8_t)((s->expiry->database + i) % LIMIT_DATABASES);
        if (s->state.databases[database].expiring > 0) {
            expire_database(s, database, may_fetch);
        }
    }
    s->expiry->took_us = env_now_us(s->env) - since_us;
}

static shard_fn on_tick;

static void start_timer(struct shard *s)
{
    uint64_t rest_ms = 1 + SHARD_EXPIRY_REST * s->expiry->took_us / 1000;
    bool is_hurried =
        (s->expiry->is_behind || s->rewind.holds_writes) && rest_ms < SHARD_EXPIRY_TICK_MS;
    shard_timer_start(s, &s->expiry->timer, on_tick, is_hurried ? rest_ms : SHARD_EXPIRY_TICK_MS);
}

void shard_expiry_fetched(struct shard *s)
{
    ensure(s->expiry->is_fetching);
    s->expiry->is_fetching = false;
    if (has_expiring(s) && may_expire(s)) {
        expire(s, false); /* Any further fetch waits for the next tick. */
    }
    if (shard_timer_runs(&s->expiry->timer) && s->expiry->is_behind) {
        start_timer(s);
    }
}

static void on_tick(struct shard *s)
{
    if (!is_active(s) || shard_is_out_of_space(s)) {
        s->expiry->is_behind = false; /* Expiry cannot run, so fast ticks are useless. */
    }
    if (has_expiring(s) && may_expire(s)) {
        expire(s, true);
        s->expiry->database = (uint8_t)((s->expiry->database + 1) % LIMIT_DATABASES);
    }
    shard_watch_expiry(s);
}

static bool lacks_timer(const struct shard *s)
{
    return !shard_timer_runs(&s->expiry->timer) && s->options.is_expiring != NULL &&
           replica_is_leader(s->replica) && has_expiring(s);
}

void shard_watch_expiry(struct shard *s)
{
    if (lacks_timer(s)) {
        start_timer(s);
    }
}

void shard_limit_expiry_scans(struct shard *s, uint64_t scan_us)
{
    s->options.expiry_scan_us = scan_us;
}

void shard_expiry_check(const struct shard *s)
{
    ensure(s->progress.is_inside || !lacks_timer(s));
}
