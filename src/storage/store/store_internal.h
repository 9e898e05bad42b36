/* This header is private to the files of the store. */
#ifndef STORE_STORE_INTERNAL_H
#define STORE_STORE_INTERNAL_H

#include "storage/store/frozen.h"

/*
 * A worker read these engine rows ahead for a seek. They cover the keys from `from` to the last row
 * or, if is_end, to the end of the prefix (the first same_bytes bytes of `from`). They stay
 * available until the end of the turn.
 */
struct store_seen {
    struct list link; /* in store.seen or store_fetch.found */
    struct buf from;
    size_t same_bytes;
    struct omap rows;
    bool is_end;
};

struct store_snapshot {
    struct list link; /* in store.snapshots */
    struct store_engine_snapshot *frozen;
    struct omap buffered; /* from store_freeze; a NULL value hides a row */
    uint32_t readers;     /* passes and range reads under way */
    bool is_closed;
};

/* Runs the scan from a key on, and advances that past the last row. */
MUST_CHECK enum status store_scan_on(struct store_engine *engine,
                                     struct store_scan scan,
                                     struct buf *inout_from,
                                     struct omap *out_rows,
                                     bool *out_is_end);

void store_seen_destroy_all(struct list *seen);

/*
 * Appends the keys of consecutive deletions in the write buffer, starting at `from`. Stops at the
 * first live row, after keys_max keys (0: no limit), or at a size limit. A worker may skip these
 * keys as long as no write-back completes.
 */
void store_append_hidden(struct store *s,
                         struct bytes from,
                         size_t same_bytes,
                         uint64_t keys_max,
                         struct buf *keys);

void store_queues_init(struct store *s);
void store_queues_deinit(struct store *s);
/* Queues a new fetch, or the next job of a seek. */
void store_queue_add(struct store_fetch *f);
/* Starts jobs for all that waits, as far as the limit of this priority allows. */
void store_queue_serve(struct store *s, enum store_priority priority);
/* Makes the job of a seek ready for submission. */
struct env_work *store_fetch_seek_job(struct store_fetch *f);
/* Ends a fetch that is no seek, whose `rows` are complete. */
void store_fetch_end(struct store_fetch *f);

/* Halts the node with the engine's error text. */
void store_fail(struct store *s, const char *what);
/* Tells running fetches that the rows in `writing_back` supersede what their workers read. */
void store_fetches_written_back(struct store *s);
/* Destroys all remaining snapshots, including those whose range read never completed. */
void store_snapshots_drop(struct store *s);
/* Schedules a retry by store_flush, after an operation has failed on a full disk. */
void store_wait_for_space(struct store *s);
/* Resubmits the direct writes that failed on a full disk. */
void store_writes_retry(struct store *s);
/* Sets up the jobs for write-back and sync. */
void store_write_back_init(struct store *s);

/*
 * Counts rows for write_back_rows, which values and deletions may each reach. Under one limit, a
 * cache that evicts what the last write-back has written would cause the next one, for ever.
 */
uint64_t store_rows_of(const struct omap *buffer);

#endif
