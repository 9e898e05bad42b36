/* This file sets RocksDB's options, and adapts some of them as the store grows. */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/assert.h"
#include "storage/store/engine_rocks_internal.h"

#define CACHE_BYTES_MIN (2u * MIB)
#define CACHE_PART_BYTES (16u * MIB)
#define CACHE_PART_BITS_MAX 6
#define BLOCK_BYTES (4u * KIB)
#define TABLE_FORMAT 5
/* These give 0.4 % of false matches, each of which costs the read of a block. */
#define BLOOM_BITS_PER_KEY 12.0
/* These estimate the memory for filters and indexes, with a third to spare. */
#define FILTER_BYTES_PER_ROW 3u
#define INDEX_PART 128u
/* They become whole again when the store has shrunk to this part of what allows that. */
#define WHOLE_AGAIN_PART 2u
/* Many tables are smaller than they may be, so only this part of the open files is counted on. */
#define OPEN_PART 2u
/* Only one in so many keys of an index is written in full, which halves its size. */
#define INDEX_RESTART_KEYS 4
/* This part of a memtable is a filter, which spares new keys the search of its skip list. */
#define MEMTABLE_FILTER_RATIO 0.02
/* These are one flush and one compaction. */
#define BACKGROUND_JOBS 2
/* On a large disk, so many tables in level 0 start a compaction, delay writes, and stop them. */
#define LEVEL_0_TABLES_MIN 8u
#define LEVEL_0_TABLES_SLOW 64
#define LEVEL_0_TABLES_STOP 96
/* On blocks of BLOCK_BYTES, higher levels of Zstandard mostly cost time. */
#define ZSTD_LEVEL 1
/*
 * A memtable grows in this many blocks. Those of a large one are then mapped singly and go back to
 * the system after its flush, whereas RocksDB's blocks of 1 MiB would leave holes between others.
 */
#define MEMTABLE_BLOCKS 8u
#define MEMTABLE_BYTES_MIN (1u * MIB)
/* Tables are sized so that about this many fit into room_bytes, up to RocksDB's default size. */
#define ROOM_TABLES 16u
#define TABLE_BYTES_MIN (1u * MIB)
#define TABLE_BYTES_MAX (64u * MIB)
#define LEVEL_BASE_TABLES 4u
/* RocksDB would derive this from the first size of tables, and cut grown ones short. */
#define COMPACTION_BYTES_MAX ((uint64_t)25 * TABLE_BYTES_MAX)
/* A table starts with the size of so many memtables, and grows to keep their number near this. */
#define TABLE_MEMTABLES 4u
#define TABLES_USUAL 64u
/* A cold store gets LZ4 again when it has shrunk to this part of cold_bytes. */
#define WARM_PART 4u
/* RocksDB starts a new manifest file when the current one reaches this size. */
#define MANIFEST_BYTES (16u * MIB)
/*
 * RocksDB keeps a message log in its directory, and fails an assertion when two messages could not
 * be written (on a full disk). At this log level it writes only its startup messages.
 */
#define INFO_LOG_HEADERS 5
#define BYTES_PER_SYNC (1u * MIB)
/* Compactions read this much at once; block by block, a slow disk would delay write-backs. */
#define READ_AHEAD_BYTES (2u * MIB)
/* Each table of level 0 needs such a buffer, so it has at most this part of a memtable. */
#define READ_AHEAD_PART 32u

/*
 * Splits the block cache into as many separately locked parts as possible, each of at least
 * CACHE_PART_BYTES. RocksDB's default parts can be as small as 512 KiB; a block with a large value
 * would not fit and would be decompressed for every reader.
 */
static rocksdb_cache_t *cache_create(uint64_t bytes)
{
    int bits = 0;
    while (bits < CACHE_PART_BITS_MAX && bytes >> (bits + 1) >= CACHE_PART_BYTES) {
        bits++;
    }
    rocksdb_lru_cache_options_t *options = rocksdb_lru_cache_options_create();
    rocksdb_lru_cache_options_set_capacity(options, (size_t)bytes);
    rocksdb_lru_cache_options_set_num_shard_bits(options, bits);
    rocksdb_cache_t *cache = rocksdb_cache_create_lru_opts(options);
    rocksdb_lru_cache_options_destroy(options);
    return cache;
}

static void set_tables(rocksdb_options_t *options, rocksdb_cache_t *cache)
{
    rocksdb_block_based_table_options_t *tables = rocksdb_block_based_options_create();
    /* Later defaults would look like damage to a build with the oldest RocksDB that we take. */
    rocksdb_block_based_options_set_format_version(tables, TABLE_FORMAT);
    rocksdb_block_based_options_set_block_cache(tables, cache);
    rocksdb_block_based_options_set_block_size(tables, BLOCK_BYTES);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(tables, 1);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks_with_high_priority(tables, 1);
    rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(tables, 1);
    rocksdb_block_based_options_set_index_type(
        tables,
        rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_block_based_options_set_index_block_restart_interval(tables, INDEX_RESTART_KEYS);
    rocksdb_block_based_options_set_partition_filters(tables, 1);
    rocksdb_block_based_options_set_filter_policy(
        tables,
        rocksdb_filterpolicy_create_bloom_full(BLOOM_BITS_PER_KEY));
    rocksdb_options_set_block_based_table_factory(options, tables);
    rocksdb_block_based_options_destroy(tables);
    /* The C interface has no setter for this. */
    char *failure = NULL;
    rocksdb_get_options_from_string(options,
                                    "block_based_table_factory={enable_index_compression=false}",
                                    options,
                                    &failure);
    ensure(failure == NULL);
}

/*
 * A compaction writes all its output before it deletes its input, and after a full disk RocksDB
 * starts no compaction that might not fit. So each step must fit into the space that is free then.
 * A step covers one table and about ten times as much in the LSM level below, or level 0 and all of
 * the next level.
 *
 * On a large disk such a step may take many seconds. A second compaction then merges the tables
 * that arrive in level 0, and more of them may wait than by default. Once RocksDB delays writes, a
 * write-back soon takes longer than clients wait. There is also room to pack only the last level,
 * and for level 0 to grow as large as the next level before that is rewritten.
 *
 * Returns the size of the largest table.
 */
static uint64_t set_steps(rocksdb_options_t *options, uint64_t room_bytes)
{
    uint64_t table = room_bytes / ROOM_TABLES;
    table = MAX(table, TABLE_BYTES_MIN);
    if (room_bytes > 0 && table < TABLE_BYTES_MAX) {
        rocksdb_options_set_max_compaction_bytes(options, ROOM_TABLES / 2 * table);
        return table;
    }
    rocksdb_options_set_compression(options, rocksdb_no_compression);
    rocksdb_options_set_max_background_jobs(options, BACKGROUND_JOBS + 1);
    rocksdb_options_set_max_compaction_bytes(options, COMPACTION_BYTES_MAX);
    uint64_t memtable = rocksdb_options_get_write_buffer_size(options);
    uint64_t level_0 = LEVEL_BASE_TABLES * MIN(TABLE_MEMTABLES, TABLE_BYTES_MAX / memtable);
    level_0 = MAX(level_0, LEVEL_0_TABLES_MIN);
    rocksdb_options_set_level0_file_num_compaction_trigger(options, (int)level_0);
    rocksdb_options_set_level0_slowdown_writes_trigger(options, LEVEL_0_TABLES_SLOW);
    rocksdb_options_set_level0_stop_writes_trigger(options, LEVEL_0_TABLES_STOP);
    return TABLE_BYTES_MAX;
}

/* Each compaction of level 0 rewrites all of the next level, so the two must be of similar size. */
static void set_levels(struct engine_rocks *e, const struct store_rocks_options *from)
{
    struct rocks_growth *g = &e->growth;
    uint64_t memtable = rocksdb_options_get_write_buffer_size(e->options);
    g->table_bytes_max = set_steps(e->options, from->room_bytes);
    g->table_bytes = MIN(TABLE_MEMTABLES * memtable, g->table_bytes_max);
    rocksdb_options_set_max_bytes_for_level_base(e->options, LEVEL_BASE_TABLES * g->table_bytes);
    if (from->table_bytes > 0) {
        g->table_bytes = g->table_bytes_max = from->table_bytes;
    }
    rocksdb_options_set_target_file_size_base(e->options, g->table_bytes);
    rocksdb_options_compaction_readahead_size(e->options,
                                              MIN(memtable / READ_AHEAD_PART, READ_AHEAD_BYTES));
}

static void set_memtables(rocksdb_options_t *options, uint64_t memtable, uint64_t room_bytes)
{
    uint64_t most = room_bytes / ROOM_TABLES;
    memtable = room_bytes > 0 && memtable > most ? most : memtable;
    memtable = MAX(memtable, MEMTABLE_BYTES_MIN);
    rocksdb_options_set_write_buffer_size(options, (size_t)memtable);
    rocksdb_options_set_arena_block_size(options, (size_t)memtable / MEMTABLE_BLOCKS);
    rocksdb_options_set_max_write_buffer_number(options, STORE_MEMTABLES - 1);
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(options, MEMTABLE_FILTER_RATIO);
    rocksdb_options_set_memtable_whole_key_filtering(options, 1);
}

void rocks_options_init(struct engine_rocks *e, const struct store_rocks_options *from)
{
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_paranoid_checks(options, 1);
    rocksdb_options_set_max_open_files(
        options,
        (int)(from->open_files > 0 ? from->open_files : STORE_FILES_MAX));
    /* Tables that are opened together would all see room for pinning. */
    rocksdb_options_set_max_file_opening_threads(options, 1);
    rocksdb_options_set_max_background_jobs(options, BACKGROUND_JOBS);
    rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1);
    rocksdb_options_set_compression(options, rocksdb_lz4_compression);
    rocksdb_options_set_bottommost_compression(options, rocksdb_lz4_compression);
    rocksdb_options_set_bottommost_compression_options(options, 0, ZSTD_LEVEL, 0, 0, 1);
    rocksdb_options_set_bytes_per_sync(options, BYTES_PER_SYNC);
    rocksdb_options_set_max_manifest_file_size(options, MANIFEST_BYTES);
    rocksdb_options_set_info_log_level(options, INFO_LOG_HEADERS);
    rocksdb_options_set_keep_log_file_num(options, 1);
    rocksdb_options_set_stats_dump_period_sec(options, 0);
    rocksdb_options_set_stats_persist_period_sec(options, 0);
    rocksdb_options_set_avoid_unnecessary_blocking_io(options, 1);
    set_memtables(options, from->memtable_bytes, from->room_bytes);
    e->options = options;
    e->growth = (struct rocks_growth){
        .cache_bytes = MAX(from->cache_bytes, CACHE_BYTES_MIN),
        .spare_bytes = from->spare_bytes,
        .cold_bytes = from->cold_bytes,
        .flushed_bytes =
            from->flushed_bytes > 0 ? MAX(from->flushed_bytes, from->memtable_bytes) : UINT64_MAX,
    };
    e->cache = cache_create(e->growth.cache_bytes);
    set_tables(options, e->cache);
    set_levels(e, from);
    rocks_level_0_init(e, from);
}

/* ---- growth ---------------------------------------------------------------------------------- */

void rocks_set_options(struct engine_rocks *e,
                       int count,
                       const char *const names[],
                       const char *const values[])
{
    char *failure = NULL;
    rocksdb_set_options(e->db, count, names, values, &failure);
    rocksdb_free(failure);
}

void rocks_set_option(struct engine_rocks *e, const char *name, const char *value)
{
    rocks_set_options(e, 1, &name, &value);
}

/*
 * A table's whole filter and index have up to a MiB, which a read would fetch anew if they did not
 * all fit into the cache, or if the table had to be opened again.
 */
static void adapt_format(struct engine_rocks *e, uint64_t wanted_bytes, uint64_t disk_bytes)
{
    struct rocks_growth *g = &e->growth;
    uint64_t part = g->is_partitioned ? WHOLE_AGAIN_PART : 1;
    uint64_t tables_max = (uint64_t)rocksdb_options_get_max_open_files(e->options) / OPEN_PART;
    /* Long keys make indexes larger than estimated, which shows only when the cache is full. */
    bool is_partitioned = rocks_formats_was_full(e->formats) ||
                          wanted_bytes > (g->cache_bytes + g->spare_bytes) / part ||
                          disk_bytes / g->table_bytes > tables_max / part;
    rocks_formats_set_whole(e->formats, !is_partitioned);
    if (is_partitioned != g->is_partitioned) {
        g->is_partitioned = is_partitioned;
        atomic_store(&e->base.wants_rewrite, is_partitioned);
    }
}

void rocks_rewrite(struct store_engine *base)
{
    if (!rocks_formats_rewrite(rocks_of(base)->formats, rocks_of(base)->db)) {
        atomic_store(&base->wants_rewrite, false);
    }
}

/* A filter or an index that is not cached costs each read of its rows another block. */
static void adapt_cache(struct engine_rocks *e, uint64_t disk_bytes)
{
    struct rocks_growth *g = &e->growth;
    uint64_t rows = rocks_property(&e->base, "rocksdb.estimate-num-keys");
    uint64_t wanted = rows * FILTER_BYTES_PER_ROW + disk_bytes / INDEX_PART;
    /* Deleted rows do not count as rows, but stay in the filters until they are compacted. */
    uint64_t needed = MAX(wanted, rocksdb_cache_get_pinned_usage(e->cache));
    uint64_t borrowed = MIN(needed - MIN(needed, g->cache_bytes), g->spare_bytes);
    if (atomic_exchange(&e->base.borrowed_bytes, borrowed) != borrowed) {
        rocksdb_cache_set_capacity(e->cache, (size_t)(g->cache_bytes + borrowed));
    }
    atomic_store(&e->exceeds_cache, wanted / 3 * 2 > g->cache_bytes + borrowed);
    adapt_format(e, wanted, disk_bytes);
}

void rocks_adapt(struct engine_rocks *e, struct rocks_written written)
{
    struct rocks_growth *g = &e->growth;
    if (atomic_exchange(&e->is_steered, true)) {
        return; /* The next write comes here again. */
    }
    uint64_t bytes = rocks_property(&e->base, "rocksdb.live-sst-files-size");
    rocks_update_pause(e);
    if (g->is_cold ? bytes < g->cold_bytes / WARM_PART : bytes > g->cold_bytes) {
        g->is_cold = !g->is_cold;
        rocks_set_option(e, "bottommost_compression", g->is_cold ? "kZSTD" : "kLZ4Compression");
    }
    if (g->table_bytes < MIN(bytes / TABLES_USUAL, g->table_bytes_max)) {
        char text[24];
        g->table_bytes = MIN(2 * bytes / TABLES_USUAL, g->table_bytes_max);
        (void)snprintf(text, sizeof text, "%" PRIu64, g->table_bytes);
        rocks_set_option(e, "target_file_size_base", text);
    }
    rocks_level_0_adapt(e, written);
    adapt_cache(e, bytes);
    atomic_store(&e->is_steered, false);
}
