/* This file makes RocksDB free the space of deleted rows, even when the disk is full. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/yield.h"
#include "storage/store/engine_rocks_internal.h"

/* These values of BottommostLevelCompaction say whether the lowest level is rewritten, too. */
#define LAST_LEVEL_SKIP 0
#define LAST_LEVEL_FORCE 2

/*
 * A compaction copies dropped rows unless their range deletion is among its input, and on a full
 * disk the copy may never fit. So each compaction gets a filter that knows the dropped ranges.
 */
struct drop_filter {
    struct buf drops;
    /* Keys ascend, so the first range that ends after one key serves until a key passes it. */
    struct bytes from;
    struct bytes to;
    bool is_past_all;
};

static void filter_advance(struct drop_filter *f, struct bytes key)
{
    struct bytes from;
    struct bytes to;
    f->is_past_all = true;
    for (size_t at = 0; store_drops_next(buf_bytes(&f->drops), &at, &from, &to);) {
        if (bytes_compare(key, to) < 0 && (f->is_past_all || bytes_compare(from, f->from) < 0)) {
            f->from = from;
            f->to = to;
            f->is_past_all = false;
        }
    }
}

static unsigned char filter_is_dropped(void *state,
                                       int level,
                                       const char *key_data,
                                       size_t key_size,
                                       const char *value,
                                       size_t value_size,
                                       char **out_value,
                                       size_t *out_value_size,
                                       unsigned char *out_is_changed)
{
    struct drop_filter *f = state;
    struct bytes key = bytes_of(key_data, key_size);
    (void)level;
    (void)value;
    (void)value_size;
    *out_value = NULL;
    *out_value_size = 0;
    *out_is_changed = 0;
    if (!f->is_past_all && bytes_compare(key, f->to) >= 0) {
        filter_advance(f, key);
    }
    return !f->is_past_all && bytes_compare(key, f->from) >= 0;
}

static const char *filter_name(void *state)
{
    (void)state;
    return "dougong.drops";
}

static void filter_destroy(void *state)
{
    struct drop_filter *f = state;
    buf_deinit(&f->drops);
    mem_free(f);
}

/* Returns NULL, which costs a compaction nothing, as long as no ranges are known. */
static rocksdb_compactionfilter_t *filter_create(void *engine,
                                                 rocksdb_compactionfiltercontext_t *context)
{
    struct engine_rocks *e = engine;
    (void)context;
    yield_begin(YIELD_TIDY); /* Only the thread of a compaction asks for a filter. */
    struct blob *drops = atomic_exchange(&e->drops, NULL);
    if (drops == NULL) {
        return NULL;
    }
    struct drop_filter *f = mem_alloc_zero(sizeof *f);
    buf_init(&f->drops, BUF_UNBOUNDED);
    buf_append_bytes(&f->drops, blob_bytes(drops));
    struct blob *none = NULL;
    if (!atomic_compare_exchange_strong(&e->drops, &none, drops)) {
        blob_unref(drops); /* Newer ranges have arrived meanwhile. */
    }
    filter_advance(f, bytes_of("", 0));
    return rocksdb_compactionfilter_create(f, filter_destroy, filter_is_dropped, filter_name);
}

/* RocksDB requires this destructor, but the engine outlives its factory of filters. */
static void keep_engine(void *engine)
{
    (void)engine;
}

static void set_drops(struct engine_rocks *e, struct bytes drops)
{
    blob_unref(atomic_exchange(&e->drops, blob_copy(drops)));
}

/* ---- after running out of space -------------------------------------------------------------- */

/* RocksDB reports no failure here, but counts it among its background errors. */
static void compact_tiny_table(struct engine_rocks *e, unsigned char last_level)
{
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_bottommost_level_compaction(options, last_level);
    rocksdb_compact_range_opt(e->db, options, "", 0, "", 0);
    rocksdb_compactoptions_destroy(options);
}

/*
 * The tiny table holds only a row with the empty key. It overlaps no other table, so no compaction
 * merges it with one, once it has left level 0.
 */
static char *ensure_tiny_table(struct engine_rocks *e)
{
    char *failure = NULL;
    rocksdb_pinnableslice_t *row = rocksdb_get_pinned(e->db, e->read_once, "", 0, &failure);
    if (row != NULL) {
        rocksdb_pinnableslice_destroy(row);
    } else if (failure == NULL) {
        rocksdb_put(e->db, e->write, "", 0, "", 0, &failure);
    }
    if (failure == NULL) {
        rocksdb_flush(e->db, e->flush, &failure);
    }
    if (failure == NULL) {
        compact_tiny_table(e, LAST_LEVEL_SKIP);
    }
    return failure;
}

void rocks_update_pause(struct engine_rocks *e)
{
    bool is_paused = e->makes_way || e->base.holds_compactions;
    if (e->is_paused != is_paused) {
        rocks_set_option(e, "disable_auto_compactions", is_paused ? "true" : "false");
        e->is_paused = is_paused;
    }
}

static void set_paused(struct engine_rocks *e, bool is_paused)
{
    e->makes_way = is_paused;
    rocks_update_pause(e);
}

/*
 * After a compaction has run out of space, RocksDB starts only those whose input fits twice,
 * however little they would write. If a flush has ever run out of space, it also refuses all
 * writes. It checks every five seconds, and lifts that error once the input of the latest
 * compaction that it started would fit (SstFileManagerImpl::ClearError). The C interface cannot
 * lift it, so we make the latest compaction a tiny one. Returns false if no new error has come.
 */
static bool lift_error(struct engine_rocks *e)
{
    uint64_t errors = rocks_errors(e);
    if (errors == e->errors_seen) {
        return false;
    }
    e->errors_seen = errors;
    compact_tiny_table(e, LAST_LEVEL_FORCE);
    return true;
}

/*
 * Without the pause, the compaction that failed would start again as soon as the error is lifted,
 * and could fail again before the deletions that make it fit are written.
 *
 * RocksDB recovers from a failed flush by itself, but only in a moment without compactions. One
 * that fails counts as running for another second, so ours must not follow each other closely.
 */
void rocks_make_way(struct engine_rocks *e)
{
    if (atomic_exchange(&e->is_steered, true)) {
        return; /* The refused call is repeated, and so is this one. */
    }
    set_paused(e, true);
    if (!rocks_is_flushing(e) && rocks_property(&e->base, "rocksdb.num-running-compactions") == 0) {
        (void)lift_error(e);
    }
    atomic_store(&e->is_steered, false);
}

/* Another failure fills the disk for a moment, so an error is lifted only once for each sync. */
static bool resume_compactions(struct engine_rocks *e)
{
    if (atomic_exchange(&e->is_steered, true)) {
        return false;
    }
    set_paused(e, false);
    if (atomic_load(&e->may_resume) && !rocks_is_flushing(e) && lift_error(e)) {
        atomic_store(&e->may_resume, false);
    }
    atomic_store(&e->is_steered, false);
    return true;
}

/* ---- freeing deleted rows -------------------------------------------------------------------- */

static unsigned files_at(struct engine_rocks *e, int level)
{
    char name[64];
    (void)snprintf(name, sizeof name, "rocksdb.num-files-at-level%d", level);
    char *text = rocksdb_property_value(e->db, name);
    unsigned files = text != NULL ? (unsigned)strtoul(text, NULL, 10) : 0;
    rocksdb_free(text);
    return files;
}

/*
 * Deletes the table files that lie entirely inside the dropped ranges. One of them may have held
 * the range deletion itself, so that is written again to cover the rows left in other tables. It
 * is synced because compactions see only tables.
 */
static void remove_tables(struct engine_rocks *e, struct bytes drops)
{
    struct bytes from;
    struct bytes to;
    for (size_t at = 0; store_drops_next(drops, &at, &from, &to);) {
        char *failure = NULL;
        rocksdb_delete_file_in_range(e->db, chars(from), from.size, chars(to), to.size, &failure);
        (void)rocks_settle(e, failure);
    }
    struct omap none = {0};
    struct store_batch again = {.rows = &none, .drops = drops};
    (void)e->base.ops->write(&e->base, &again);
    (void)e->base.ops->sync(&e->base);
}

/*
 * A deleted row takes space until its deletion has reached the last LSM level. We suggest that
 * RocksDB compact all files above that level, which it does in its own threads, a few at a time.
 * Thanks to the tiny table, level 0 is never the last one.
 */
bool rocks_compact(struct store_engine *base, struct bytes drops)
{
    struct engine_rocks *e = rocks_of(base);
    if (drops.size > 0) {
        set_drops(e, drops);
        remove_tables(e, drops);
    }
    if (!resume_compactions(e)) {
        return false;
    }
    int last = rocksdb_options_get_num_levels(e->options) - 1;
    while (last > 0 && files_at(e, last) == 0) {
        last--;
    }
    unsigned above = 0;
    for (int level = 0; level < last; level++) {
        above += files_at(e, level);
    }
    if (above == 0) {
        return true;
    }
    char *failure = NULL;
    rocksdb_suggest_compact_range(e->db, NULL, 0, NULL, 0, &failure);
    (void)rocks_settle(e, failure); /* The compaction itself will report unreadable data. */
    return false;
}

void rocks_compact_init(struct engine_rocks *e)
{
    rocksdb_options_set_compaction_filter_factory(
        e->options,
        rocksdb_compactionfilterfactory_create(e, keep_engine, filter_create, filter_name));
    /* No compaction may take the space for the tiny table, or merge it while it is in level 0. */
    rocksdb_options_set_disable_auto_compactions(e->options, 1);
    e->is_paused = e->makes_way = true;
}

char *rocks_compact_start(struct engine_rocks *e)
{
    char *failure = ensure_tiny_table(e);
    if (failure == NULL) {
        set_paused(e, false);
    }
    return failure;
}

void rocks_compact_deinit(struct engine_rocks *e)
{
    blob_unref(atomic_load(&e->drops));
}
