/*
 * Ordered key-value state of a node: an engine on disk (RocksDB) or in memory, and in front of it
 * an overlay that takes all writes at once, and a cache of rows. A worker folds the overlay into
 * the engine as one atomic batch; reads see overlay, cache, then what the engine has at hand; what
 * it has not (STATUS_NOT_CACHED) a worker reads first (store_fetch).
 *
 * Nothing here is durable before a *sync*: the write-ahead log of the node is what makes writes
 * durable. After a crash the engine holds some prefix of its batches, at least up to the last sync
 * that completed; so every batch must be a state to restart from: store_options.write_back_starts
 * puts the rows that say how far the state goes into it (applied indexes).
 *
 * Damage (a checksum that does not fit) and I/O errors halt the node, with what to do; but for a
 * full disk: what failed so is tried again until there is space.
 *
 * Loop thread only, but for the engine's calls marked "worker".
 */
#ifndef STORE_STORE_H
#define STORE_STORE_H

#include "base/limits.h"
#include "env/env.h"
#include "store/engine.h"
#include "store/omap.h"
#include "store/row_cache.h"

/* The mem engine merges rows on the loop: this many take below a millisecond. */
#define STORE_WRITE_BACK_ROWS_MEM 1024u
/*
 * The longer rows gather, the fewer reach the engine of those that are written again and again: a
 * row there costs as much as two commands. Of small rows at most one for so many bytes of a fold:
 * they take memory besides, and whoever seeks has all of them ordered at once.
 */
#define STORE_WRITE_BACK_BYTES_DEFAULT (32u * MIB)
#define STORE_WRITE_BACK_BYTES_MIN (1u * MIB)
#define STORE_WRITE_BACK_ROW_BYTES 256u
#define STORE_CACHE_BYTES_DEFAULT (64u * MIB)
#define STORE_PREFETCH_MAX 32u
/* Written in one loop turn, or waiting for the engine: beyond it nothing more should be applied. */
#define STORE_TURN_BYTES_MAX LIMIT_VALUE_BYTES
#define STORE_WRITE_BUFFER_BYTES_MAX (4u * LIMIT_VALUE_BYTES)

/*
 * So many fetches for readers are read at once, or have been and wait for the loop, and so many
 * ahead of entries; the others hold keys only.
 */
#define STORE_READS_MAX 32u
#define STORE_AHEAD_MAX 16u
/* A fetch of more keys is read in pieces of so many, behind which the others have their turn. */
#define STORE_READ_KEYS_MAX 64u

enum store_haste {
    STORE_HASTE_NONE,  /* of readers: first come first */
    STORE_HASTE_AHEAD, /* an entry is going to need it: the same, apart from readers */
    STORE_HASTE_APPLY, /* an entry waits for it: at once */
    STORE_HASTE_COUNT,
};

struct store_options {
    uint64_t write_back_rows;  /* the overlay is folded from this many rows on, */
    uint64_t write_back_bytes; /* or from this many bytes */
    uint64_t cache_bytes;      /* of the row cache; 0: none */
    /* Rows that store_get is asked for: no others take the cache from them. NULL: all. */
    bool (*is_read)(struct bytes key);
    /*
     * Loop, right before the overlay is closed for a fold: store_put what describes its state.
     * is_sync: a sync begins with this fold; synced() follows when it is durable. At most one sync
     * is under way. May be NULL.
     */
    void (*write_back_starts)(void *owner, bool is_sync);
    /* Loop, once the fold is in the engine: snapshots opened from here on have it. May be NULL. */
    void (*written_back)(void *owner);
    /* Loop: everything up to the write_back_starts(is_sync) before is durable. May be NULL. */
    void (*synced)(void *owner);
    void *owner;
    const char *damage_hint; /* ends the message of a halt: what the operator should do */
};

struct store_stats {
    uint64_t write_backs;
    uint64_t written_back_rows;
    uint64_t syncs;
    uint64_t fetches; /* rows read by workers */
    uint64_t cache_hits;
    uint64_t cache_misses;
};

struct store {
    struct store_stats stats; /* read only */
    /* private */
    struct env *env;
    struct store_options options;
    struct store_engine *engine;
    uint64_t seed;                 /* of the hashes of keys */
    struct omap active;            /* takes writes */
    struct omap writing_back;      /* written by the worker, then handed to the cache bit by bit */
    uint64_t active_largest;       /* value that was put there */
    uint64_t writing_back_largest; /* the same */
    struct buf drops;              /* ranges dropped since the last fold */
    struct buf
        writing_back_drops;  /* those of `folding`, until the turn in which it is written ends */
    struct row_cache cache;  /* empty unless has_cache */
    struct list seen;        /* struct store_seen: rows of the engine at hand in this turn */
    struct omap pinned;      /* rows that a seek returned in this turn */
    struct buf key;          /* of one call */
    struct buf needed;       /* where the last seek said NEED */
    uint64_t turn_bytes;     /* put in this turn */
    bool has_cache;          /* the engine may say NEED */
    bool is_starting;        /* reads may block: nobody is served */
    bool is_judging;         /* seeks count on what was read for them, not on what is at hand */
    bool is_writing_back;    /* a worker writes `folding` */
    bool is_sync_write_back; /* and a sync follows */
    bool is_syncing;         /* from that fold to synced() */
    bool is_write_back_wanted;
    bool is_sync_wanted;
    uint32_t jobs;                         /* fetches, range reads and writes under way */
    struct list fetches;                   /* struct store_fetch that workers have begun */
    struct list queues[STORE_HASTE_COUNT]; /* the same, whose turn is to come */
    uint32_t running[STORE_HASTE_COUNT];   /* with a worker, or waiting for one */
    struct list snapshots;
    struct env_work write_back_work;
    struct env_work sync_work;
    struct env_work compact_work;
    bool is_compacting;       /* a worker has the next two */
    bool is_compact;          /* what the last one found */
    struct buf compact_drops; /* ranges */
    enum status write_back_status;
    enum status sync_status;
    /* Failed because the disk is full: tried again by store_flush from retry_us on. */
    bool is_write_back_waiting;
    bool is_sync_waiting;
    struct list writes_waiting; /* struct store_write */
    uint64_t retry_us;
};

/* Takes the engine. Starts in the mode where reads may block (store_ready ends it). */
void store_init(struct store *s,
                struct env *env,
                const struct store_options *options,
                struct store_engine *engine);
/* From here on reads do not block: what is not at hand is NEED. */
void store_ready(struct store *s);
/* Memory only and closes the engine; no worker must be running, or its env be dead. */
void store_deinit(struct store *s);

/* ---- rows ------------------------------------------------------------------------------------ */

/* Takes the reference. */
void store_put(struct store *s, struct bytes key, struct blob *value);
void store_delete(struct store *s, struct bytes key);
/*
 * True: enough was written for this turn, or more waits for the engine than should; whoever applies
 * goes on in a later turn. Short commands can write long rows: without this one turn could fill any
 * memory, and last for any time. Never before store_ready: replay folds between the records.
 */
bool store_is_pressed(const struct store *s);
/*
 * OK, NOT_FOUND or NEED. The blob is borrowed until the next write or the end of the loop turn;
 * where nothing says NEED (store_may_miss) only until the next write or the end of the callback.
 * Before store_ready also IO or CORRUPT, never NEED.
 */
MUST_CHECK enum status store_get(struct store *s, struct bytes key, struct blob **out_value);
/*
 * Up to STORE_PREFETCH_MAX of these keys will be looked up at once. Most of what that takes is
 * waiting for memory: here the processor is told to fetch that of all keys beside each other.
 */
void store_prefetch(const struct store *s, const struct bytes *keys, unsigned count);
/*
 * The first row with a key >= from, of those whose first same_bytes bytes are from's: a worker that
 * looks for it does not wander through what was deleted behind them. Results as for store_get; key
 * and value are borrowed so, too. After store_ready the value may be cut off behind its first
 * STORE_HEAD_BYTES: walks see many rows, and large ones.
 */
MUST_CHECK enum status store_seek(struct store *s,
                                  struct bytes from,
                                  size_t same_bytes,
                                  struct omap_item *out_item);
/*
 * The same, but it passes over no more than *inout_left deleted rows and counts them down; with
 * none left the item is the next one of them, and its value NULL. So a walk through any number of
 * deletions has short steps.
 */
MUST_CHECK enum status store_step(struct store *s,
                                  struct bytes from,
                                  size_t same_bytes,
                                  uint64_t *inout_left,
                                  struct omap_item *out_item);
/* False: everything is always at hand (rows in memory), no get says NEED. */
bool store_may_miss(const struct store *s);

/*
 * Removes all rows with from <= key < to; whoever calls this never reads or writes such keys again.
 * Part of the next fold.
 */
void store_drop(struct store *s, struct bytes from, struct bytes to);

/* ---- rows that are not at hand --------------------------------------------------------------- */

/*
 * Reads rows in a worker. When done() is called, on the loop, store_get of each key (store_seek
 * from each, if is_seek, with its same_bytes or more) is not NEED until the end of that loop turn.
 * Caller's memory, zero-initialised, until done(). I/O errors and damage halt instead.
 */
struct store_fetch {
    void (*done)(struct store_fetch *f);
    enum store_haste haste; /* whoever hurries sees to it that there are few such fetches */
    bool is_seek;
    size_t same_bytes;    /* of seeks */
    uint64_t rows_wanted; /* the same: so many are going to be looked at one after the other */
    uint64_t passed_max;  /* the same: by store_step, which passes over so many; 0: store_seek */
    /* private */
    struct list link;   /* in store.fetches, from the first piece to the last */
    struct list queued; /* in store.queues */
    struct store *store;
    struct env_work work;
    struct buf keys;     /* behind those given, where a seek had to go on */
    struct buf hidden;   /* keys of rows that it need not read there: the overlay has them */
    size_t count;        /* of keys given */
    size_t keys_given;   /* the same in bytes */
    size_t keys_read;    /* bytes of `keys` that workers have done */
    uint64_t rows_ahead; /* that a seek reads the next time */
    struct omap rows;    /* what the worker found; NULL: not there */
    struct omap newer;   /* of the keys, what was folded meanwhile */
    struct list found;   /* struct store_seen, of seeks */
    enum status status;
    bool is_stale; /* a fold ended while the worker sought */
    bool is_running;
};

/* Adds a key; before store_fetch_start. */
void store_fetch_add(struct store_fetch *f, struct bytes key);
/* Number of keys added. */
size_t store_fetch_count(const struct store_fetch *f);
void store_fetch_start(struct store *s, struct store_fetch *f);
/* After done(), or before the start, or when env is dead: memory only; may be used again then. */
void store_fetch_deinit(struct store_fetch *f);

/*
 * Copies large parts of rows in a worker. Caller's memory, zero-initialised, until done().
 */
struct store_copy {
    void (*done)(struct store_copy *c);
    struct buf to; /* given: has room at the places; full when done() is called */
    /* private */
    struct store *store;
    struct env_work work;
    struct store_copied *items;
    size_t count;
    bool is_running;
};

/* bytes lie in row, and go to to.data + at. */
void store_copy_add(struct store_copy *c, size_t at, struct bytes bytes, struct blob *row);
void store_copy_start(struct store *s, struct store_copy *c);
/* After done(), or when env is dead: memory only. */
void store_copy_deinit(struct store_copy *c);

/* ---- folding and syncing --------------------------------------------------------------------- */

/* Starts a fold if the overlay is large enough and none runs. Call at the end of each loop turn. */
void store_flush(struct store *s);
/* The next store_flush folds whatever there is. */
void store_write_back_soon(struct store *s);
/* Folds what there is and makes it durable; synced() follows. Asked again meanwhile: once more. */
void store_sync_soon(struct store *s);
/* The same fold as store_flush on the caller's thread, before store_ready: during replay. */
MUST_CHECK enum status store_flush_now(struct store *s);
/*
 * Has the engine give back the room of rows that were deleted before the last sync, which takes its
 * time: call it again now and then, until it says true. drops: ranges (store_drops_append) dropped
 * before that sync, whose keys are never used again, whatever becomes of this node; emptied when
 * they are on their way, which may be later, as older snapshots have their rows.
 */
bool store_compact(struct store *s, struct buf *drops);
/* Of rows that wait for a fold, without the largest one: no value delays others by its size. */
uint64_t store_waiting_bytes(const struct store *s);
/* A fold, sync, fetch, range read or write is under way. */
bool store_is_busy(const struct store *s);
/* Memory of overlay and cache, in bytes. */
uint64_t store_memory(const struct store *s);
/* What the engine has in memory besides: blocks, and what is not written out yet. */
uint64_t store_engine_memory(struct store *s);
/* Bytes on disk; 0 for rows in memory. */
uint64_t store_disk_bytes(struct store *s);

/* ---- ranges, for snapshots of groups --------------------------------------------------------- */

/* A frozen state of the engine: all folds that completed so far, and maybe the one under way. */
struct store_snapshot;
struct store_snapshot *store_snapshot_open(struct store *s);
/* A range read under way goes on to its end. NULL: nothing happens. */
void store_snapshot_close(struct store *s, struct store_snapshot *snapshot);

/*
 * Reads rows in a worker: from <= key < to, until bytes_max is reached, but at least one.
 * Caller's memory, zero-initialised, until done(). I/O errors and damage halt instead.
 */
struct store_range {
    /* Given: */
    struct store_snapshot *snapshot; /* NULL: what the engine holds when the worker runs */
    struct buf from;                 /* moved behind the last row read: start again to go on */
    struct buf to;
    uint64_t bytes_max;
    void (*done)(struct store_range *r);
    /* Result: */
    struct omap rows;
    bool is_end; /* no row is left before `to` */
    /* private */
    struct store *store;
    struct env_work work;
    enum status status;
    bool is_running;
};

void store_range_init(struct store_range *r); /* empty buffers */
/* Forgets the rows of the last round. */
void store_range_start(struct store *s, struct store_range *r);
/* The same on the caller's thread, before store_ready. */
MUST_CHECK enum status store_range_now(struct store *s, struct store_range *r);
void store_range_deinit(struct store_range *r);

/*
 * Writes rows behind the overlay's back, in a worker, as one batch: of keys that nobody reads or
 * writes otherwise until done(). Not durable before a sync that starts after done().
 */
struct store_write {
    struct omap rows; /* given; empty again at done() */
    void (*done)(struct store_write *w);
    /* private */
    struct store *store;
    struct env_work work;
    enum status status;
    struct list link; /* in store.writes_waiting: tried again when there is space */
    bool is_running;
};
void store_write_init(struct store_write *w);
void store_write_start(struct store *s, struct store_write *w);
void store_write_deinit(struct store_write *w);

#endif
