/* This file makes RocksDB free the space of deleted rows, even when the disk is full. */
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "store/engine_rocks_internal.h"

/* This value of BottommostLevelCompaction keeps the last level from being rewritten. */
#define LAST_LEVEL_SKIP 0
/* No number of writers makes up for this. */
#define ALONE (INT_MIN / 2)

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
    struct blob *drops = atomic_exchange(&e->drops, NULL);
    if (drops == NULL) {
        return NULL;
    }
    struct drop_filter *f = mem_alloc_zero(sizeof *f);
    buf_init(&f->drops, SIZE_MAX / 2);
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

/* Compacts the tables that cover the key, or all if it is NULL. RocksDB reports no failure. */
static void compact_now(struct engine_rocks *e, const char *key)
{
    size_t size = key != NULL ? strlen(key) : 0;
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_bottommost_level_compaction(options, LAST_LEVEL_SKIP);
    rocksdb_compact_range_opt(e->db, options, key, size, key, size);
    rocksdb_compactoptions_destroy(options);
}

bool rocks_begin_write(struct engine_rocks *e)
{
    bool is_allowed = atomic_fetch_add(&e->writers, 1) >= 0;
    if (!is_allowed) {
        rocks_end_write(e);
    }
    return is_allowed;
}

void rocks_end_write(struct engine_rocks *e)
{
    (void)atomic_fetch_sub(&e->writers, 1);
}

static bool are_memtables_empty(struct engine_rocks *e)
{
    return rocks_property(&e->base, "rocksdb.num-entries-active-mem-table") == 0 &&
           !rocks_is_flushing(e);
}

/*
 * Starts a table that overlaps no other, because all it holds is a deletion of the empty key. Other
 * writes are kept out of its memtable. Ingesting a file instead would fail an assertion in a
 * RocksDB that counts as stopped (rocks_flush).
 */
static bool add_tiny_table(struct engine_rocks *e)
{
    int none = 0;
    if (rocks_flush(e) != STATUS_OK || !atomic_compare_exchange_strong(&e->writers, &none, ALONE)) {
        return false;
    }
    bool is_added = are_memtables_empty(e);
    if (is_added) {
        char *failure = NULL;
        rocksdb_delete(e->db, e->write, "", 0, &failure);
        is_added = rocks_settle(e, failure) == STATUS_OK;
        (void)rocks_flush(e);
    }
    (void)atomic_fetch_sub(&e->writers, ALONE);
    return is_added;
}

/*
 * After a compaction has run out of space, RocksDB starts only those whose input fits twice,
 * however little they would write. It checks every five seconds, and lifts that rule once the input
 * of the latest compaction that it started would fit (SstFileManagerImpl::ClearError). The C
 * interface cannot lift it, so we make the latest compaction a tiny one. Another failure fills the
 * disk for a moment, so this is done only once for each sync.
 */
static void resume_compactions(struct engine_rocks *e)
{
    uint64_t errors = rocks_errors(e);
    if (errors == e->errors_seen || !atomic_load(&e->may_resume)) {
        return;
    }
    e->has_tiny_table = e->has_tiny_table || add_tiny_table(e);
    if (e->has_tiny_table && !rocks_is_flushing(e)) {
        atomic_store(&e->may_resume, false);
        e->errors_seen = errors;
        e->has_tiny_table = false;
        compact_now(e, "");
    }
}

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
    struct omap none;
    omap_init(&none);
    struct store_batch again = {.rows = &none, .drops = drops};
    (void)e->base.ops->write(&e->base, &again);
    (void)e->base.ops->sync(&e->base);
}

/*
 * A deleted row takes space until its deletion has reached the last LSM level. We suggest that
 * RocksDB compact all files above that level, which it does in its own threads, a few at a time. If
 * only level 0 exists, which is small, it needs a blocking compaction instead.
 */
bool rocks_compact(struct store_engine *base, struct bytes drops)
{
    struct engine_rocks *e = rocks_of(base);
    if (drops.size > 0) {
        set_drops(e, drops);
        remove_tables(e, drops);
    }
    resume_compactions(e);
    int last = rocksdb_options_get_num_levels(e->options) - 1;
    while (last > 0 && files_at(e, last) == 0) {
        last--;
    }
    if (last == 0) {
        compact_now(e, NULL);
        return files_at(e, 0) == 0;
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
}

void rocks_compact_deinit(struct engine_rocks *e)
{
    blob_unref(atomic_load(&e->drops));
}
