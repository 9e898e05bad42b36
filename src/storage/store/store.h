/*
 * The store holds the ordered key-value state of a node. In front of an engine (RocksDB or memory)
 * sit a write buffer, which accepts every write immediately, and a row cache. In a *write-back*, a
 * worker writes the buffer to the engine as one atomic batch. A read checks the write buffer, the
 * row cache and then the engine's memory. If it returns STATUS_NOT_CACHED, a worker must read the
 * row first (store_fetch).
 *
 * Nothing here is durable before a *sync*; the node's write-ahead log is what makes writes durable.
 * After a crash the engine holds a prefix of its batches, at least up to the last completed sync.
 * So every write-back must be a valid state to restart from: store_options.write_back_starts adds
 * the rows that record the applied indexes.
 *
 * Damage (a checksum mismatch) and I/O errors halt the node with advice for the operator. A full
 * disk does not: the failed operation is retried until there is space.
 *
 * All functions are for the loop thread. Only engine calls labelled "Worker" run elsewhere.
 */
#ifndef STORE_STORE_H
#define STORE_STORE_H

#include "base/env/env.h"
#include "base/limits.h"
#include "base/omap.h"
#include "storage/store/engine.h"
#include "storage/store/row_cache.h"

/* The mem engine merges a write-back on the loop. This many rows take less than a millisecond. */
#define STORE_WRITE_BACK_ROWS_MEM 1024u
/*
 * A larger write buffer absorbs more overwrites of the same row, and writing a row to the engine
 * costs as much as two commands. The row count is limited too, to one per
 * STORE_WRITE_BACK_ROW_BYTES of the byte limit, because each row has memory overhead and a seek
 * sorts all of them at once.
 */
#define STORE_WRITE_BACK_BYTES_DEFAULT (32u * MIB)
#define STORE_WRITE_BACK_BYTES_MIN (1u * MIB)
#define STORE_WRITE_BACK_ROW_BYTES 256u
#define STORE_CACHE_BYTES_DEFAULT (64u * MIB)
#define STORE_PREFETCH_MAX 32u
/* Applying should stop once this much was written in one turn, or sits in the write buffer. */
#define STORE_TURN_BYTES_MAX LIMIT_VALUE_BYTES
#define STORE_WRITE_BUFFER_BYTES_MAX (4u * LIMIT_VALUE_BYTES)

/*
 * At most this many jobs are in flight (being read, or waiting for the loop to take the result) for
 * the fetches of each priority. Queued fetches hold only their keys. The last three share a crew,
 * so an urgent job waits for those of the other two.
 */
#define STORE_READS_MAX 32u
#define STORE_AHEAD_MAX 8u
#define STORE_URGENT_MAX 8u
#define STORE_APPLY_MAX 8u
/* A job reads at most this many keys. A long fetch rejoins its queue after as many. */
#define STORE_READ_KEYS_MAX 64u
/*
 * A fetch of up to this many keys, such as one for riders, takes no turns with others. Otherwise
 * each pipeline would hold its first rows while all others get theirs.
 */
#define STORE_SHORT_KEYS 256u
/* A job gives its other keys back after this time, or after rows of this size. */
#define STORE_READ_JOB_US 2000u
#define STORE_READ_JOB_BYTES (256u * KIB)

enum store_priority {
    STORE_PRIORITY_READ,   /* Fetches for readers queue in FIFO order. */
    STORE_PRIORITY_AHEAD,  /* Prefetches for entries have their own FIFO queue. */
    STORE_PRIORITY_URGENT, /* Reads that leases depend on have one too, and the workers of apply. */
    STORE_PRIORITY_APPLY,  /* An entry is waiting for the rows. */
    STORE_PRIORITY_COUNT,
};

/* A write-back is due after so much store_owe, and applying stops at twice as much. */
#define STORE_OWED_BYTES MIB

/* This is what a write-back shows to store_options.derive. */
struct store_derivation {
    const struct store_snapshot *before; /* the engine without the write-back */
    const struct omap_item
        *rows; /* Those of the write-back, sorted. Their references belong to the loop. */
    size_t count;
    struct omap *derived; /* takes further rows, which only snapshots and range reads will see */
    struct store *store;  /* private */
};

/*
 * Gives the engine the derived rows ahead of the batch, and so frees their memory. A crash may then
 * leave them without the batch. After a failure they are still in `derived`.
 */
MUST_CHECK enum status store_derivation_spill(struct store_derivation *d);

/* Returns the index of the first row at or behind the key, or the count. */
size_t store_derivation_seek(const struct store_derivation *d, struct bytes key);
/* Returns NULL if the write-back does not have this key. */
const struct omap_item *store_derivation_find(const struct store_derivation *d, struct bytes key);

struct store_options {
    uint64_t write_back_rows;  /* buffered rows that trigger a write-back */
    uint64_t write_back_bytes; /* buffered bytes that trigger a write-back */
    uint64_t cache_bytes;      /* size of the row cache; 0: none */
    /* Returns true for keys that store_get may be called with. Other rows are kept out of the row
     * cache. NULL means all keys. */
    bool (*is_read)(struct bytes key);
    /*
     * The loop itself reads a row from the kernel's page cache, unless such reads have taken this
     * long in the turn. Workers get the other rows, and all of them if this is NULL.
     */
    uint64_t (*loop_read_us)(void *owner, struct bytes key);
    /*
     * This optional callback runs right before the write buffer is frozen for a write-back; the
     * owner should store_put the rows that describe its state. If is_sync, a sync begins with this
     * write-back and synced() follows. At most one sync runs at a time.
     */
    void (*write_back_starts)(void *owner, bool is_sync);
    /*
     * This optional callback runs right after that one. If it returns true, derive() adds rows to
     * the same atomic batch. That runs on a worker, unless the engine has no cache.
     */
    bool (*will_derive)(void *owner);
    enum status (*derive)(void *owner, struct store_derivation *d);
    /* While this optional callback returns true, the frozen rows stay out of the engine. */
    bool (*holds_write_back)(void *owner);
    /* This optional callback runs once the write-back is in the engine and thus in new
     * snapshots. */
    void (*written_back)(void *owner);
    /* This optional callback runs once the last write-back with is_sync is durable. */
    void (*synced)(void *owner);
    void *owner;
    const char *damage_hint; /* advice for the operator, appended to a halt message */
};

struct store_stats {
    uint64_t write_backs;
    uint64_t written_back_rows;
    uint64_t syncs;
    uint64_t refusals; /* writes and syncs that found no space; store_compact must follow them */
    uint64_t fetches;  /* rows read by workers, or from the page cache */
    uint64_t cache_hits;
    uint64_t cache_misses;
};

/* Invariant: keys wait only while a job of this queue is running, whose end goes on with them. */
struct store_queue {
    struct list fetches;    /* struct store_fetch with keys that no job has taken */
    struct list given_back; /* jobs that have ended before their last key */
    uint64_t fresh_keys;    /* added since the queue was last served */
    uint32_t running;       /* jobs */
    uint32_t light_jobs;    /* in a row that read no large row, since the queue was idle */
    uint32_t job_keys;      /* what the next job takes, by the speed of the last ones */
};

struct store {
    struct store_stats stats; /* read only */
    /* private */
    struct env *env;
    struct store_options options;
    struct store_engine *engine;
    uint64_t seed;      /* seed for key hashes */
    struct omap active; /* the half of the write buffer that takes writes */
    /* A worker writes this frozen half; afterwards its rows move gradually into the cache. */
    struct omap writing_back;
    uint64_t active_largest;       /* size of the largest value put into `active` */
    uint64_t writing_back_largest; /* size of the largest value in `writing_back` */
    uint64_t active_parts;         /* most rows that one value in `active` consists of */
    uint64_t writing_back_parts;
    struct buf drops;                /* ranges dropped since the last write-back began */
    struct buf writing_back_drops;   /* drops of `writing_back`; end_turn clears them */
    struct row_cache cache;          /* empty unless has_cache */
    struct list seen;                /* struct store_seen: rows read ahead for this turn's seeks */
    struct omap pinned;              /* rows that a seek returned in this turn */
    struct buf key;                  /* scratch buffer */
    struct buf needed;               /* key at which the last seek returned NOT_CACHED */
    struct store_snapshot *deriving; /* is open until derive() has run for the write-back */
    struct omap derived;
    uint64_t owed_bytes;     /* for the rows in `active` */
    uint64_t lent_bytes;     /* of the row cache */
    uint64_t turn_bytes;     /* value bytes put in this turn */
    uint64_t turn_read_us;   /* spent on reads from the page cache in this turn */
    size_t turn_ordered;     /* rows of the write buffer that fetches have sorted in this turn */
    bool has_cache;          /* The engine may return NOT_CACHED. */
    bool is_starting;        /* Reads may block, as no client is served yet. */
    bool is_judging;         /* Seeks use only `seen`, to test whether a fetch read enough. */
    bool is_writing_back;    /* `writing_back` is on its way to the engine. */
    bool is_sync_write_back; /* A sync follows the current write-back. */
    bool is_syncing;         /* set from a sync's write-back until synced() */
    bool is_write_back_wanted;
    bool is_rest_wanted;
    bool is_sync_wanted;
    uint32_t jobs;       /* running fetches, copies, range reads, writes */
    struct list fetches; /* struct store_fetch that workers have begun */
    struct store_queue queues[STORE_PRIORITY_COUNT];
    struct list read_jobs; /* those with workers */
    bool has_stopped_fetching;
    struct list snapshots;
    struct env_work write_back_work;
    struct env_work sync_work;
    struct env_work compact_work;
    bool is_compacting;       /* A worker owns the next two fields. */
    bool is_compact;          /* The last compact call found nothing left to free. */
    struct buf compact_drops; /* dropped ranges for the compact call */
    uint64_t compact_syncs;   /* stats.syncs when compact_work was submitted */
    uint64_t rewrite_us;      /* The engine's next table is rewritten no earlier. */
    enum status write_back_status;
    enum status sync_status;
    /* These wait for space or for holds_write_back. store_flush retries them from retry_us on. */
    bool is_write_back_waiting;
    bool is_sync_waiting;
    /* These stay set during a retry, until it has succeeded. */
    bool is_write_back_refused;
    bool is_sync_refused;
    bool is_sync_unfinished;    /* The engine has said BUSY, so all writes wait. */
    struct list writes_waiting; /* struct store_write */
    uint64_t retry_us;
};

/* Takes ownership of the engine. Reads may block until store_ready is called. */
void store_init(struct store *s,
                struct env *env,
                const struct store_options *options,
                struct store_engine *engine);
/* Ends blocking reads. From now on, a read that needs the disk returns NOT_CACHED. */
void store_ready(struct store *s);
/* Frees memory and closes the engine. No job may be running, unless the env is dead. */
void store_deinit(struct store *s);

/* ---- rows ------------------------------------------------------------------------------------ */

/* Takes over the reference to value. */
void store_put(struct store *s, struct bytes key, struct blob *value);
void store_delete(struct store *s, struct bytes key);
/*
 * Deletes a row that was first put after the latest write-back began. The engine cannot have it, so
 * no deletion needs to get there.
 */
void store_retract(struct store *s, struct bytes key);
/* Retracts the row that has just been deleted, if the row cache shows that the engine lacks it. */
void store_forget_deleted(struct store *s, struct bytes key);
/*
 * Returns true if enough was written in this turn or the write buffer is too large; the caller
 * should resume applying in a later turn. Short commands can write long rows, so one turn could
 * otherwise take unbounded memory and time. It is always false before store_ready, because replay
 * writes back between records.
 */
bool store_is_pressed(const struct store *s);
/* Says that derive() will have to read about so much for what has just been written. */
void store_owe(struct store *s, uint64_t bytes);
/*
 * Returns OK, NOT_FOUND or NOT_CACHED. The blob is borrowed until the next write or the end of the
 * turn; if store_may_miss is false, only until the next write or the end of the current callback.
 * Before store_ready it may also return IO or CORRUPT, but never NOT_CACHED.
 */
MUST_CHECK enum status store_get(struct store *s, struct bytes key, struct blob **out_value);
/* Works like store_get, but adds nothing to the cache, so it returns NOT_CACHED more often. */
MUST_CHECK enum status store_peek(struct store *s, struct bytes key, struct blob **out_value);
/*
 * Warms the CPU cache for up to STORE_PREFETCH_MAX keys that are about to be looked up. A lookup
 * mostly waits for memory, and this overlaps the waits. It reads nothing from disk. If bit i of the
 * result is set, store_get would not return NOT_CACHED for keys[i]; otherwise only it can tell.
 */
uint32_t store_warm_cpu_cache(struct store *s, const struct bytes *keys, unsigned count);
/* Does that for the row cache too where a row is buffered, as store_forget_deleted looks there. */
void store_warm_cpu_cache_fully(struct store *s, const struct bytes *keys, unsigned count);
/* Loads only what store_put will touch, for rows that are replaced without being read. */
void store_warm_for_puts(struct store *s, const struct bytes *keys, unsigned count);
/*
 * Finds the first row with a key >= from that shares its first same_bytes bytes with from. This
 * prefix keeps a worker from scanning deleted rows beyond the range. Results, and the lifetime of
 * key and value, are as for store_get. After store_ready the value may be truncated to
 * STORE_HEAD_BYTES, because scans visit many rows, including large ones.
 */
MUST_CHECK enum status store_seek(struct store *s,
                                  struct bytes from,
                                  size_t same_bytes,
                                  struct omap_item *out_item);
/*
 * Works like store_seek, but skips at most *inout_left deleted rows and subtracts those it skips.
 * Once the count is zero, it returns the next deleted row with a NULL value. This keeps each step
 * of a scan short, however many deletions there are.
 */
MUST_CHECK enum status store_step(struct store *s,
                                  struct bytes from,
                                  size_t same_bytes,
                                  uint64_t *inout_left,
                                  struct omap_item *out_item);
/*
 * Shows fn the rows that store_step would find one after the other, deleted ones too, at much less
 * cost. fn must not call the store. Returns OK if it has returned false, and else why the rows end.
 */
typedef bool store_walk_fn(void *ctx, const struct omap_item *row);
MUST_CHECK enum status store_walk(struct store *s,
                                  struct bytes from,
                                  size_t same_bytes,
                                  store_walk_fn *fn,
                                  void *ctx);
/* Returns false if all rows are always in memory, so that no read returns NOT_CACHED. */
bool store_may_miss(const struct store *s);

/*
 * Removes all rows with from <= key < to. The caller must never read or write these keys again. The
 * drop reaches the engine with the next write-back.
 */
void store_drop(struct store *s, struct bytes from, struct bytes to);

/* ---- rows that are not cached ---------------------------------------------------------------- */

/*
 * A fetch reads rows on a worker. From done(), which runs on the loop, until the end of that turn,
 * store_get does not return NOT_CACHED for its keys. With is_seek, that holds instead for
 * store_seek from each key, with at least the fetch's same_bytes. The caller zero-initialises the
 * struct and keeps it alive until done(). I/O errors and damage halt the node instead of calling
 * done().
 */
struct store_fetch {
    void (*done)(struct store_fetch *f);
    enum store_priority priority; /* The caller must keep the number of urgent fetches small. */
    bool is_seek;
    bool shares_rows;     /* seeks: rows_wanted is the total of all of them */
    size_t same_bytes;    /* seeks: length of the common prefix */
    uint64_t rows_wanted; /* seeks: consecutive rows that the caller will visit */
    uint64_t passed_max;  /* seeks: skip limit of store_step; 0 for store_seek */
    uint64_t bytes_max; /* if not 0, any key but the first is skipped once the rows are so large */
    /* If set, no cache gets the rows. done() finds them in `rows`, as the engine had them. */
    bool is_once;
    struct omap rows; /* what the worker found; NULL: not there */
    /* private */
    struct list link;   /* in store.fetches, from the first piece to the last */
    struct list queued; /* in store.queues */
    struct store *store;
    struct env_work work;
    struct buf keys;     /* the caller's keys, then keys at which a seek must continue */
    struct buf hidden;   /* keys that the worker may skip: deleted in the write buffer */
    size_t count;        /* number of the caller's keys */
    size_t keys_given;   /* bytes of `keys` that the caller added */
    size_t keys_read;    /* bytes of `keys` that jobs have taken */
    size_t keys_taken;   /* their number */
    size_t keys_open;    /* taken keys whose rows have not come yet */
    uint64_t rows_ahead; /* rows that a seek reads in its next job */
    struct omap newer;   /* requested rows that were written back during the fetch */
    struct list found;   /* struct store_seen: results of seeks */
    enum status status;
    bool is_stale; /* A write-back completed during the seek. */
    bool is_running;
};

/* Adds a copy of the key. Call it before store_fetch_start. */
void store_fetch_add(struct store_fetch *f, struct bytes key);
/* Returns the number of keys added. */
size_t store_fetch_count(const struct store_fetch *f);
void store_fetch_start(struct store *s, struct store_fetch *f);
/* Hands workers the keys that are still gathering behind running jobs. store_flush does so too. */
void store_start_fetches(struct store *s);
/* Reads the keys of a started fetch that still wait with STORE_PRIORITY_APPLY. It is no seek. */
void store_fetch_hurry(struct store_fetch *f);
/* Frees memory and readies f for reuse. Call it before the start, after done() or on a dead env. */
void store_fetch_deinit(struct store_fetch *f);

/*
 * A copy job moves large parts of rows into a buffer on a worker. The caller zero-initialises the
 * struct and keeps it alive until done().
 */
struct store_copy {
    void (*done)(struct store_copy *c);
    struct buf to; /* destination: sized by the caller, filled in by the time of done() */
    /* private */
    struct store *store;
    struct env_work work;
    struct store_copied *items;
    size_t count;
    bool is_running;
};

/* Schedules bytes, which must lie in row, to be copied to to.data + at. Adds a reference to row. */
void store_copy_add(struct store_copy *c, size_t at, struct bytes bytes, struct blob *row);
void store_copy_start(struct store *s, struct store_copy *c);
/* Frees memory only. Call it after done(), or when the env is dead. */
void store_copy_deinit(struct store_copy *c);

/* ---- write-back and sync --------------------------------------------------------------------- */

/* Starts a write-back if one is due and none is running. Call it at the end of each turn. */
void store_flush(struct store *s);
/* Makes store_flush start a write-back as soon as it can, however small the write buffer is. */
void store_write_back_soon(struct store *s);
/* Requests a write-back and a sync; synced() follows. A request during a sync causes another. */
void store_sync_soon(struct store *s);
/* Does the same when a burst of writes is over. The engine may then merge its tables for reads. */
void store_rest(struct store *s);
/* Requests a sync, and returns the value of stats.syncs at which all changes so far are durable. */
static inline uint64_t store_sync_all(struct store *s)
{
    store_sync_soon(s);
    return s->stats.syncs + (s->is_syncing ? 2 : 1); /* A running sync may lack the last changes. */
}
/* Returns true from a write-back or sync that has found no space until its retry succeeds. */
bool store_lacks_space(const struct store *s);
/*
 * Does a due write-back on the caller's thread. It is for log replay, before store_ready. After
 * STATUS_NO_SPACE the replay may go on: all rows stay in memory until store_flush can write them.
 */
MUST_CHECK enum status store_flush_now(struct store *s);
/*
 * Asks the engine to free the space of rows deleted before the last sync. That takes time, so call
 * it periodically until it returns true. drops lists ranges (store_drops_append) that were dropped,
 * and whose keys are never read again, whatever happens to this node. drops is emptied once
 * the ranges are passed to the engine, which waits until no snapshot that may need them is open.
 */
bool store_compact(struct store *s, struct buf *drops);
/* Has a table rewritten if the engine wants that. Call it in each turn while space is to spare. */
void store_rewrite(struct store *s);
/* While they are held, no compaction begins, and so none can meet a damaged table. */
void store_hold_compactions(struct store *s, bool is_held);
/*
 * Returns the size of the write buffer minus its largest value, so that one huge value does not
 * throttle other writes.
 */
uint64_t store_waiting_bytes(const struct store *s);
/* Returns the rows of the write buffer, likewise without those of one value. */
uint64_t store_waiting_rows(const struct store *s);
/* Says that these rows, which have just been put, count as one value for the two calls above. */
void store_count_as_one(struct store *s, uint64_t rows, uint64_t bytes);
/* Gives up all fetches that no worker has, now and later. Their done() is never called. */
void store_stop_fetching(struct store *s);
/* Returns true while any job of the store is running. */
bool store_is_busy(const struct store *s);
bool store_is_cache_full(const struct store *s);
/* Returns how much memory the row cache may lend to another cache in all. */
uint64_t store_cache_to_lend(const struct store *s);
/* Says how much that other cache has now. */
void store_lend_cache(struct store *s, uint64_t bytes);
/* Returns the bytes used by the write buffer and the row cache, with what that has lent. */
uint64_t store_memory(const struct store *s);
/* Returns the bytes that the engine uses in addition, for blocks and memtables. */
uint64_t store_engine_memory(struct store *s);
/* Returns the bytes on disk, or 0 for an engine without a disk. */
uint64_t store_disk_bytes(struct store *s);

/* ---- ranges, for snapshots of groups --------------------------------------------------------- */

/* A snapshot freezes the engine's state: all completed write-backs, and maybe the running one. */
struct store_snapshot;
struct store_snapshot *store_snapshot_open(struct store *s);
/* A running range read of the snapshot still completes. snapshot may be NULL. */
void store_snapshot_close(struct store *s, struct store_snapshot *snapshot);

/*
 * A range read collects rows with from <= key < to on a worker, until bytes_max is reached, but at
 * least one row. The caller sets the struct up with store_range_init and keeps it alive until
 * done(). I/O errors and damage halt the node instead of calling done().
 */
struct store_range {
    /* Input: */
    struct store_snapshot *snapshot; /* NULL: what the engine holds when the worker runs */
    struct buf from;                 /* advanced past the last row read, for the next start */
    struct buf to;
    uint64_t bytes_max;
    bool may_fail; /* Otherwise a failure halts the node instead of calling done(). */
    void (*done)(struct store_range *r);
    /* Result: */
    enum status status;
    struct omap rows;
    bool is_end; /* no row is left before `to` */
    /* private */
    struct store *store;
    struct env_work work;
    bool is_running;
};

void store_range_init(struct store_range *r);
/* Starts a read and discards the rows of the previous one. */
void store_range_start(struct store *s, struct store_range *r);
/* Does the read on the caller's thread. It is allowed only before store_ready. */
MUST_CHECK enum status store_range_now(struct store *s, struct store_range *r);
void store_range_deinit(struct store_range *r);

/*
 * A direct write bypasses the write buffer: a worker writes the rows to the engine as one batch.
 * Nothing else may read or write these keys until done(). The rows become durable with the first
 * sync that starts after done().
 */
struct store_write {
    struct omap rows; /* filled by the caller; empty again at done() */
    void (*done)(struct store_write *w);
    /* private */
    struct store *store;
    struct env_work work;
    enum status status;
    struct list link; /* in store.writes_waiting while the disk is full */
    bool is_running;
};
void store_write_init(struct store_write *w);
void store_write_start(struct store *s, struct store_write *w);
void store_write_deinit(struct store_write *w);

#endif
