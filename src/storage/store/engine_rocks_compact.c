/* This file makes RocksDB free the space of deleted rows, even when the disk is full. */
#include <stdatomic.h>

#include "storage/store/engine_rocks_filter.h"
#include "storage/store/engine_rocks_internal.h"

/* This value of BottommostLevelCompaction leaves the lowest level as it is. */
#define LAST_LEVEL_SKIP 0

static void set_drops(struct engine_rocks *e, struct bytes drops)
{
    struct buf ranges = buf_empty(BUF_UNBOUNDED);
    struct bytes from;
    struct bytes to;
    for (size_t at = 0; store_drops_next(drops, &at, &from, &to);) {
        struct rocks_range range = {chars(from), from.size, chars(to), to.size};
        buf_append(&ranges, &range, sizeof range);
    }
    rocks_filter_set(e->options, (void *)ranges.data, ranges.size / sizeof(struct rocks_range));
    buf_deinit(&ranges);
}

/* ---- after running out of space -------------------------------------------------------------- */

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
        rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
        rocksdb_compactoptions_set_bottommost_level_compaction(options, LAST_LEVEL_SKIP);
        rocksdb_compact_range_opt(e->db, options, "", 0, "", 0);
        rocksdb_compactoptions_destroy(options);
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
 * Without the pause, the compaction that failed would start again as soon as the error is lifted,
 * and could fail again before the deletions that make it fit are written.
 *
 * A flush that has failed would only fail again. RocksDB repeats it by itself once a whole memtable
 * fits, but only in a moment without compactions.
 */
void rocks_make_way(struct engine_rocks *e)
{
    if (atomic_exchange(&e->is_steered, true)) {
        return; /* The refused call is repeated, and so is this one. */
    }
    set_paused(e, true);
    if (!rocks_is_flushing(e) && rocks_property(&e->base, "rocksdb.num-running-compactions") == 0) {
        rocks_files_assume_space(e->files);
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
    uint64_t errors = rocks_errors(e);
    if (atomic_load(&e->may_resume) && !rocks_is_flushing(e) && errors != e->errors_seen) {
        e->errors_seen = errors;
        atomic_store(&e->may_resume, false);
        rocks_files_assume_space(e->files);
    }
    atomic_store(&e->is_steered, false);
    return true;
}

/* ---- freeing deleted rows -------------------------------------------------------------------- */

/* RocksDB takes the end for a part of the range, so it gets a key shortly before that. */
static void remove_tables_in(struct engine_rocks *e, struct bytes from, struct bytes to)
{
    struct buf last = buf_empty(BUF_UNBOUNDED);
    buf_append_bytes(&last, to);
    if (last.data[last.size - 1]-- == 0) {
        last.size--;
    } else {
        buf_append_text(&last, "\xff\xff");
    }
    struct bytes end = buf_bytes(&last);
    char *failure = NULL;
    if (bytes_compare(from, end) <= 0) {
        rocksdb_delete_file_in_range(e->db, chars(from), from.size, chars(end), end.size, &failure);
    }
    (void)rocks_settle(e, failure);
    buf_deinit(&last);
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
        remove_tables_in(e, from, to);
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
    if (drops.size > 0 && rocks_is_flushing(e)) {
        rocks_files_assume_space(e->files); /* Without the dropped rows, that flush may fit. */
        return false;
    }
    if (!resume_compactions(e)) {
        return false;
    }
    int last = rocksdb_options_get_num_levels(e->options) - 1;
    while (last > 0 && rocks_tables_at(e, last) == 0) {
        last--;
    }
    unsigned above = 0;
    for (int level = 0; level < last; level++) {
        above += rocks_tables_at(e, level);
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
    rocks_filter_init(e->options);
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
