/* This file decides how many tables of level 0 start a compaction, delay writes, and stop them. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/store/engine_rocks_internal.h"

/* A read asks the filter of each table there. So at rest, this many start a compaction. */
#define TABLES_AT_REST 4u
/* With two, a memtable can be flushed while the previous one is compacted. */
#define TABLES_MIN 2u

unsigned rocks_tables_at(struct engine_rocks *e, int level)
{
    char name[64];
    (void)snprintf(name, sizeof name, "rocksdb.num-files-at-level%d", level);
    char *text = rocksdb_property_value(e->db, name);
    unsigned tables = text != NULL ? (unsigned)strtoul(text, NULL, 10) : 0;
    rocksdb_free(text);
    return tables;
}

static struct rocks_triggers usual_triggers(const struct engine_rocks *e)
{
    return (struct rocks_triggers){
        .compact = (unsigned)rocksdb_options_get_level0_file_num_compaction_trigger(e->options),
        .slow = (unsigned)rocksdb_options_get_level0_slowdown_writes_trigger(e->options),
        .stop = (unsigned)rocksdb_options_get_level0_stop_writes_trigger(e->options),
    };
}

void rocks_level_0_init(struct engine_rocks *e, const struct store_rocks_options *from)
{
    e->level_0.held_bytes = from->held_bytes > 0 ? from->held_bytes : UINT64_MAX;
    e->level_0.triggers = usual_triggers(e);
    e->level_0.tables_max = e->level_0.triggers.stop;
}

static void set_triggers(struct engine_rocks *e, struct rocks_triggers to)
{
    struct rocks_triggers *now = &e->level_0.triggers;
    if (to.compact == now->compact && to.slow == now->slow && to.stop == now->stop) {
        return;
    }
    *now = to;
    const char *names[] = {"level0_file_num_compaction_trigger",
                           "level0_slowdown_writes_trigger",
                           "level0_stop_writes_trigger"};
    unsigned numbers[] = {to.compact, to.slow, to.stop};
    char texts[COUNT_OF(names)][16];
    const char *values[COUNT_OF(names)];
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        (void)snprintf(texts[i], sizeof texts[i], "%u", numbers[i]);
        values[i] = texts[i];
    }
    /* They change together, because RocksDB relies on their order. */
    rocks_set_options(e, COUNT_OF(names), names, values);
}

/*
 * A block is at least as large as its largest row. An iterator holds one block of each table in
 * level 0, and a compaction two. So the larger the rows, the fewer tables fit into memory. A large
 * row counts until enough has been written after it to push its table out.
 */
static unsigned tables_that_fit(struct engine_rocks *e, struct rocks_written written)
{
    struct rocks_level_0 *l = &e->level_0;
    uint64_t memtable = rocksdb_options_get_write_buffer_size(e->options);
    l->bytes_since += written.bytes;
    if (l->bytes_since > l->triggers.stop * memtable) {
        l->row_bytes_max = 0;
    }
    if (written.row_bytes_max >= l->row_bytes_max / 2) {
        l->row_bytes_max = MAX(l->row_bytes_max, written.row_bytes_max);
        l->bytes_since = 0;
    }
    uint64_t tables = MAX(l->held_bytes / MAX(l->row_bytes_max, 1), TABLES_MIN);
    return (unsigned)MIN(tables, usual_triggers(e).stop);
}

/*
 * Returns how many tables are left from before the large rows. If those counted towards the limit,
 * the first large row would stop all writes until they are compacted. The oldest tables go first.
 */
static unsigned older_tables(struct engine_rocks *e, unsigned tables_max)
{
    struct rocks_level_0 *l = &e->level_0;
    unsigned usual = usual_triggers(e).stop;
    if (tables_max == usual) {
        return 0;
    }
    unsigned tables = rocks_tables_at(e, 0);
    if (atomic_load(&l->tables_max) == usual) {
        l->older_tables = MAX(tables, 1) - 1; /* The newest may have the large row already. */
    } else if (tables < l->tables) {
        l->older_tables -= MIN(l->older_tables, l->tables - tables);
    }
    l->tables = tables;
    return l->older_tables;
}

/*
 * RocksDB delays writes more and more, so that compactions of level 0 catch up. Those that fail for
 * lack of space never do, and clients would time out on a disk that does not count as full yet.
 * Without the delay, the writes soon reach the reserve, and are refused.
 */
static bool is_stuck(struct engine_rocks *e, unsigned slow)
{
    uint64_t errors = rocks_errors(e);
    if (errors != e->level_0.errors_before_debt &&
        rocks_tables_at(e, 0) < MAX(slow / 2, TABLES_MIN)) {
        e->level_0.errors_before_debt = errors;
    }
    return errors != e->level_0.errors_before_debt;
}

void rocks_level_0_adapt(struct engine_rocks *e, struct rocks_written written)
{
    struct rocks_triggers usual = usual_triggers(e);
    unsigned most = tables_that_fit(e, written);
    unsigned older = older_tables(e, most);
    atomic_store(&e->level_0.tables_max, most);
    struct rocks_triggers to = {
        .compact = MIN(usual.compact, most / 2),
        .slow = MIN(usual.slow, most + older),
        .stop = MIN(usual.stop, most + older),
    };
    if (e->base.is_at_rest) {
        to.compact = MIN(to.compact, TABLES_AT_REST);
    }
    if (is_stuck(e, to.slow)) {
        to.slow = to.stop = usual.stop;
    }
    set_triggers(e, to);
}
