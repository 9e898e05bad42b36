/*
 * This is the interface between the store and a key-value engine. There are two implementations,
 * kept equivalent by one conformance suite and a randomised test: RocksDB (engine_rocks.c) and the
 * mem engine (engine_mem.c), which models RocksDB's durability for the simulator.
 *
 * Each call is labelled with the thread it runs on. "Worker" calls may run concurrently with each
 * other and with "Loop" calls, but the store runs one write-back and one sync at a time. The mem
 * engine has no locks: if snapshots or a medium are used, its worker calls must run on the loop
 * thread, as they do in the simulator and in unit tests.
 */
#ifndef STORE_ENGINE_H
#define STORE_ENGINE_H

#include "base/limits.h"
#include "base/omap.h"
#include "base/status.h"

struct store_engine;
struct store_engine_snapshot;

/*
 * An engine batch atomically drops ranges [from, to), then writes rows. A NULL value deletes. The
 * empty key belongs to the engine: no row has it, and no dropped range begins with it.
 */
struct store_batch {
    struct omap *rows;
    struct omap *derived; /* further rows, with other keys; may be NULL */
    struct bytes drops;   /* pairs: u32 size, from, u32 size, to; little-endian */
};

static inline uint64_t store_batch_bytes(const struct store_batch *batch)
{
    return batch->rows->bytes + (batch->derived != NULL ? batch->derived->bytes : 0);
}

/* A scan over many rows may see only this many bytes of each value, the value's head. */
#define STORE_HEAD_BYTES 96u
/* A scan of heads stops after this many bytes. Whole values count, as they are read in full. */
#define STORE_HEADS_READ_BYTES (4u * MIB)
/* A larger value that the engine would have to copy counts as not cached, so a worker copies it. */
#define STORE_GET_BYTES_MAX (2u * MIB)

#define STORE_SERIES_MAX 2u

/* A scan reads the rows of [from, to) until it reaches a limit, but at least one row. */
struct store_scan {
    struct store_engine_snapshot *snapshot; /* NULL: the current rows */
    struct bytes from;
    struct bytes to; /* empty: no upper bound */
    uint64_t bytes_max;
    /* Unless this is 0, it limits the rows, and their values may be cut to STORE_HEAD_BYTES. */
    uint64_t heads_max;
    /* The keys in this sorted list (store_keys_append) are skipped until bytes_max is reached. */
    struct bytes hidden;
    /*
     * Scans of a snapshot that mostly ascend, each with an upper bound, may share a number from 1
     * to STORE_SERIES_MAX. The engine may then keep its place between them.
     */
    uint8_t series;
    bool is_read_once; /* Its blocks enter no cache, where they would hide damage from a scrub. */
};

struct store_engine_ops {
    /* If set, get and seek may return NOT_CACHED, and the store keeps a row cache. */
    bool may_miss;
    /*
     * Loop: looks up a key without I/O. Returns OK, NOT_FOUND, NOT_CACHED, IO or CORRUPT. The
     * caller owns the new reference in *out_value.
     */
    enum status (*get)(struct store_engine *e, struct bytes key, struct blob **out_value);
    /* Loop: works like get, but also reads what the kernel has cached. This may be NULL. */
    enum status (*try_read)(struct store_engine *e, struct bytes key, struct blob **out_value);
    /* Loop: finds the first row with key >= from without I/O, and appends its key to out_key. */
    enum status (*seek)(struct store_engine *e,
                        struct bytes from,
                        struct buf *out_key,
                        struct blob **out_value);
    /* Worker: works like get, but may do I/O and never returns NOT_CACHED. */
    enum status (*read)(struct store_engine *e, struct bytes key, struct blob **out_value);
    /* Worker: works like read, but caches nothing. An engine without a cache leaves it NULL. */
    enum status (*read_once)(struct store_engine *e, struct bytes key, struct blob **out_value);
    /* Worker: runs a scan. One of heads that stops at a limit may not notice the end there. */
    enum status (*read_range)(struct store_engine *e,
                              const struct store_scan *scan,
                              struct omap *out_rows,
                              bool *out_is_end);
    /* Worker: writes the batch without modifying it. */
    enum status (*write)(struct store_engine *e, const struct store_batch *batch);
    /*
     * Loop: is called after each write, before anything else is done with the batch's rows. An
     * engine without may_miss may move rows out of the batch. This may be NULL, and must be if
     * the engine may miss and has real threads: store_derivation_spill calls it on the worker.
     */
    void (*written)(struct store_engine *e, const struct store_batch *batch);
    /*
     * Worker: makes all writes that have already returned durable. BUSY means that it has only
     * begun. Call it again later, and write nothing meanwhile, or it may never end.
     */
    enum status (*sync)(struct store_engine *e);
    /*
     * Worker: asks the engine to free, gradually and in the background, the space of rows deleted
     * or overwritten before the last sync. Call it repeatedly until it returns true, meaning that
     * nothing is left to free; the work ends soon after the calls stop. drops lists ranges (as in
     * store_batch) that no restart reads and have no rows in any snapshot. After a write or
     * sync has returned NO_SPACE, the engine may compact nothing at all until this is called. This
     * is NULL if the engine needs no compaction.
     */
    bool (*compact)(struct store_engine *e, struct bytes drops);
    /* Worker: rewrites one table. Call it while wants_rewrite is set, but not beside compact. */
    void (*rewrite)(struct store_engine *e);
    /* Loop: opens a snapshot of all writes passed to written(), and maybe the one in progress. */
    struct store_engine_snapshot *(*snapshot_open)(struct store_engine *e);
    void (*snapshot_close)(struct store_engine *e, struct store_engine_snapshot *snapshot);
    uint64_t (*disk_bytes)(struct store_engine *e);
    /* Loop: returns the engine's memory use in bytes. */
    uint64_t (*memory)(struct store_engine *e);
    /* Any thread: returns the text of the first failure, valid as long as the engine. */
    const char *(*failure)(struct store_engine *e);
    void (*destroy)(struct store_engine *e);
};

struct store_engine {
    const struct store_engine_ops *ops;
    _Atomic uint64_t borrowed_bytes; /* The row cache must leave this much to the engine. */
    _Atomic bool holds_compactions;  /* It takes effect with the next write. */
    _Atomic bool is_at_rest;         /* No further write is expected soon after the next one. */
    _Atomic bool wants_rewrite;      /* It has tables whose format no longer suits its size. */
};

/* Appends a key to a key list, as a little-endian u32 size followed by the bytes. */
void store_keys_append(struct buf *keys, struct bytes key);
/* Reads the next key of a list; *at starts at 0. Returns false when no key is left. */
bool store_keys_next(struct bytes keys, size_t *at, struct bytes *out_key);

/* This cursor advances through a sorted key list while the caller visits rows in key order. */
struct store_keys_cursor {
    struct bytes keys;
    size_t at;
    struct bytes key;
    bool has_begun;
    bool is_end;
};

/* Returns true if key is in the list. Successive calls must pass ascending keys. */
bool store_keys_have(struct store_keys_cursor *c, struct bytes key);

/* Adds a pair to store_batch.drops. */
void store_drops_append(struct buf *drops, struct bytes from, struct bytes to);
/* Reads the next range of store_batch.drops; *at starts at 0. Returns false at the end. */
bool store_drops_next(struct bytes drops, size_t *at, struct bytes *out_from, struct bytes *out_to);
/* True if the key lies in one of the ranges; *out_to is the end of that range. */
bool store_is_dropped(const struct buf *drops, struct bytes key, struct bytes *out_to);

/*
 * A medium is the simulated disk of a mem engine and outlives the engine. It holds the rows of
 * completed syncs and the batches written since.
 */
struct store_medium;
struct store_medium *store_medium_create(void);
void store_medium_destroy(struct store_medium *m);
/* Returns the number of batches written since the last completed sync. */
size_t store_medium_pending(const struct store_medium *m);
/* Simulates a crash: only the first `keep` pending batches survive, and now count as synced. */
void store_medium_crash(struct store_medium *m, size_t keep);
void store_medium_wipe(struct store_medium *m);
/* Gives an empty medium the synced rows of another. */
void store_medium_copy(struct store_medium *to, const struct store_medium *from);
/*
 * Damages the nth row (modulo the row count), so that reading it returns CORRUPT. Returns false if
 * there are no rows.
 */
bool store_medium_rot(struct store_medium *m, uint64_t nth);
uint64_t store_medium_bytes(const struct store_medium *m);
/* Makes writes fail with IO if they would grow the medium beyond bytes_max (0: no limit). */
void store_medium_limit(struct store_medium *m, uint64_t bytes_max);

/* medium is borrowed for the engine's lifetime. If it is NULL, no row outlives the engine. */
struct store_engine *store_engine_mem_create(struct store_medium *medium);
/* Makes per_mille of 1000 lookups return NOT_CACHED at random. Call it before store_init. */
void store_engine_mem_miss(struct store_engine *e, uint64_t seed, unsigned per_mille);

/* These bound the number of open table files. With more, tables are reopened less often. */
#define STORE_FILES_MIN 32u
#define STORE_FILES_MAX 512u

/* The engine takes so many times the memory of one memtable, with the buffers of compactions. */
#define STORE_MEMTABLES 4u
#define STORE_MEMTABLE_BYTES_MAX (64u * MIB)

struct cipher_key;
struct table_files;

struct store_rocks_options {
    const char *dir;         /* created if missing; its parent exists */
    uint64_t cache_bytes;    /* for blocks, mostly those of filters and indexes */
    uint64_t memtable_bytes; /* of one; see STORE_MEMTABLES */
    uint64_t spare_bytes;    /* It may borrow this much more, if filters and indexes need it. */
    uint64_t cold_bytes;     /* A larger store packs its last level with Zstandard. */
    uint64_t table_bytes;    /* size of a compacted table; 0: derived from room_bytes */
    uint64_t room_bytes;     /* free space that a compaction should fit into; 0: no limit */
    uint64_t flushed_bytes;  /* A larger batch is flushed before its write returns; 0: none is. */
    uint64_t held_bytes;     /* for the largest block of each table in level 0; 0: no limit */
    /* This many tables stay open, plus a few during compaction. 0 means STORE_FILES_MAX. */
    uint32_t open_files;
    bool is_temporary; /* The store is read once and discarded, so no table is ever rewritten. */
    bool holds_compactions; /* from the start, as after store_hold_compactions */
    const struct table_files *table_files;
    const struct cipher_key *data_key; /* It is copied. NULL leaves the files plain. */
};

/*
 * Opens RocksDB and blocks while doing so. Returns CORRUPT for damage, NO_SPACE for a full disk and
 * IO for other failures. The error quotes RocksDB's message.
 */
MUST_CHECK enum status store_engine_rocks_create(const struct store_rocks_options *options,
                                                 struct store_engine **out_engine,
                                                 struct error *error);

struct env;

/*
 * Removes the tables that a dead process has left unfinished, and needs no free space for that. It
 * blocks, and nobody may have the store open. If the manifest cannot be read, nothing is removed.
 */
MUST_CHECK enum status store_engine_rocks_remove_orphans(struct env *env,
                                                         const char *dir,
                                                         const struct cipher_key *data_key);

#endif
