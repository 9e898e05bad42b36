/* Workers fetch the rows that entries and reads need and that are not cached. */
#ifndef SHARD_APPLY_FETCH_H
#define SHARD_APPLY_FETCH_H

#include "shard/shard.h"
#include "store/trail.h"

/* At most this many read-ahead fetches are running or queued at a time. */
#define SHARD_AHEAD_MAX 256u
/* The hash table of read-ahead fetches has this many buckets. */
#define SHARD_AHEAD_BUCKETS 64u
/* After a cache miss, rows are prefetched for this many arriving commands. */
#define SHARD_AHEAD_COMMANDS 4096u

struct fetches {
    struct list running;      /* struct read_fetch */
    struct store_fetch entry; /* for the next entry; holds memory only while is_entry_running */
    uint64_t missed_index;    /* index of the last entry that had a cache miss */
    struct buf row_keys;      /* scratch for keys that are prefetched together */
    uint32_t early_reads;     /* submitted reads still to prefetch for */
    bool is_entry_running;
};

/* Invariant: awaited <= count <= SHARD_AHEAD_MAX (apply/ahead.c). */
struct read_ahead {
    struct list buckets[SHARD_AHEAD_BUCKETS]; /* struct ahead_fetch */
    uint32_t count;
    uint32_t awaited;  /* fetches that the next entry waits for */
    uint32_t commands; /* commands of arriving entries still to prefetch for */
};

/* Tracks the collection of the keys that the next entry walks over (apply/walk.c). */
struct walk {
    uint64_t index;   /* index of that entry, or 0 */
    uint8_t database; /* current database; lower ones are done */
    struct buf from;  /* row key to continue from */
    uint64_t bytes;   /* bytes of keys collected from the current database */
};

/* ---- apply/fetch.c --------------------------------------------------------------------------- */

void shard_fetch_init(struct shard *s);
/* Forgets what is known about the next entry, because the state has been replaced. */
void shard_fetch_forget_entry(struct shard *s);
/*
 * Returns OK if all rows that the entry reads are cached until the end of this turn. Returns
 * NOT_CACHED if they are being fetched; replica_resume is called afterwards. The store reports IO
 * or CORRUPT only during startup.
 */
MUST_CHECK enum status shard_prefetch_entry(struct shard *s,
                                            uint64_t index,
                                            struct bytes entry,
                                            struct store_trail *trail);
/*
 * Starts a fetch of the rows that the read lacks, if any. `view` is the view that the read ran on
 * and says where a range stopped; NULL means that the read has not run yet, and uses up one of
 * fetches.early_reads.
 */
void shard_fetch_read(struct shard *s, struct shard_request *r, const struct view_local *view);
/* Does the same for a script's keys, as txn_key_append has written them. */
void shard_fetch_script(struct shard *s, struct shard_request *r, struct bytes keys);
/* Detaches a request that is about to end from its running fetch. */
void shard_forget_fetch(struct shard_request *r);
/* Returns true if the key's row is not cached. Leaves the row key in s->row_key. */
bool shard_lacks_row(struct shard *s, uint8_t database, struct bytes key, enum status *out_damage);
/*
 * Warms the CPU cache for the lookups of the first reads in the list that are ready to run, up to
 * this read round. Returns the number of reads covered.
 */
unsigned shard_prefetch_reads(struct shard *s, const struct list *reads, uint64_t round);
/* Resumes applying if all the fetches that the next entry waits for have finished. */
void shard_resume_apply(struct shard *s);
/* Seeks from each listed key (store_keys_append) of the index, then calls shard_expiry_fetched. */
void shard_fetch_expiry(struct shard *s, struct bytes keys);
/*
 * Fetches a row in the background so that it is cached next time, unless a read fetch is running.
 */
void shard_fetch_row(struct shard *s, struct bytes row_key);
/* Frees memory only; no request is answered. */
void shard_fetch_deinit(struct shard *s);

/* ---- apply/ahead.c --------------------------------------------------------------------------- */
void shard_ahead_init(struct shard *s);
/* Turns read-ahead on for the next SHARD_AHEAD_COMMANDS commands, after a cache miss. */
void shard_ahead_begin(struct shard *s);
/* Implements replica_events.arrived. */
void shard_entry_arrived(void *owner, struct bytes entry);
/*
 * Makes the next entry wait for a read-ahead fetch of this row, starting one if necessary. Applying
 * resumes once all awaited rows are cached. Returns false if there are too many fetches.
 */
MUST_CHECK bool shard_ahead_await(struct shard *s, struct bytes row_key);
/* Frees memory only; no request is answered. */
void shard_ahead_deinit(struct shard *s);

/* ---- apply/walk.c ---------------------------------------------------------------------------- */
/*
 * Collects the keys of these databases into apply.view, as far as the entry may walk over them;
 * they stay until shard_walk_end. On NOT_CACHED, run the fetch that shard_walk_fetch sets up and
 * call again. Any other error means damage.
 */
MUST_CHECK enum status shard_walk_entry(struct shard *s,
                                        uint64_t index,
                                        struct bytes entry,
                                        uint32_t databases);
/* Sets up a fetch that starts at the row where shard_walk_entry stopped. */
void shard_walk_fetch(const struct shard *s, struct store_fetch *fetch);
/* Frees the collected keys after the entry has been applied. */
void shard_walk_end(struct shard *s);

#endif
