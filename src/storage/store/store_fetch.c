/* Workers read the rows that are not cached, so that the loop never waits for the disk. */
#include "base/assert.h"
#include "base/mem.h"
#include "storage/store/store_internal.h"

/*
 * A seek reads ahead, because the write buffer may have deleted the first rows. If it has deleted
 * all of them, the next job gets a list of deleted keys to skip (hidden). If that is still not
 * enough, as with dropped ranges, each further job reads ROWS_AHEAD_GROWTH times as many rows, so a
 * seek needs few turns.
 */
#define ROWS_AHEAD_MIN 64u
#define ROWS_AHEAD_MAX 4096u
#define ROWS_AHEAD_GROWTH 32u
/*
 * Sorting a full write buffer at once would stall the loop, so all fetches of a turn share this
 * many rows. Each may take a few more, so that none waits for the others without end.
 */
#define TURN_ORDERED_ROWS 8192u
#define OWN_ORDERED_ROWS 128u

void store_fetch_add(struct store_fetch *f, struct bytes key)
{
    ensure(!f->is_running);
    if (f->keys.size_max == 0) {
        buf_init(&f->keys, BUF_UNBOUNDED);
    }
    store_keys_append(&f->keys, key);
    f->count++;
}

size_t store_fetch_count(const struct store_fetch *f)
{
    return f->count;
}

static bool has_more(const struct store_fetch *f)
{
    return f->keys_read < f->keys.size;
}

static struct bytes next_key(const struct store_fetch *f, size_t *at)
{
    struct bytes key;
    bool is_there = store_keys_next(buf_bytes(&f->keys), at, &key);
    ensure(is_there);
    return key;
}

/* ---- worker ---------------------------------------------------------------------------------- */

static enum status read_ahead(struct store_fetch *f, struct bytes from)
{
    struct store_engine *engine = f->store->engine;
    struct store_seen *seen = mem_alloc_zero(sizeof *seen);
    struct buf to = buf_empty(BUF_UNBOUNDED);
    buf_init(&seen->from, BUF_UNBOUNDED);
    buf_append_bytes(&seen->from, from);
    seen->same_bytes = f->same_bytes;
    list_append(&f->found, &seen->link);
    store_append_end(&to, bytes_of(from.data, f->same_bytes));
    struct store_scan scan = {
        .from = from,
        .to = buf_bytes(&to),
        .bytes_max = STORE_HEADS_READ_BYTES,
        .heads_max = f->rows_ahead,
        .hidden = buf_bytes(&f->hidden),
    };
    enum status status = engine->ops->read_range(engine, &scan, &seen->rows, &seen->is_end);
    buf_deinit(&to);
    return status;
}

static void seek_run(struct env_work *w)
{
    struct store_fetch *f = container_of(w, struct store_fetch, work);
    f->status = STATUS_OK;
    if (!f->store->has_cache) {
        return; /* All rows are in memory anyway. */
    }
    for (unsigned i = 0; i < STORE_READ_KEYS_MAX && has_more(f) && f->status == STATUS_OK; i++) {
        f->status = read_ahead(f, next_key(f, &f->keys_read));
    }
}

/* ---- loop ------------------------------------------------------------------------------------ */

void store_fetches_written_back(struct store *s)
{
    list_each(link, &s->fetches) {
        struct store_fetch *f = container_of(link, struct store_fetch, link);
        f->is_stale = true;
        size_t at = 0;
        for (size_t i = 0; i < f->count && !f->is_seek; i++) {
            struct bytes key = next_key(f, &at);
            struct omap_item item;
            if (omap_get(&s->writing_back, key, &item)) {
                reached("store: a write-back overtakes a fetch");
                omap_put(&f->newer, key, item.value != NULL ? blob_ref(item.value) : NULL);
            }
        }
    }
}

/* Caches the fetched rows. A row that is already cached stays: it is as new and may be borrowed. */
static void keep_rows(struct store_fetch *f)
{
    struct store *s = f->store;
    omap_each(item, &f->newer) {
        omap_put(&f->rows, item.key, item.value != NULL ? blob_ref(item.value) : NULL);
    }
    omap_deinit(&f->newer);
    struct blob *value = NULL;
    for (s->key.size = 0; omap_take(&f->rows, &s->key, &value); s->key.size = 0) {
        row_cache_add(&s->cache, buf_bytes(&s->key), value);
    }
    omap_deinit(&f->rows);
}

static uint64_t clamp_ahead(uint64_t rows)
{
    rows = MAX(rows, ROWS_AHEAD_MIN);
    return MIN(rows, ROWS_AHEAD_MAX);
}

/* Returns true if the rows read answer every seek. Otherwise adds the keys to continue from. */
static bool keep_seen(struct store_fetch *f)
{
    struct store *s = f->store;
    struct list others;
    list_take_all(&others, &s->seen);
    list_move_all(&s->seen, &f->found);
    size_t size = f->keys.size;
    size_t count = f->count;
    size_t at = 0;
    s->is_judging = true;
    for (size_t i = 0; i < count; i++) {
        struct omap_item item;
        uint64_t left = f->passed_max > 0 ? f->passed_max : UINT64_MAX;
        if (store_step(s, next_key(f, &at), f->same_bytes, &left, &item) == STATUS_NOT_CACHED &&
            !s->env->is_halted) {
            store_fetch_add(f, buf_bytes(&s->needed));
        }
    }
    s->is_judging = false;
    f->count = count;
    if (f->keys.size > size) {
        reached("store: a seek goes on behind rows deleted in the write buffer");
        list_move_all(&f->found, &s->seen);
        bool is_again = f->keys_read > f->keys_given;
        f->rows_ahead = is_again ? clamp_ahead(f->rows_ahead * ROWS_AHEAD_GROWTH) : f->rows_ahead;
    }
    list_move_all(&s->seen, &others);
    return f->keys.size == size;
}

/*
 * The list of hidden keys is built only at submission, because many fetches may be queued. It
 * starts at the first seek. One that continues far from there reads more rows instead.
 */
static void take_hidden(struct store_fetch *f)
{
    size_t at = f->keys_read;
    struct bytes from = next_key(f, &at);
    store_append_hidden(f->store, from, f->same_bytes, f->passed_max, &f->hidden);
}

struct env_work *store_fetch_seek_job(struct store_fetch *f)
{
    if (f->keys_read >= f->keys_given && has_more(f)) {
        take_hidden(f);
    }
    return &f->work;
}

/* ---- results --------------------------------------------------------------------------------- */

/* Returns false if rows are left. The fetch then comes back, after a job with nothing to do. */
static bool order_write_buffer(struct store_fetch *f)
{
    struct store *s = f->store;
    size_t at = 0;
    size_t allowed = OWN_ORDERED_ROWS + TURN_ORDERED_ROWS - s->turn_ordered;
    size_t left = allowed;
    bool is_done = true;
    for (size_t i = 0; i < f->count && is_done; i++) {
        struct bytes name = bytes_of(next_key(f, &at).data, f->same_bytes);
        is_done = omap_order_some(&s->writing_back, name, &left) &&
                  omap_order_some(&s->active, name, &left);
    }
    s->turn_ordered = MIN(s->turn_ordered + allowed - left, TURN_ORDERED_ROWS);
    return is_done;
}

static bool is_complete(struct store_fetch *f)
{
    if (f->is_stale) {
        reached("store: a write-back overtakes a seek");
        store_seen_destroy_all(&f->found);
        f->keys.size = f->keys_given; /* The skipped rows are now deleted in the engine. */
        f->keys_read = 0;
        f->is_stale = false;
        list_remove(&f->link);
        return false;
    }
    return order_write_buffer(f) && keep_seen(f);
}

static void finish(struct store_fetch *f)
{
    f->is_running = false;
    list_remove(&f->link);
    f->store->jobs--;
    f->done(f);
}

void store_fetch_end(struct store_fetch *f)
{
    f->store->stats.fetches += f->rows.count;
    if (f->is_once) {
        omap_order(&f->rows, bytes_of("", 0));
    } else if (f->store->has_cache) {
        keep_rows(f);
    }
    finish(f);
}

static void seek_done(struct env_work *w)
{
    struct store_fetch *f = container_of(w, struct store_fetch, work);
    struct store *s = f->store;
    f->is_running = false;
    s->queues[f->priority].running--;
    buf_clear(&f->hidden, 0);
    if (f->status != STATUS_OK) {
        store_fail(s, "read");
    } else if (s->has_cache && (has_more(f) || !is_complete(f))) {
        store_queue_add(f);
    } else {
        store_queue_serve(s, f->priority);
        finish(f);
    }
}

void store_fetch_start(struct store *s, struct store_fetch *f)
{
    ensure(!f->is_running);
    ensure(f->done != NULL);
    ensure(f->rows.count == 0 && (f->count > 0 || f->is_seek));
    f->store = s;
    f->work = (struct env_work){.run = seek_run, .done = seek_done};
    f->keys_taken = 0;
    f->keys_read = 0;
    f->keys_given = f->keys.size;
    f->rows_ahead = clamp_ahead(f->rows_wanted);
    if (f->shares_rows) {
        f->rows_ahead = (f->rows_ahead + f->count - 1) / f->count;
    }
    buf_init(&f->hidden, BUF_UNBOUNDED);
    f->is_stale = false;
    omap_init(&f->rows);
    f->rows.seed = s->seed;
    omap_init(&f->newer);
    list_init(&f->found);
    list_init(&f->link);
    list_init(&f->queued);
    s->jobs++;
    store_queue_add(f);
}

void store_fetch_deinit(struct store_fetch *f)
{
    buf_deinit(&f->keys);
    buf_deinit(&f->hidden);
    omap_deinit(&f->rows);
    omap_deinit(&f->newer);
    if (f->found.next != NULL) {
        store_seen_destroy_all(&f->found);
    }
    *f = (struct store_fetch){
        .done = f->done,
        .priority = f->priority,
        .is_seek = f->is_seek,
        .shares_rows = f->shares_rows,
        .same_bytes = f->same_bytes,
        .rows_wanted = f->rows_wanted,
        .passed_max = f->passed_max,
        .bytes_max = f->bytes_max,
    };
}
