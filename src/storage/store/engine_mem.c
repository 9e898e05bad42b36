/*
 * The mem engine keeps all rows in one ordered map. For the simulator it also writes to a medium,
 * which keeps what a real engine would have after a crash: the rows of completed syncs and a prefix
 * of the later batches.
 */
#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/prng.h"
#include "storage/store/engine.h"

/* ---- the medium ------------------------------------------------------------------------------ */

struct medium_batch {
    struct list link; /* in store_medium.pending, oldest first */
    struct omap rows;
    struct buf drops;
};

struct store_medium {
    struct omap rows;   /* synced */
    struct omap rotten; /* keys of `rows` with a simulated checksum mismatch */
    struct list pending;
    size_t pending_count;
    uint64_t bytes_max; /* 0: no limit */
};

struct store_medium *store_medium_create(void)
{
    struct store_medium *m = mem_alloc_zero(sizeof *m);
    list_init(&m->pending);
    return m;
}

static void batch_destroy(struct store_medium *m, struct medium_batch *b)
{
    list_remove(&b->link);
    m->pending_count--;
    omap_deinit(&b->rows);
    buf_deinit(&b->drops);
    mem_free(b);
}

void store_medium_wipe(struct store_medium *m)
{
    store_medium_crash(m, 0);
    omap_deinit(&m->rows);
    omap_deinit(&m->rotten);
}

void store_medium_copy(struct store_medium *to, const struct store_medium *from)
{
    ensure(to->rows.count == 0 && to->pending_count == 0);
    omap_each(item, &from->rows) {
        omap_put(&to->rows, item.key, blob_ref(item.value));
    }
}

void store_medium_destroy(struct store_medium *m)
{
    if (m != NULL) {
        store_medium_wipe(m);
        mem_free(m);
    }
}

size_t store_medium_pending(const struct store_medium *m)
{
    return m->pending_count;
}

uint64_t store_medium_bytes(const struct store_medium *m)
{
    uint64_t bytes = m->rows.bytes;
    list_each(link, &m->pending) {
        bytes += container_of(link, struct medium_batch, link)->rows.bytes;
    }
    return bytes;
}

void store_medium_limit(struct store_medium *m, uint64_t bytes_max)
{
    m->bytes_max = bytes_max;
}

bool store_medium_rot(struct store_medium *m, uint64_t nth)
{
    if (m->rows.count == 0) {
        return false;
    }
    const struct omap_node *at = NULL;
    struct omap_item item;
    for (uint64_t i = 0; i <= nth % m->rows.count; i++) {
        bool is_there = omap_next(&m->rows, &at, &item);
        ensure(is_there);
    }
    omap_put(&m->rotten, item.key, NULL);
    return true;
}

static void remove_dropped(struct omap *rows, struct bytes drops)
{
    struct bytes from;
    struct bytes to;
    for (size_t at = 0; store_drops_next(drops, &at, &from, &to);) {
        omap_remove_range(rows, from, to);
    }
}

/* Applies the drops and then the rows, so rows win. The batch keeps its own references. */
static void apply(struct omap *rows, struct omap *rotten, struct omap *batch, struct bytes drops)
{
    remove_dropped(rows, drops);
    remove_dropped(rotten, drops);
    omap_each(item, batch) {
        omap_remove(rotten, item.key);
        if (item.value == NULL) {
            omap_remove(rows, item.key);
        } else {
            omap_put(rows, item.key, blob_flat(item.value));
        }
    }
}

static void medium_merge_first(struct store_medium *m)
{
    struct medium_batch *b = container_of(m->pending.next, struct medium_batch, link);
    apply(&m->rows, &m->rotten, &b->rows, buf_bytes(&b->drops));
    batch_destroy(m, b);
}

void store_medium_crash(struct store_medium *m, size_t keep)
{
    ensure(keep <= m->pending_count);
    for (size_t i = 0; i < keep; i++) {
        medium_merge_first(m);
    }
    while (!list_is_empty(&m->pending)) {
        batch_destroy(m, container_of(m->pending.next, struct medium_batch, link));
    }
}

static void copy_rows(struct omap *to, struct omap *from)
{
    omap_order(from, bytes_of(NULL, 0));
    omap_each(item, from) {
        omap_put(to, item.key, item.value != NULL ? blob_ref(item.value) : NULL);
    }
}

static enum status medium_append(struct store_medium *m, const struct store_batch *batch)
{
    if (m->bytes_max > 0 && store_medium_bytes(m) + store_batch_bytes(batch) > m->bytes_max) {
        return STATUS_IO;
    }
    struct medium_batch *b = mem_alloc_zero(sizeof *b);
    buf_init(&b->drops, BUF_UNBOUNDED);
    buf_append_bytes(&b->drops, batch->drops);
    copy_rows(&b->rows, batch->rows);
    if (batch->derived != NULL) {
        copy_rows(&b->rows, batch->derived);
    }
    list_append(&m->pending, &b->link);
    m->pending_count++;
    return STATUS_OK;
}

/* Returns true if a batch that is not synced yet has overwritten or dropped the row. */
static bool is_rewritten(const struct store_medium *m, struct bytes key)
{
    list_each(link, &m->pending) {
        const struct medium_batch *b = container_of(link, struct medium_batch, link);
        struct bytes to;
        if (omap_has(&b->rows, key) || store_is_dropped(&b->drops, key, &to)) {
            return true;
        }
    }
    return false;
}

/* ---- the engine ------------------------------------------------------------------------------ */

struct store_engine_snapshot {
    struct list link;  /* in engine_mem.snapshots */
    struct omap older; /* old values of rows changed since opening; NULL: did not exist */
};

struct engine_mem {
    struct store_engine base;
    struct omap rows;
    struct store_medium *medium; /* NULL: none */
    struct list snapshots;
    struct prng prng;
    unsigned miss_per_mille;
};

static struct engine_mem *mem_of(struct store_engine *e)
{
    return (struct engine_mem *)(void *)e;
}

static bool is_missed(struct engine_mem *e)
{
    return e->miss_per_mille > 0 && prng_chance(&e->prng, e->miss_per_mille);
}

static bool is_rotten(const struct engine_mem *e, struct bytes key)
{
    return e->medium != NULL && e->medium->rotten.count > 0 && omap_has(&e->medium->rotten, key) &&
           !is_rewritten(e->medium, key);
}

static enum status mem_read(struct store_engine *base, struct bytes key, struct blob **out_value)
{
    struct engine_mem *e = mem_of(base);
    struct omap_item item;
    if (!omap_get(&e->rows, key, &item)) {
        return STATUS_NOT_FOUND;
    }
    if (is_rotten(e, key)) {
        return STATUS_CORRUPT;
    }
    *out_value = blob_ref(item.value);
    return STATUS_OK;
}

static enum status mem_get(struct store_engine *base, struct bytes key, struct blob **out_value)
{
    return is_missed(mem_of(base)) ? STATUS_NOT_CACHED : mem_read(base, key, out_value);
}

static enum status mem_seek(struct store_engine *base,
                            struct bytes from,
                            struct buf *out_key,
                            struct blob **out_value)
{
    struct engine_mem *e = mem_of(base);
    struct omap_item item;
    if (is_missed(e)) {
        return STATUS_NOT_CACHED;
    }
    if (!omap_seek(&e->rows, from, &item)) {
        return STATUS_NOT_FOUND;
    }
    if (is_rotten(e, item.key)) {
        return STATUS_CORRUPT;
    }
    buf_append_bytes(out_key, item.key);
    *out_value = blob_ref(item.value);
    return STATUS_OK;
}

/* Finds the snapshot's first row with a key >= *next, and advances *next past it. */
static bool frozen_next(const struct engine_mem *e,
                        const struct store_engine_snapshot *snapshot,
                        struct buf *next,
                        struct omap_item *out_item)
{
    for (;;) {
        struct omap_item older;
        bool is_found = omap_seek(&e->rows, buf_bytes(next), out_item);
        if (snapshot != NULL && omap_seek(&snapshot->older, buf_bytes(next), &older) &&
            (!is_found || bytes_compare(older.key, out_item->key) <= 0)) {
            *out_item = older;
            is_found = true;
        }
        if (!is_found) {
            return false;
        }
        buf_clear(next, SIZE_MAX);
        buf_append_bytes(next, out_item->key);
        buf_append(next, "", 1);
        if (out_item->value != NULL) { /* NULL means that the row is newer than the snapshot. */
            return true;
        }
    }
}

/* Returns whole values even as heads, because sharing them costs nothing in this engine. */
static enum status mem_read_range(struct store_engine *base,
                                  const struct store_scan *scan,
                                  struct omap *out_rows,
                                  bool *out_is_end)
{
    struct engine_mem *e = mem_of(base);
    struct buf next = buf_empty(BUF_UNBOUNDED);
    struct omap_item item;
    struct store_keys_cursor cursor = {.keys = scan->hidden};
    uint64_t hidden_bytes = 0;
    enum status status = STATUS_OK;
    buf_append_bytes(&next, scan->from);
    *out_is_end = true;
    while (frozen_next(e, scan->snapshot, &next, &item) &&
           (scan->to.size == 0 || bytes_compare(item.key, scan->to) < 0)) {
        bool is_full = out_rows->bytes + hidden_bytes >= scan->bytes_max;
        if (out_rows->count > 0 && (is_full || out_rows->count == scan->heads_max)) {
            *out_is_end = false;
            break;
        }
        if (is_rotten(e, item.key)) {
            status = STATUS_CORRUPT;
            break;
        }
        if (!is_full && store_keys_have(&cursor, item.key)) {
            hidden_bytes += item.key.size + item.value->size;
        } else {
            omap_put(out_rows, item.key, blob_flat(item.value));
        }
    }
    buf_deinit(&next);
    return status;
}

static enum status mem_write(struct store_engine *base, const struct store_batch *batch)
{
    struct engine_mem *e = mem_of(base);
    return e->medium != NULL ? medium_append(e->medium, batch) : STATUS_OK;
}

/* Saves the row's old value in each snapshot that has not saved one yet. */
static void keep_older(struct engine_mem *e, struct bytes key, struct blob *value)
{
    list_each(link, &e->snapshots) {
        struct store_engine_snapshot *snapshot =
            container_of(link, struct store_engine_snapshot, link);
        if (!omap_has(&snapshot->older, key)) {
            omap_put(&snapshot->older, key, value != NULL ? blob_ref(value) : NULL);
        }
    }
}

static void keep_all_older(struct engine_mem *e, const struct store_batch *batch)
{
    struct bytes from;
    struct bytes to;
    for (size_t at = 0; store_drops_next(batch->drops, &at, &from, &to);) {
        omap_each(item, &e->rows) {
            if (bytes_compare(from, item.key) <= 0 && bytes_compare(item.key, to) < 0) {
                keep_older(e, item.key, item.value);
            }
        }
    }
    omap_each(item, batch->rows) {
        struct omap_item older = {0};
        keep_older(e, item.key, omap_get(&e->rows, item.key, &older) ? older.value : NULL);
    }
}

/* Replaces joined values with contiguous copies, as a disk would return them. */
static void flatten(struct omap *rows)
{
    omap_each(item, rows) {
        if (item.value != NULL && item.value->is_joined) {
            omap_put(rows, item.key, blob_flat(item.value));
        }
    }
}

static void take_rows(struct store_engine *base, const struct store_batch *batch)
{
    struct engine_mem *e = mem_of(base);
    omap_order(batch->rows, bytes_of(NULL, 0));
    if (!list_is_empty(&e->snapshots)) {
        keep_all_older(e, batch);
    }
    if (base->ops->may_miss) {
        apply(&e->rows, &(struct omap){0}, batch->rows, batch->drops);
        return;
    }
    remove_dropped(&e->rows, batch->drops);
    flatten(batch->rows);
    omap_merge(&e->rows, batch->rows);
}

static void mem_written(struct store_engine *base, const struct store_batch *batch)
{
    take_rows(base, batch);
    if (batch->derived != NULL) {
        take_rows(base, &(struct store_batch){.rows = batch->derived});
    }
}

static enum status mem_sync(struct store_engine *base)
{
    struct engine_mem *e = mem_of(base);
    while (e->medium != NULL && !list_is_empty(&e->medium->pending)) {
        medium_merge_first(e->medium);
    }
    return STATUS_OK;
}

static struct store_engine_snapshot *mem_snapshot_open(struct store_engine *base)
{
    struct store_engine_snapshot *snapshot = mem_alloc_zero(sizeof *snapshot);
    list_append(&mem_of(base)->snapshots, &snapshot->link);
    return snapshot;
}

static void mem_snapshot_close(struct store_engine *base, struct store_engine_snapshot *snapshot)
{
    (void)base;
    list_remove(&snapshot->link);
    omap_deinit(&snapshot->older);
    mem_free(snapshot);
}

static uint64_t mem_disk_bytes(struct store_engine *base)
{
    const struct engine_mem *e = mem_of(base);
    return e->medium != NULL ? store_medium_bytes(e->medium) : 0;
}

static uint64_t mem_memory(struct store_engine *base)
{
    return omap_memory(&mem_of(base)->rows);
}

static const char *mem_failure(struct store_engine *base)
{
    const struct engine_mem *e = mem_of(base);
    bool is_rotten_now = e->medium != NULL && e->medium->rotten.count > 0;
    return is_rotten_now ? "checksum mismatch" : "no space left";
}

static void mem_destroy(struct store_engine *base)
{
    struct engine_mem *e = mem_of(base);
    while (!list_is_empty(&e->snapshots)) {
        mem_snapshot_close(base,
                           container_of(e->snapshots.next, struct store_engine_snapshot, link));
    }
    omap_deinit(&e->rows);
    mem_free(e);
}

#define MEM_OPS                                                                                    \
    .get = mem_get, .seek = mem_seek, .read = mem_read, .read_range = mem_read_range,              \
    .write = mem_write, .written = mem_written, .sync = mem_sync,                                  \
    .snapshot_open = mem_snapshot_open, .snapshot_close = mem_snapshot_close,                      \
    .disk_bytes = mem_disk_bytes, .memory = mem_memory, .failure = mem_failure,                    \
    .destroy = mem_destroy

static const struct store_engine_ops mem_ops = {MEM_OPS};
static const struct store_engine_ops mem_miss_ops = {.may_miss = true, MEM_OPS};

struct store_engine *store_engine_mem_create(struct store_medium *medium)
{
    struct engine_mem *e = mem_alloc_zero(sizeof *e);
    struct omap none = {0};
    e->base.ops = &mem_ops;
    e->medium = medium;
    list_init(&e->snapshots);
    if (medium != NULL) {
        apply(&e->rows, &none, &medium->rows, bytes_of("", 0));
        list_each(link, &medium->pending) {
            struct medium_batch *b = container_of(link, struct medium_batch, link);
            apply(&e->rows, &none, &b->rows, buf_bytes(&b->drops));
        }
    }
    return &e->base;
}

void store_engine_mem_miss(struct store_engine *e, uint64_t seed, unsigned per_mille)
{
    ensure(e->ops == &mem_ops);
    e->ops = &mem_miss_ops;
    prng_init(&mem_of(e)->prng, seed);
    mem_of(e)->miss_per_mille = per_mille;
}
