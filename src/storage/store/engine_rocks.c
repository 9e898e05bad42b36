/*
 * The disk engine is RocksDB with one column family and its write-ahead log turned off. A batch
 * stays in memory until its memtable is flushed. Memtables are flushed whole and in order, so a
 * crash leaves a prefix of the batches.
 */
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/yield.h"
#include "storage/store/engine_rocks_flush.h"
#include "storage/store/engine_rocks_internal.h"
#include "storage/store/engine_rocks_tables.h"

/* A full disk is recognised by this strerror text inside RocksDB's message. */
#define NO_SPACE_TEXT "No space left on device"
/* With rocksdb::kBlockCacheTier, a read that would need I/O fails, which we map to NOT_CACHED. */
#define READ_TIER_MEMORY 1
/* RocksDB 7.8 ignores that tier for partitions of an index, but reads no file after a deadline. */
#define DEADLINE_PAST_US 1u
/* If filters and indexes exceed the block cache, only one in so many that are read enters it. */
#define FILL_EVERY 8u
/*
 * A worker repeats the search that has failed on the loop. So while more than a quarter of those
 * fail, the loop tries only one in TRY_EVERY.
 */
#define MISS_WEIGHT 3u
#define MISSES_MAX 128u
#define TRY_EVERY 32u
/* An iterator keeps old tables and memtables alive, so it serves only so many scans. */
#define READER_SCANS_MAX 1024u
/* A write loads the start of a row into the CPU cache this long before it copies it. */
#define ROWS_AHEAD 8u
#define VALUE_LINES_AHEAD 3u
/* A stalled write asks again after this time. Asking counts as 12 bytes, of at least 16 KiB/s. */
#define STALL_PAUSE_US 4000u

enum failure_state {
    FAILURE_NONE,
    FAILURE_WRITING,
    FAILURE_SET,
};

/* ---- errors ---------------------------------------------------------------------------------- */

static bool starts_with(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

static enum status status_from_rocks(const char *failure)
{
    /* A write that has waited for a compaction without space is called incomplete too. */
    if (strstr(failure, NO_SPACE_TEXT) != NULL || strstr(failure, strerror(EDQUOT)) != NULL) {
        return STATUS_NO_SPACE;
    }
    if (starts_with(failure, "Result incomplete") || starts_with(failure, "Operation timed out")) {
        return STATUS_NOT_CACHED;
    }
    return starts_with(failure, "Corruption") ? STATUS_CORRUPT : STATUS_IO;
}

/* A final failure halts the node. The other failures are temporary. */
static bool is_final(enum status status)
{
    return status != STATUS_NOT_CACHED && status != STATUS_NO_SPACE;
}

enum status rocks_settle(struct engine_rocks *e, char *failure)
{
    if (failure == NULL) {
        return STATUS_OK;
    }
    enum status status = status_from_rocks(failure);
    int none = FAILURE_NONE;
    if (is_final(status) &&
        atomic_compare_exchange_strong(&e->failure_state, &none, FAILURE_WRITING)) {
        (void)snprintf(e->failure, sizeof e->failure, "%s", failure);
        atomic_store(&e->failure_state, FAILURE_SET);
    }
    rocksdb_free(failure);
    return status;
}

static const char *rocks_failure(struct store_engine *base)
{
    struct engine_rocks *e = rocks_of(base);
    return atomic_load(&e->failure_state) == FAILURE_SET ? e->failure : "unknown failure";
}

/* ---- reads ----------------------------------------------------------------------------------- */

/*
 * Turns off RocksDB's performance counters, a per-thread setting. We never read them, and counting
 * a key comparison takes as long as the comparison.
 */
static void count_nothing(void)
{
    rocksdb_set_perf_level(rocksdb_disable);
}

static enum status get(struct engine_rocks *e,
                       const rocksdb_readoptions_t *options,
                       struct bytes key,
                       struct table_reads *reads,
                       struct blob **out_value)
{
    if (key.size == 0) {
        return STATUS_NOT_FOUND; /* This row belongs to the tiny table. */
    }
    count_nothing();
    char *failure = NULL;
    table_reads_begin(reads);
    rocksdb_pinnableslice_t *slice =
        rocksdb_get_pinned(e->db, options, chars(key), key.size, &failure);
    table_reads_end(reads);
    if (reads->was_refused) {
        rocksdb_pinnableslice_destroy(slice);
        rocksdb_free(failure);
        return STATUS_NOT_CACHED;
    }
    if (slice == NULL) {
        enum status status = rocks_settle(e, failure);
        return status == STATUS_OK ? STATUS_NOT_FOUND : status;
    }
    size_t size = 0;
    const char *data = rocksdb_pinnableslice_value(slice, &size);
    bool is_taken = !reads->must_not_wait || size <= STORE_GET_BYTES_MAX;
    if (is_taken) {
        *out_value = blob_copy(bytes_of(data, size));
    }
    rocksdb_pinnableslice_destroy(slice);
    return is_taken ? STATUS_OK : STATUS_NOT_CACHED;
}

static bool is_worth_trying(struct rocks_tries *t)
{
    return t->misses <= MISSES_MAX / 2 || ++t->skipped % TRY_EVERY == 0;
}

static enum status note_try(struct rocks_tries *t, enum status s)
{
    t->misses =
        s == STATUS_NOT_CACHED ? MIN(t->misses + MISS_WEIGHT, MISSES_MAX) : MAX(t->misses, 1) - 1;
    return s;
}

/*
 * If a read without I/O reaches a table that is not open, RocksDB returns OK with an empty value,
 * meaning that the key may exist (MarkKeyMayExist). So a worker must re-read every value that looks
 * empty.
 */
static enum status rocks_get(struct store_engine *base, struct bytes key, struct blob **out_value)
{
    struct engine_rocks *e = rocks_of(base);
    struct blob *value = NULL;
    struct table_reads reads = {.must_not_wait = true};
    if (!is_worth_trying(&e->in_memory)) {
        return STATUS_NOT_CACHED;
    }
    enum status s = note_try(&e->in_memory, get(e, e->read_memory, key, &reads, &value));
    if (s != STATUS_OK) {
        return s;
    }
    if (value->size == 0) {
        reached("store: an empty answer without I/O");
        blob_unref(value);
        return STATUS_NOT_CACHED;
    }
    *out_value = value;
    return STATUS_OK;
}

/*
 * Neighbours in a block have unrelated keys, and the row cache keeps the one that was wanted. So
 * the block cache is for filters and indexes. A lookup fills it with all its blocks or with none,
 * so one that has read more than its row is repeated, this time from the page cache.
 */
static enum status look_up(struct engine_rocks *e,
                           struct bytes key,
                           bool must_not_wait,
                           struct blob **out_value)
{
    static _Thread_local unsigned lacking;
    struct table_reads reads = {.must_not_wait = must_not_wait};
    enum status s = get(e, e->read_once, key, &reads, out_value);
    bool lacks = s == STATUS_OK ? reads.count > 1 && (*out_value)->size <= STORE_GET_BYTES_MAX
                                : reads.count > 0 && s == STATUS_NOT_FOUND;
    if (lacks && (!atomic_load(&e->exceeds_cache) || lacking++ % FILL_EVERY == 0)) {
        struct blob *again = NULL;
        reads = (struct table_reads){.must_not_wait = must_not_wait};
        (void)get(e, e->read_all, key, &reads, &again);
        blob_unref(again);
    }
    return s;
}

/* Zstandard can pack a value of any size into a small block, so a cold store is left to workers. */
static enum status rocks_try_read(struct store_engine *base,
                                  struct bytes key,
                                  struct blob **out_value)
{
    struct engine_rocks *e = rocks_of(base);
    if (e->growth.is_cold || table_reads_are_opening() || !is_worth_trying(&e->in_page_cache)) {
        return rocks_get(base, key, out_value);
    }
    return note_try(&e->in_page_cache, look_up(e, key, true, out_value));
}

static enum status rocks_read(struct store_engine *base, struct bytes key, struct blob **out_value)
{
    return look_up(rocks_of(base), key, false, out_value);
}

static enum status rocks_read_once(struct store_engine *base,
                                   struct bytes key,
                                   struct blob **out_value)
{
    return get(rocks_of(base), rocks_of(base)->read_once, key, &(struct table_reads){0}, out_value);
}

static enum status iterator_status(struct engine_rocks *e, const rocksdb_iterator_t *it)
{
    char *failure = NULL;
    rocksdb_iter_get_error(it, &failure);
    return rocks_settle(e, failure);
}

static struct bytes iterator_key(const rocksdb_iterator_t *it)
{
    size_t size = 0;
    const char *data = rocksdb_iter_key(it, &size);
    return bytes_of(data, size);
}

static struct blob *iterator_value(const rocksdb_iterator_t *it, size_t size_max)
{
    size_t size = 0;
    const char *data = rocksdb_iter_value(it, &size);
    return blob_copy(bytes_of(data, MIN(size, size_max)));
}

/*
 * All seeks are left to workers. An iterator without I/O forgets that it missed an uncached block
 * when it next meets a dropped range, and silently skips rows (fixed in RocksDB 8.5.2,
 * facebook/rocksdb#11786).
 */
static enum status rocks_seek(struct store_engine *base,
                              struct bytes from,
                              struct buf *out_key,
                              struct blob **out_value)
{
    (void)base;
    (void)from;
    (void)out_key;
    (void)out_value;
    return STATUS_NOT_CACHED;
}

static const rocksdb_snapshot_t *snapshot_of(struct store_engine_snapshot *snapshot)
{
    return (const rocksdb_snapshot_t *)(void *)snapshot;
}

/*
 * A range is read with two iterators over one snapshot. `it` honours dropped ranges, but ends
 * silently or skips rows when it cannot open or read the next table of a sorted run (before RocksDB
 * 8.5.2). `all` ignores dropped ranges and reports every such error, but shows dropped rows that
 * are not compacted yet. So `all` lists the candidates and `it` confirms them. Where they disagree,
 * a point lookup decides.
 */
struct range_reader {
    rocksdb_readoptions_t *options; /* honour dropped ranges */
    rocksdb_readoptions_t *options_all;
    /* This is created at the first row, so leading deletions are scanned only once. */
    rocksdb_iterator_t *it;
    rocksdb_iterator_t *all;
    /* The row at `it` was consumed. Advancing is delayed to avoid unpacking a large value early. */
    bool is_taken;
    bool is_behind;         /* `it` must seek again, because hidden rows were skipped. */
    size_t value_bytes_max; /* length at which values are truncated */
    uint64_t bytes;         /* size of the keys and whole values read so far */
    const rocksdb_snapshot_t *snapshot;
    unsigned scans_left;
};

static rocksdb_readoptions_t *range_options(const rocksdb_snapshot_t *snapshot,
                                            const struct store_scan *scan)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(options, 1);
    rocksdb_readoptions_set_fill_cache(options, scan->snapshot == NULL && !scan->is_read_once);
    rocksdb_readoptions_set_snapshot(options, snapshot);
    rocksdb_readoptions_set_total_order_seek(options, 1);
    return options;
}

static struct range_reader *reader_create(const rocksdb_snapshot_t *snapshot,
                                          const struct store_scan *scan)
{
    struct range_reader *r = mem_alloc_zero(sizeof *r);
    r->snapshot = snapshot;
    r->scans_left = scan->series != 0 ? READER_SCANS_MAX : 1;
    r->options = range_options(snapshot, scan);
    r->options_all = range_options(snapshot, scan);
    rocksdb_readoptions_set_ignore_range_deletions(r->options_all, 1);
    return r;
}

static void reader_destroy(struct range_reader *r)
{
    if (r == NULL) {
        return;
    }
    if (r->it != NULL) {
        rocksdb_iter_destroy(r->it);
    }
    rocksdb_iter_destroy(r->all);
    rocksdb_readoptions_destroy(r->options);
    rocksdb_readoptions_destroy(r->options_all);
    mem_free(r);
}

static void drop_kept_readers(struct engine_rocks *e)
{
    for (unsigned i = 0; i < STORE_SERIES_MAX; i++) {
        reader_destroy(atomic_exchange(&e->kept[i], NULL));
    }
}

/*
 * A new iterator unpacks the next block of each sorted run, however far off that is, and a block
 * may hold an element of 64 MiB. One that seeks again keeps those blocks, and takes a new upper
 * bound from its options.
 */
static struct range_reader *reader_start(struct engine_rocks *e,
                                         const rocksdb_snapshot_t *snapshot,
                                         const struct store_scan *scan)
{
    struct range_reader *r = NULL;
    if (scan->series != 0) {
        ensure(scan->series <= STORE_SERIES_MAX && scan->snapshot != NULL && scan->to.size > 0);
        r = atomic_exchange(&e->kept[scan->series - 1], NULL);
    }
    if (r == NULL || r->snapshot != snapshot) {
        reader_destroy(r);
        r = reader_create(snapshot, scan);
    }
    if (scan->to.size > 0) {
        rocksdb_readoptions_set_iterate_upper_bound(r->options, chars(scan->to), scan->to.size);
        rocksdb_readoptions_set_iterate_upper_bound(r->options_all, chars(scan->to), scan->to.size);
    }
    if (r->all == NULL) {
        r->all = rocksdb_create_iterator(e->db, r->options_all);
    }
    r->value_bytes_max = scan->heads_max > 0 ? STORE_HEAD_BYTES : SIZE_MAX;
    r->bytes = 0;
    r->is_behind = true;
    r->scans_left--;
    /* This skips the row of the tiny table. */
    struct bytes from = scan->from.size > 0 ? scan->from : bytes_of("\0", 1);
    rocksdb_iter_seek(r->all, chars(from), from.size);
    return r;
}

/* Adds the current row of `all` to out_rows, unless the row was dropped. */
static enum status reader_take(struct range_reader *r,
                               struct engine_rocks *e,
                               struct omap *out_rows)
{
    struct bytes key = iterator_key(r->all);
    if (r->it == NULL || r->is_behind) {
        r->it = r->it == NULL ? rocksdb_create_iterator(e->db, r->options) : r->it;
        rocksdb_iter_seek(r->it, chars(key), key.size);
        r->is_behind = false;
    } else if (r->is_taken) {
        rocksdb_iter_next(r->it);
    }
    r->is_taken = rocksdb_iter_valid(r->it) != 0 && bytes_equal(iterator_key(r->it), key);
    if (r->is_taken) {
        omap_put(out_rows, key, iterator_value(r->all, r->value_bytes_max));
        return STATUS_OK;
    }
    struct blob *value = NULL;
    enum status status = get(e, r->options, key, &(struct table_reads){0}, &value);
    if (status == STATUS_OK) {
        reached("store: an iterator has passed over a row");
        omap_put(out_rows, key, value);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static bool is_of_one_key(const struct store_scan *scan)
{
    size_t size = scan->from.size;
    return scan->snapshot != NULL && scan->heads_max == 0 && scan->hidden.size == 0 &&
           scan->to.size == size + 1 && scan->to.data[size] == 0 &&
           bytes_equal(bytes_of(scan->to.data, size), scan->from);
}

/*
 * A seek unpacks a block of each sorted run, so a delta would cost more with more data. A lookup
 * ends at the newest run that has the key. It fills the cache, as the next key may share its block.
 */
static enum status read_one_key(struct engine_rocks *e,
                                const struct store_scan *scan,
                                struct omap *out_rows)
{
    struct blob *value = NULL;
    rocksdb_readoptions_t *options = range_options(snapshot_of(scan->snapshot), scan);
    rocksdb_readoptions_set_fill_cache(options, 1);
    enum status status = get(e, options, scan->from, &(struct table_reads){0}, &value);
    rocksdb_readoptions_destroy(options);
    if (status == STATUS_OK) {
        omap_put(out_rows, scan->from, value);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status rocks_read_range(struct store_engine *base,
                                    const struct store_scan *scan,
                                    struct omap *out_rows,
                                    bool *out_is_end)
{
    struct engine_rocks *e = rocks_of(base);
    if (is_of_one_key(scan)) {
        *out_is_end = true;
        return read_one_key(e, scan, out_rows);
    }
    const rocksdb_snapshot_t *now = scan->snapshot == NULL ? rocksdb_create_snapshot(e->db) : NULL;
    enum status status = STATUS_OK;
    count_nothing();
    struct table_reads reads = {0};
    table_reads_begin(&reads);
    struct range_reader *r = reader_start(e, now != NULL ? now : snapshot_of(scan->snapshot), scan);
    struct store_keys_cursor hidden = {.keys = scan->hidden};
    bool is_far = false;
    while (status == STATUS_OK && !is_far && rocksdb_iter_valid(r->all) != 0) {
        yield_after_row(NULL, NULL);
        size_t value_size = 0;
        struct bytes key = iterator_key(r->all);
        bool is_hidden = r->bytes < scan->bytes_max && store_keys_have(&hidden, key);
        (void)rocksdb_iter_value(r->all, &value_size);
        if (value_size > STORE_GET_BYTES_MAX && r->scans_left > 0) {
            /* Each iterator may hold a copy of this value, and the caller will make more. */
            drop_kept_readers(e);
            r->scans_left = 0;
        }
        r->bytes += key.size + value_size;
        r->is_behind = r->is_behind || is_hidden;
        status = is_hidden ? STATUS_OK : reader_take(r, e, out_rows);
        is_far = out_rows->count > 0 &&
                 (out_rows->count == scan->heads_max || r->bytes >= scan->bytes_max);
        /* A scan of whole values peeks past its limit to see whether the range has ended. */
        if (!is_far || scan->heads_max == 0) {
            rocksdb_iter_next(r->all);
        }
    }
    table_reads_end(&reads);
    *out_is_end = rocksdb_iter_valid(r->all) == 0;
    if (status == STATUS_OK && *out_is_end) {
        status = iterator_status(e, r->all);
    }
    if (status == STATUS_OK && r->scans_left > 0) {
        r = atomic_exchange(&e->kept[scan->series - 1], r);
    }
    reader_destroy(r);
    if (now != NULL) {
        rocksdb_release_snapshot(e->db, now);
    }
    return status;
}

/* ---- writes ---------------------------------------------------------------------------------- */

static void put(rocksdb_writebatch_t *b, struct bytes key, const struct blob *value)
{
    struct bytes parts[2] = {blob_head(value), blob_rest(value)};
    const char *keys[1] = {chars(key)};
    const char *values[2] = {chars(parts[0]), chars(parts[1])};
    size_t sizes[2] = {parts[0].size, parts[1].size};
    rocksdb_writebatch_putv(b, 1, keys, &key.size, value->is_joined ? 2 : 1, values, sizes);
}

/* In the order of their keys, the rows of a batch lie all over the heap. gcc would drop a call
 * of a function that only prefetches. */
__attribute__((always_inline)) static inline void warm_cpu_cache(const struct omap_item *row)
{
    __builtin_prefetch(row->key.data);
    for (uintptr_t line = 0; line < VALUE_LINES_AHEAD; line++) {
        __builtin_prefetch((const void *)((uintptr_t)row->value + line * CPU_LINE_BYTES));
    }
}

static void add_rows(rocksdb_writebatch_t *b,
                     const struct omap *rows,
                     struct rocks_written *written)
{
    struct omap_item *items = omap_items(rows); /* Sorted rows are written faster. */
    for (size_t i = 0; i < rows->count; i++) {
        if (i + ROWS_AHEAD < rows->count) {
            warm_cpu_cache(&items[i + ROWS_AHEAD]);
        }
        yield_after_row(NULL, NULL);
        if (items[i].value == NULL) {
            rocksdb_writebatch_delete(b, chars(items[i].key), items[i].key.size);
        } else {
            uint64_t size = items[i].value->size;
            written->row_bytes_max = MAX(written->row_bytes_max, size);
            put(b, items[i].key, items[i].value);
        }
    }
    mem_free(items);
}

static enum status settle_write(struct engine_rocks *e, char *failure)
{
    enum status status = rocks_settle(e, failure);
    if (status == STATUS_NO_SPACE) {
        rocks_make_way(e);
    }
    return status;
}

/*
 * A memtable takes a whole batch, however large, and several memtables may wait. The batch is
 * written even if this fails, and the next write or sync meets the same error.
 */
static void flush_if_large(struct engine_rocks *e, const struct store_batch *batch)
{
    if (store_batch_bytes(batch) > e->growth.flushed_bytes && rocks_errors(e) == 0) {
        char *ignored = NULL;
        rocksdb_flush(e->db, e->flush, &ignored);
        rocksdb_free(ignored);
    }
}

/* A NULL batch is an empty one. */
static char *write_at_once(struct engine_rocks *e, rocksdb_writebatch_t *batch)
{
    char *failure = NULL;
    rocksdb_writebatch_t *written = batch != NULL ? batch : rocksdb_writebatch_create();
    rocksdb_write(e->db, e->write_at_once, written, &failure);
    if (batch == NULL) {
        rocksdb_writebatch_destroy(written);
    }
    return failure;
}

static bool is_stall(const char *failure)
{
    return failure != NULL && strstr(failure, "Write stall") != NULL;
}

/*
 * RocksDB delays each attempt by the size of the one before it, even of one that has failed. So
 * empty batches find out when the delay is over, and only one writer at a time may call this.
 */
static char *write_when_due(struct engine_rocks *e, rocksdb_writebatch_t *batch)
{
    for (bool is_due = false;; rocks_files_sleep(e->options, STALL_PAUSE_US)) {
        char *failure = write_at_once(e, is_due ? batch : NULL);
        if (failure != NULL ? !is_stall(failure) : is_due) {
            return failure;
        }
        is_due = failure == NULL;
        rocksdb_free(failure);
    }
}

/*
 * A write must not wait inside RocksDB, not even for a delay, which can turn into a stop. If a
 * flush then finds no space, the write of 9.10 waits for the recovery, and that for the write.
 */
static char *write_batch(struct engine_rocks *e, rocksdb_writebatch_t *batch)
{
    if (rocks_property(&e->base, "rocksdb.actual-delayed-write-rate") == 0) {
        char *failure = write_at_once(e, batch);
        if (!is_stall(failure)) {
            return failure;
        }
        rocksdb_free(failure);
    }
    unsigned ticket = atomic_fetch_add(&e->next_ticket, 1);
    while (atomic_load(&e->served_ticket) != ticket) {
        rocks_files_sleep(e->options, STALL_PAUSE_US);
    }
    char *failure = write_when_due(e, batch);
    atomic_fetch_add(&e->served_ticket, 1);
    return failure;
}

static enum status rocks_write(struct store_engine *base, const struct store_batch *batch)
{
    struct engine_rocks *e = rocks_of(base);
    count_nothing();
    rocksdb_writebatch_t *b = rocksdb_writebatch_create();
    struct bytes from;
    struct bytes to;
    for (size_t at = 0; store_drops_next(batch->drops, &at, &from, &to);) {
        rocksdb_writebatch_delete_range(b, chars(from), from.size, chars(to), to.size);
    }
    struct rocks_written written = {.bytes = store_batch_bytes(batch)};
    add_rows(b, batch->rows, &written);
    if (batch->derived != NULL) {
        add_rows(b, batch->derived, &written);
    }
    char *failure = write_batch(e, b);
    rocksdb_writebatch_destroy(b);
    if (failure == NULL) {
        flush_if_large(e, batch);
        rocks_adapt(e, written);
    }
    return settle_write(e, failure);
}

/*
 * RocksDB recovers from a failed flush only in a moment without flushes, and 9.10 spends a second
 * on each that it refuses. So repeated syncs ask with an empty write whether it is still stopped.
 */
static char *failure_of_earlier_flush(struct engine_rocks *e)
{
    char *failure = rocks_errors(e) > 0 && rocks_is_flushing(e) ? write_at_once(e, NULL) : NULL;
    if (is_stall(failure)) {
        rocksdb_free(failure);
        return NULL;
    }
    return failure;
}

/*
 * Writes all memtables out; RocksDB syncs the tables, and then the manifest that names them.
 *
 * Once a flush has run out of space, RocksDB 7.8 counts as stopped even after its recovery
 * (ErrorHandler::ClearBGError). Every later flush then reports success as soon as it has begun.
 */
static enum status rocks_sync(struct store_engine *base)
{
    struct engine_rocks *e = rocks_of(base);
    char *failure = failure_of_earlier_flush(e);
    if (failure == NULL) {
        rocksdb_flush(e->db, e->flush, &failure);
    }
    enum status status = settle_write(e, failure);
    atomic_store(&e->may_resume, true);
    bool is_unfinished = status == STATUS_OK && rocks_errors(e) > 0 && rocks_is_flushing(e);
    return is_unfinished ? STATUS_BUSY : status;
}

/* ---- snapshots and sizes --------------------------------------------------------------------- */

static struct store_engine_snapshot *rocks_snapshot_open(struct store_engine *base)
{
    const rocksdb_snapshot_t *snapshot = rocksdb_create_snapshot(rocks_of(base)->db);
    return (struct store_engine_snapshot *)(uintptr_t)snapshot;
}

static void rocks_snapshot_close(struct store_engine *base, struct store_engine_snapshot *snapshot)
{
    drop_kept_readers(rocks_of(base)); /* The next snapshot may get the same address. */
    rocksdb_release_snapshot(rocks_of(base)->db, snapshot_of(snapshot));
}

uint64_t rocks_property(struct store_engine *base, const char *name)
{
    uint64_t value = 0;
    int failed = rocksdb_property_int(rocks_of(base)->db, name, &value);
    return failed == 0 ? value : 0;
}

static uint64_t rocks_disk_bytes(struct store_engine *base)
{
    return rocks_property(base, "rocksdb.total-sst-files-size");
}

/* Index and filter blocks are in the block cache, too. */
static uint64_t rocks_memory(struct store_engine *base)
{
    return rocks_property(base, "rocksdb.size-all-mem-tables") +
           rocks_property(base, "rocksdb.block-cache-usage");
}

/* ---- opening and closing --------------------------------------------------------------------- */

static rocksdb_readoptions_t *readoptions_create(int tier)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(options, 1);
    rocksdb_readoptions_set_read_tier(options, tier);
    return options;
}

static void rocks_destroy(struct store_engine *base)
{
    struct engine_rocks *e = rocks_of(base);
    drop_kept_readers(e);
    if (e->db != NULL) {
        rocksdb_close(e->db);
    }
    rocksdb_readoptions_destroy(e->read_memory);
    rocksdb_readoptions_destroy(e->read_all);
    rocksdb_readoptions_destroy(e->read_once);
    rocksdb_writeoptions_destroy(e->write);
    rocksdb_writeoptions_destroy(e->write_at_once);
    rocksdb_flushoptions_destroy(e->flush);
    rocks_files_deinit(e->options);
    rocksdb_options_destroy(e->options);
    rocksdb_cache_destroy(e->cache);
    mem_free(e);
}

static const struct store_engine_ops rocks_ops = {
    .may_miss = true,
    .get = rocks_get,
    .try_read = rocks_try_read,
    .seek = rocks_seek,
    .read = rocks_read,
    .read_once = rocks_read_once,
    .read_range = rocks_read_range,
    .write = rocks_write,
    .sync = rocks_sync,
    .compact = rocks_compact,
    .rewrite = rocks_rewrite,
    .snapshot_open = rocks_snapshot_open,
    .snapshot_close = rocks_snapshot_close,
    .disk_bytes = rocks_disk_bytes,
    .memory = rocks_memory,
    .failure = rocks_failure,
    .destroy = rocks_destroy,
};

enum status store_engine_rocks_create(const struct store_rocks_options *options,
                                      struct store_engine **out_engine,
                                      struct error *error)
{
    struct engine_rocks *e = mem_alloc_zero(sizeof *e);
    e->base.ops = &rocks_ops;
    e->base.holds_compactions = options->holds_compactions;
    rocks_options_init(e, options);
    rocks_compact_init(e);
    if (!options->is_temporary) {
        rocks_yield_init(e);
    }
    e->read_memory = readoptions_create(READ_TIER_MEMORY);
    rocksdb_readoptions_set_deadline(e->read_memory, DEADLINE_PAST_US);
    e->read_all = readoptions_create(0);
    e->read_once = readoptions_create(0);
    rocksdb_readoptions_set_fill_cache(e->read_once, 0);
    e->write = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(e->write, 1);
    e->write_at_once = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(e->write_at_once, 1);
    rocksdb_writeoptions_set_no_slowdown(e->write_at_once, 1);
    e->flush = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(e->flush, 1);
    rocks_flush_init(e->flush);
    if (options->data_key != NULL) {
        e->data_key = *options->data_key;
    }
    const struct cipher_key *key = options->data_key != NULL ? &e->data_key : NULL;
    ensure(options->table_files != NULL);
    e->files = rocks_files_init(e->options, options->table_files, key);
    e->formats = rocks_formats_init(e->options, e->growth.cache_bytes + e->growth.spare_bytes);
    char *failure = NULL;
    e->db = rocksdb_open(e->options, options->dir, &failure);
    if (failure == NULL && !options->is_temporary) {
        rocks_adapt(e, (struct rocks_written){0});
        failure = rocks_compact_start(e);
    }
    if (failure != NULL) {
        enum status status = status_from_rocks(failure);
        status = status == STATUS_NOT_CACHED ? STATUS_IO : status;
        const char *verdict = strstr(failure, "unsupported format_version") != NULL
                                  ? "damaged, or written by a build with a newer RocksDB"
                                  : status_text(status);
        (void)error_set(error, status, "open store: %s: %s", verdict, failure);
        (void)rocks_settle(e, failure);
        rocks_destroy(&e->base);
        return status;
    }
    *out_engine = &e->base;
    return STATUS_OK;
}
