/* This file writes the write buffer back to the engine and makes the result durable. */
#include "base/assert.h"
#include "base/mem.h"
#include "storage/store/store_internal.h"

/* Each turn moves this many rows from `writing_back` to the cache, in well under a millisecond. */
#define RETIRE_ROWS 512u
/* A turn moves this many rows instead when the next write-back is urgent. */
#define RETIRE_ROWS_HURRIED 4096u
/* In each turn, the row cache gives the engine at most this much of what that has borrowed. */
#define SHRINK_BYTES (128u * KIB)
/* Rows in the write buffer serve reads too, and may take this part of the cache's memory. */
#define WRITE_BUFFER_PART 4u
/* They count so many times, because their entries and the engine's batch hold the same bytes. */
#define WRITE_BUFFER_COPIES 3u
/* The row cache keeps this part of its memory, whatever it is asked to lend. */
#define KEPT_CACHE_PART 4u
/* An operation that failed on a full disk is retried after this delay. */
#define RETRY_US (200u * 1000u)

static struct store_batch batch_of(struct store *s)
{
    return (struct store_batch){.rows = &s->writing_back,
                                .derived = s->derived.count > 0 ? &s->derived : NULL,
                                .drops = buf_bytes(&s->writing_back_drops)};
}

/* ---- one write-back -------------------------------------------------------------------------- */

static bool is_beyond(const struct store *s, uint64_t times)
{
    return store_rows_of(&s->active) >= times * s->options.write_back_rows ||
           s->owed_bytes >= times * STORE_OWED_BYTES ||
           (s->options.write_back_bytes > 0 &&
            s->active.bytes >= times * s->options.write_back_bytes);
}

/* Freezes `active` as `writing_back`, and continues with an empty `active`. */
static void start_write_back(struct store *s, bool is_sync)
{
    ensure(!s->is_writing_back);
    ensure(s->writing_back.count == 0);
    ensure(s->writing_back_drops.size == 0);
    if (s->options.write_back_starts != NULL) {
        s->options.write_back_starts(s->options.owner, is_sync);
    }
    if (s->options.will_derive != NULL && s->options.will_derive(s->options.owner)) {
        s->deriving = store_snapshot_open(s);
    }
    s->owed_bytes = 0;
    reached("store: write buffer written back");
    s->is_write_back_wanted = false;
    struct omap emptied = s->writing_back; /* Its hash table is reused. */
    s->writing_back = s->active;
    s->active = emptied;
    s->writing_back_largest = s->active_largest;
    s->active_largest = 0;
    s->writing_back_parts = s->active_parts;
    s->active_parts = 0;
    struct buf empty = s->writing_back_drops;
    s->writing_back_drops = s->drops;
    s->drops = empty;
    s->stats.written_back_rows += s->writing_back.count;
}

size_t store_derivation_seek(const struct store_derivation *d, struct bytes key)
{
    size_t low = 0;
    for (size_t high = d->count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(d->rows[middle].key, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct omap_item *store_derivation_find(const struct store_derivation *d, struct bytes key)
{
    size_t at = store_derivation_seek(d, key);
    return at < d->count && bytes_equal(d->rows[at].key, key) ? &d->rows[at] : NULL;
}

/* An engine without a cache keeps all rows in memory anyway. */
enum status store_derivation_spill(struct store_derivation *d)
{
    struct store_engine *e = d->store->engine;
    struct omap none = {0};
    struct store_batch batch = {.rows = &none, .derived = d->derived};
    if (!d->store->has_cache) {
        return STATUS_OK;
    }
    enum status status = e->ops->write(e, &batch);
    if (status == STATUS_OK && e->ops->written != NULL) {
        e->ops->written(e, &batch);
    }
    if (status == STATUS_OK) {
        omap_deinit(d->derived);
    }
    omap_deinit(&none);
    return status;
}

static enum status derive(struct store *s)
{
    struct omap_item *rows = omap_items(&s->writing_back);
    struct store_derivation d = {s->deriving, rows, s->writing_back.count, &s->derived, s};
    enum status status = s->options.derive(s->options.owner, &d);
    mem_free(rows);
    return status == STATUS_OK ? status : STATUS_IO; /* It could not be tried again. */
}

/* A write-back that is tried again keeps the rows that it has derived. */
static void end_deriving(struct store *s)
{
    store_snapshot_close(s, s->deriving);
    s->deriving = NULL;
}

static void write_back_run(struct env_work *w)
{
    struct store *s = container_of(w, struct store, write_back_work);
    s->write_back_status = s->deriving != NULL ? derive(s) : STATUS_OK;
    if (s->write_back_status == STATUS_OK) {
        struct store_batch batch = batch_of(s);
        s->write_back_status = s->engine->ops->write(s->engine, &batch);
    }
}

static void submit_write_back(struct store *s)
{
    s->is_write_back_waiting =
        s->options.holds_write_back != NULL && s->options.holds_write_back(s->options.owner);
    if (s->is_write_back_waiting) {
        return;
    }
    /* The mem engine has no locks, so only the loop may read it. */
    if (!s->has_cache && s->deriving != NULL) {
        enum status status = derive(s);
        end_deriving(s);
        if (status != STATUS_OK) {
            store_fail(s, "read");
            return;
        }
    }
    env_work_submit(s->env, &s->write_back_work);
}

/* The engine has the batch. `writing_back` keeps serving reads until its rows are retired. */
static void write_back_ends(struct store *s)
{
    struct store_batch batch = batch_of(s);
    store_fetches_written_back(s);
    if (s->engine->ops->written != NULL) {
        s->engine->ops->written(s->engine, &batch);
    }
    s->stats.write_backs++;
    omap_deinit(&s->derived);
    if (s->options.written_back != NULL) {
        s->options.written_back(s->options.owner);
    }
}

/* Returns true if the write-back has found no space. It is then repeated later. */
static bool waits_for_space(struct store *s)
{
    s->is_write_back_refused = s->write_back_status == STATUS_NO_SPACE;
    if (s->is_write_back_refused) {
        s->stats.refusals++;
        s->is_write_back_waiting = true;
        store_wait_for_space(s);
    }
    return s->is_write_back_refused;
}

static void write_back_done(struct env_work *w)
{
    struct store *s = container_of(w, struct store, write_back_work);
    end_deriving(s);
    if (waits_for_space(s)) {
        return;
    }
    if (s->write_back_status != STATUS_OK) {
        store_fail(s, "written");
        return;
    }
    s->is_writing_back = false;
    if (s->is_sync_write_back) {
        s->is_sync_write_back = false;
        env_work_submit(s->env, &s->sync_work);
    }
    write_back_ends(s);
}

/* ---- after a write-back ---------------------------------------------------------------------- */

/*
 * Moves a row into the cache, unless store_get never reads it. A deletion only removes the cached
 * row. Caching deletions would fill the cache with keys that are never read again, such as consumed
 * queue items and short-lived replies of the client session table.
 */
static void retire_row(struct store *s, struct bytes key, struct blob *value)
{
    bool is_read = s->options.is_read == NULL || s->options.is_read(key);
    if (!s->has_cache || !is_read) {
        blob_unref(value);
    } else if (value == NULL) {
        row_cache_remove(&s->cache, key);
    } else {
        row_cache_put(&s->cache, key, value);
    }
}

/* Retires up to STORE_PREFETCH_MAX rows together, so that their waits for memory overlap. */
static void retire_some(struct store *s)
{
    struct blob *values[STORE_PREFETCH_MAX];
    uint64_t hashes[STORE_PREFETCH_MAX] = {0};
    size_t at[STORE_PREFETCH_MAX + 1] = {0};
    unsigned n = 0;
    buf_clear(&s->key, SIZE_MAX);
    for (; n < STORE_PREFETCH_MAX && omap_take(&s->writing_back, &s->key, &values[n]); n++) {
        at[n + 1] = s->key.size;
        hashes[n] = omap_hash(bytes_of(s->key.data + at[n], at[n + 1] - at[n]), s->seed);
    }
    row_cache_prefetch(&s->cache, hashes, n);
    for (unsigned i = 0; i < n; i++) {
        retire_row(s, bytes_of(s->key.data + at[i], at[i + 1] - at[i]), values[i]);
    }
}

/* Moves about rows_max written-back rows out of the write buffer. */
static void retire(struct store *s, uint64_t rows_max)
{
    for (uint64_t i = 0; i < rows_max && s->writing_back.count > 0; i += STORE_PREFETCH_MAX) {
        retire_some(s);
    }
}

uint64_t store_cache_to_lend(const struct store *s)
{
    uint64_t share = s->options.cache_bytes - s->engine->borrowed_bytes;
    return share - share / KEPT_CACHE_PART;
}

void store_lend_cache(struct store *s, uint64_t bytes)
{
    s->lent_bytes = bytes;
}

/* Releases the rows that callers could borrow during this turn. */
static void end_turn(struct store *s)
{
    s->turn_bytes = s->turn_read_us = s->turn_ordered = 0;
    store_seen_destroy_all(&s->seen);
    omap_deinit(&s->pinned);
    if (!s->is_writing_back) {
        buf_clear(&s->writing_back_drops, 0);
        bool is_hurried = s->is_write_back_wanted || s->is_sync_wanted || is_beyond(s, 2);
        retire(s, is_hurried ? RETIRE_ROWS_HURRIED : RETIRE_ROWS);
    }
    uint64_t share = s->options.cache_bytes - s->engine->borrowed_bytes;
    share -= MIN(s->lent_bytes, store_cache_to_lend(s));
    share -= MIN(WRITE_BUFFER_COPIES * store_waiting_bytes(s), share / WRITE_BUFFER_PART);
    /* Evicting all at once would stall the loop. */
    s->cache.bytes_max = MAX(share + SHRINK_BYTES, s->cache.bytes_max) - SHRINK_BYTES;
    row_cache_trim(&s->cache);
}

/* ---- a full disk ----------------------------------------------------------------------------- */

void store_wait_for_space(struct store *s)
{
    reached("store: the disk is full, tried again");
    s->retry_us = env_now_us(s->env) + RETRY_US;
}

bool store_lacks_space(const struct store *s)
{
    return s->is_write_back_refused || s->is_sync_refused;
}

/* Retrying is safe: a failed batch wrote nothing, and a failed or busy sync keeps its data. */
static void retry(struct store *s)
{
    if (env_now_us(s->env) < s->retry_us) {
        return;
    }
    if (s->is_write_back_waiting) {
        submit_write_back(s);
    }
    if (s->is_sync_waiting) {
        s->is_sync_waiting = false;
        env_work_submit(s->env, &s->sync_work);
    }
    store_writes_retry(s);
}

/* ---- turns ----------------------------------------------------------------------------------- */

void store_flush(struct store *s)
{
    if (s->env->is_halted) {
        return;
    }
    end_turn(s);
    store_start_fetches(s);
    retry(s);
    if (s->is_writing_back || s->writing_back.count > 0 || s->is_sync_unfinished) {
        return;
    }
    bool is_sync = s->is_sync_wanted && !s->is_syncing;
    if (!is_sync && !s->is_write_back_wanted && !is_beyond(s, 1)) {
        return;
    }
    s->engine->is_at_rest = is_sync && s->is_rest_wanted;
    if (is_sync) {
        s->is_sync_wanted = s->is_rest_wanted = false;
        s->is_syncing = true;
        s->is_sync_write_back = true;
    }
    start_write_back(s, is_sync);
    s->is_writing_back = true;
    submit_write_back(s);
}

enum status store_flush_now(struct store *s)
{
    ensure(s->is_starting);
    end_turn(s);
    if (s->is_writing_back || (!s->is_write_back_wanted && !is_beyond(s, 1))) {
        return STATUS_OK;
    }
    start_write_back(s, false);
    write_back_run(&s->write_back_work);
    end_deriving(s);
    s->is_writing_back = waits_for_space(s);
    if (s->write_back_status == STATUS_OK) {
        write_back_ends(s);
        retire(s, UINT64_MAX);
        end_turn(s);
    }
    return s->write_back_status;
}

void store_write_back_soon(struct store *s)
{
    s->is_write_back_wanted = true;
}

/* ---- syncing --------------------------------------------------------------------------------- */

void store_sync_soon(struct store *s)
{
    s->is_sync_wanted = true;
}

void store_rest(struct store *s)
{
    s->is_rest_wanted = true;
    store_sync_soon(s);
}

static void sync_run(struct env_work *w)
{
    struct store *s = container_of(w, struct store, sync_work);
    s->sync_status = s->engine->ops->sync(s->engine);
}

static void sync_done(struct env_work *w)
{
    struct store *s = container_of(w, struct store, sync_work);
    s->is_sync_unfinished = s->sync_status == STATUS_BUSY;
    s->is_sync_refused =
        s->sync_status == STATUS_NO_SPACE || (s->is_sync_refused && s->is_sync_unfinished);
    if (s->sync_status == STATUS_NO_SPACE || s->is_sync_unfinished) {
        s->stats.refusals += s->is_sync_unfinished ? 0 : 1;
        s->is_sync_waiting = true;
        store_wait_for_space(s);
        return;
    }
    if (s->sync_status != STATUS_OK) {
        store_fail(s, "synced");
        return;
    }
    s->is_syncing = false;
    s->stats.syncs++;
    if (s->options.synced != NULL) {
        s->options.synced(s->options.owner);
    }
}

void store_write_back_init(struct store *s)
{
    s->write_back_work = (struct env_work){.run = write_back_run, .done = write_back_done};
    s->sync_work = (struct env_work){.run = sync_run, .done = sync_done};
}
