/* This is shared by the two files of the disk engine, which alone call RocksDB. */
#ifndef STORE_ENGINE_ROCKS_INTERNAL_H
#define STORE_ENGINE_ROCKS_INTERNAL_H

#include <rocksdb/c.h>

#include "store/engine.h"

#define FAILURE_BYTES 512u

struct engine_rocks {
    struct store_engine base;
    rocksdb_t *db;
    rocksdb_options_t *options;
    rocksdb_readoptions_t *read_memory; /* for the loop */
    rocksdb_readoptions_t *read_all;    /* for workers */
    rocksdb_readoptions_t *read_once;   /* for workers, past the block cache */
    rocksdb_writeoptions_t *write;
    rocksdb_flushoptions_t *flush;
    _Atomic int failure_state;
    char failure[FAILURE_BYTES]; /* the first final failure; constant after FAILURE_SET */
    /* These are the latest ranges given to rocks_compact. A thread takes them out to use them. */
    _Atomic(struct blob *) drops;
    /* A sync since the last resume_compactions may have brought deletions into the tables. */
    _Atomic bool may_resume;
    uint64_t errors_seen; /* RocksDB's count of background errors at that call */
    bool has_tiny_table;  /* resume_compactions has flushed it, and has yet to compact it. */
    _Atomic int writers;  /* running writes; negative while the tiny table is made */
};

static inline struct engine_rocks *rocks_of(struct store_engine *e)
{
    return (struct engine_rocks *)(void *)e;
}

static inline const char *chars(struct bytes b)
{
    return (const char *)b.data;
}

/* Maps RocksDB's error text (NULL: OK) to a status and frees it. Saves the first final failure. */
enum status rocks_settle(struct engine_rocks *e, char *failure);
uint64_t rocks_property(struct store_engine *base, const char *name);
/* Works like the engine's sync. */
enum status rocks_flush(struct engine_rocks *e);

static inline uint64_t rocks_errors(struct engine_rocks *e)
{
    return rocks_property(&e->base, "rocksdb.background-errors");
}

static inline bool rocks_is_flushing(struct engine_rocks *e)
{
    return rocks_property(&e->base, "rocksdb.num-immutable-mem-table") > 0;
}

/* These enclose each write. False means that it must be tried again, as on any full disk. */
MUST_CHECK bool rocks_begin_write(struct engine_rocks *e);
void rocks_end_write(struct engine_rocks *e);

/* This changes e->options, so call it before the database is opened. */
void rocks_compact_init(struct engine_rocks *e);
/* Call this after the database is closed, when no compaction runs any more. */
void rocks_compact_deinit(struct engine_rocks *e);
bool rocks_compact(struct store_engine *base, struct bytes drops);

#endif
