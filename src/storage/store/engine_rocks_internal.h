/* This is shared by the files of the disk engine, which alone call RocksDB. */
#ifndef STORE_ENGINE_ROCKS_INTERNAL_H
#define STORE_ENGINE_ROCKS_INTERNAL_H

#include <rocksdb/c.h>

#include "security/cipher/cipher.h"
#include "storage/store/engine.h"
#include "storage/store/engine_rocks_files.h"
#include "storage/store/engine_rocks_formats.h"

#define FAILURE_BYTES 512u

struct range_reader;

/* These are the options that follow the size of the store, and their bounds. */
struct rocks_growth {
    uint64_t cache_bytes; /* of the block cache, without what it has borrowed */
    uint64_t spare_bytes;
    uint64_t cold_bytes;
    uint64_t flushed_bytes;
    uint64_t table_bytes;
    uint64_t table_bytes_max;
    bool is_partitioned; /* Filters and indexes of new tables are. */
    _Atomic bool is_cold;
};

/* So many tables in level 0 start a compaction, delay writes, and stop them. */
struct rocks_triggers {
    unsigned compact;
    unsigned slow;
    unsigned stop;
};

struct rocks_level_0 {
    struct rocks_triggers triggers; /* as RocksDB has them now */
    uint64_t held_bytes;
    uint64_t row_bytes_max;      /* of the largest row that may still be in this level */
    uint64_t bytes_since;        /* written since the last row of at least half that size */
    _Atomic unsigned tables_max; /* So many fit into held_bytes. */
    unsigned tables;             /* at the last write, if tables_max is lower than usual */
    unsigned older_tables;       /* So many of those are older than the large rows. */
    uint64_t errors_before_debt; /* RocksDB had so many when this level was last small. */
};

/* This describes a batch that has been written. */
struct rocks_written {
    uint64_t bytes;
    uint64_t row_bytes_max;
};

/* This tells whether the loop's reads from some place succeed. */
struct rocks_tries {
    unsigned misses;  /* It rises with reads that would wait, and falls with the others. */
    unsigned skipped; /* reads that were not tried */
};

struct engine_rocks {
    struct store_engine base;
    rocksdb_t *db;
    rocksdb_options_t *options;
    struct rocks_files *files;
    struct rocks_formats *formats;
    struct cipher_key data_key;
    rocksdb_cache_t *cache;
    _Atomic bool exceeds_cache;         /* Filters and indexes are larger than that. */
    rocksdb_readoptions_t *read_memory; /* for the loop */
    rocksdb_readoptions_t *read_all;    /* for workers */
    rocksdb_readoptions_t *read_once;   /* for workers, past the block cache */
    rocksdb_writeoptions_t *write;
    rocksdb_writeoptions_t *write_at_once; /* fails where RocksDB would delay or stop it */
    /* Writes that RocksDB delays or stops take a ticket, and go in that order. */
    _Atomic unsigned next_ticket;
    _Atomic unsigned served_ticket;
    rocksdb_flushoptions_t *flush;
    struct rocks_tries in_memory;
    struct rocks_tries in_page_cache;
    _Atomic int failure_state;
    char failure[FAILURE_BYTES]; /* the first final failure; constant after FAILURE_SET */
    /* These are the readers that the latest scans of each series have left. */
    _Atomic(struct range_reader *) kept[STORE_SERIES_MAX];
    /* A sync since resume_compactions last lifted an error may have brought deletions. */
    _Atomic bool may_resume;
    _Atomic bool is_steered; /* The one thread that has set this owns the fields below. */
    bool is_paused;          /* RocksDB starts no compactions of its own. */
    bool makes_way;          /* It must start none, for lack of space. */
    uint64_t errors_seen;    /* its background errors when resume_compactions last lifted one */
    struct rocks_growth growth;
    struct rocks_level_0 level_0;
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

static inline uint64_t rocks_errors(struct engine_rocks *e)
{
    return rocks_property(&e->base, "rocksdb.background-errors");
}

static inline bool rocks_is_flushing(struct engine_rocks *e)
{
    return rocks_property(&e->base, "rocksdb.num-immutable-mem-table") > 0;
}

unsigned rocks_tables_at(struct engine_rocks *e, int level);
/* Creates e->options and e->cache. */
void rocks_options_init(struct engine_rocks *e, const struct store_rocks_options *from);
/* The option takes effect even if RocksDB fails to note it in its files, which we never read. */
void rocks_set_option(struct engine_rocks *e, const char *name, const char *value);
void rocks_set_options(struct engine_rocks *e,
                       int count,
                       const char *const names[],
                       const char *const values[]);
/* Fits the options to the size of the store and of its rows. It may block. */
void rocks_adapt(struct engine_rocks *e, struct rocks_written written);
void rocks_rewrite(struct store_engine *base);

/* The triggers in e->options must be set. They remain the usual ones. */
void rocks_level_0_init(struct engine_rocks *e, const struct store_rocks_options *from);
/* The caller has set is_steered. */
void rocks_level_0_adapt(struct engine_rocks *e, struct rocks_written written);

/* Call this when a write or sync got NO_SPACE. It pauses compactions until rocks_compact. */
void rocks_make_way(struct engine_rocks *e);
/* Pauses or resumes compactions, as the engine's flags say. The caller has set is_steered. */
void rocks_update_pause(struct engine_rocks *e);

/* This changes e->options, so call it before the database is opened. */
void rocks_compact_init(struct engine_rocks *e);
/* Call this once it is open, before any write. Returns RocksDB's error text, or NULL. */
MUST_CHECK char *rocks_compact_start(struct engine_rocks *e);
bool rocks_compact(struct store_engine *base, struct bytes drops);

/* Adds the options by which writes, flushes and compactions yield to clients. */
void rocks_yield_init(struct engine_rocks *e);

#endif
