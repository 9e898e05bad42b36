/*
 * A table's filter and index are either whole or partitioned. Whole ones are pinned in the block
 * cache, and spare each read several searches. Partitions are read as needed, so a store of any
 * size works with any cache. RocksDB has one format for good, and this file lets it change.
 */
#ifndef STORE_ENGINE_ROCKS_FORMATS_H
#define STORE_ENGINE_ROCKS_FORMATS_H

#include <stdbool.h>
#include <stdint.h>

struct rocksdb_options_t;
struct rocksdb_t;
struct rocks_formats;

/*
 * Call this after all other options of tables are set, for partitions. A table is opened without
 * pinning once the cache has pinned_max bytes pinned. The result lives as long as the options.
 */
struct rocks_formats *rocks_formats_init(struct rocksdb_options_t *options, uint64_t pinned_max);
/* Returns true if a table has been opened without pinning. */
bool rocks_formats_was_full(const struct rocks_formats *f);
/* Chooses the format of the tables that begin from now on. At first they are partitioned. */
void rocks_formats_set_whole(struct rocks_formats *f, bool is_whole);
/* Rewrites one whole table, and blocks meanwhile. Returns false if none was left. */
bool rocks_formats_rewrite(struct rocks_formats *f, struct rocksdb_t *db);

#endif
