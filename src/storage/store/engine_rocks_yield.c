/*
 * This file lets RocksDB's work yield to clients (base/yield.h). For each row that goes into a
 * memtable or a table, RocksDB asks the prefix extractor whether its key has a prefix, and does not
 * hold its mutex meanwhile. Ours says that no key has one, so filters and seeks stay as they are.
 */
#include <stdatomic.h>

#include "base/assert.h"
#include "base/yield.h"
#include "storage/store/engine_rocks_internal.h"

/* Nothing yields any more at these debts, long before RocksDB would delay writes. */
#define LEVEL_0_TABLES_URGENT 16u /* or twice as many as start a compaction */
#define PENDING_BYTES_URGENT ((uint64_t)8192 * MIB)
#define FULL_MEMTABLES_URGENT 2u

static unsigned share_for_debt(void *engine)
{
    struct engine_rocks *e = engine;
    if (rocks_property(&e->base, "rocksdb.num-immutable-mem-table") >= FULL_MEMTABLES_URGENT) {
        return YIELD_SHARE_FULL;
    }
    uint64_t tables = rocks_tables_at(e, 0);
    uint64_t pending = rocks_property(&e->base, "rocksdb.estimate-pending-compaction-bytes");
    int trigger = rocksdb_options_get_level0_file_num_compaction_trigger(e->options);
    int slow = rocksdb_options_get_level0_slowdown_writes_trigger(e->options);
    uint64_t delaying = MIN((uint64_t)slow, atomic_load(&e->level_0.tables_max));
    uint64_t urgent = MIN(MAX(LEVEL_0_TABLES_URGENT, 2 * (uint64_t)trigger), delaying / 2);
    /* A compaction begins only with some tables, so the first few count for little. */
    return MAX(yield_share_for(tables * tables, urgent * urgent),
               yield_share_for(pending, PENDING_BYTES_URGENT));
}

static unsigned char has_prefix(void *engine, const char *key, size_t size)
{
    (void)key;
    (void)size;
    yield_after_row(share_for_debt, engine);
    return 0;
}

static char *empty_prefix(void *engine, const char *key, size_t size, size_t *out_size)
{
    (void)engine;
    (void)size;
    *out_size = 0;
    return (char *)(uintptr_t)key;
}

static const char *name(void *engine)
{
    (void)engine;
    return "dougong.no_prefix";
}

static void keep_engine(void *engine)
{
    (void)engine;
}

void rocks_yield_init(struct engine_rocks *e)
{
    /* A table's writer then waits for its previous piece, and never fills the disk's queue. */
    char *failure = NULL;
    rocksdb_get_options_from_string(e->options, "strict_bytes_per_sync=true", e->options, &failure);
    ensure(failure == NULL);
#ifdef DOUGONG_ROCKS_WITHOUT_IN_RANGE
    rocksdb_slicetransform_t *extractor =
        rocksdb_slicetransform_create(e, keep_engine, empty_prefix, has_prefix, name);
#else
    rocksdb_slicetransform_t *extractor =
        rocksdb_slicetransform_create(e, keep_engine, empty_prefix, has_prefix, has_prefix, name);
#endif
    rocksdb_options_set_prefix_extractor(e->options, extractor);
}
