/* Only this folder, the table of parts and the tests see these fields. */
#ifndef SHARD_APPLY_PARTS_H
#define SHARD_APPLY_PARTS_H

#include "command/events.h"
#include "shard/shard_internal.h"

/* At most this many rows are being read ahead of their entries. */
#define SHARD_AHEAD_MAX 4096u
/* Larger rows would push each other out of the cache before their entry is applied. */
#define SHARD_AHEAD_BYTES (4u * MIB)
/* After a cache miss, rows are prefetched for this many arriving commands. */
#define SHARD_AHEAD_COMMANDS 4096u

/* Invariant: rows <= SHARD_AHEAD_MAX (apply/ahead.c). */
struct read_ahead {
    struct list fetches;         /* struct ahead_fetch, in the order of their entries */
    struct ahead_fetch *awaited; /* by the next entry, or NULL */
    size_t rows;
    uint32_t commands;   /* commands of arriving entries still to prefetch for */
    uint32_t rehearsals; /* those of them that are also rehearsed */
};

/* Tracks the collection of the keys that the next entry walks over (apply/walk.c). */
struct walk {
    uint64_t index;   /* index of that entry, or 0 */
    uint8_t database; /* current database; lower ones are done */
    struct buf from;  /* row key to continue from */
    uint64_t bytes;   /* bytes of keys collected from the current database */
};

struct fetches {
    struct shard *shard;
    struct list running;      /* struct read_fetch */
    struct read_fetch *row;   /* the one of shard_fetch_row, or NULL */
    struct store_fetch entry; /* for the next entry. Invariant: empty unless is_entry_running. */
    uint64_t missed_index;    /* index of the last entry that had a cache miss */
    struct buf row_keys;      /* scratch for keys that are prefetched together */
    struct read_ahead ahead;
    struct walk walk;
    bool is_entry_running;
};

struct turn_share {
    struct shard *shard;
    struct shard_turn own;           /* serves a shard that has the loop to itself */
    struct list link;                /* in turn->waiting, but never after shard_stop */
    struct shard_timer resume_timer; /* Invariant: it runs while the shard is in that list. */
    bool awaits_sync;                /* The timer runs only to limit that wait. */
};

/* Holds the changes of keys that are still to be reported (apply/changes.c). */
struct shard_changes {
    struct shard *shard;
    struct changes *out;         /* NULL while nobody listens */
    struct changes *znodes;      /* likewise, for ZooKeeper's tree */
    struct event_namer direct;   /* observes apply.view, and adds to `out` */
    struct event_namer deferred; /* observes the write set, and adds to `pending` */
    struct changes pending;
    struct omap prepared; /* transaction id → its changes. Invariant: only open votes. */
};

shard_fn shard_apply_init;
shard_fn shard_apply_deinit;
shard_fn shard_turn_join;
shard_fn shard_turn_leave;
shard_fn shard_fetch_init;
shard_fn shard_fetch_deinit;
bool shard_fetch_is_idle(const struct shard *s);
shard_fn shard_ahead_deinit;
shard_fn shard_changes_init;
shard_fn shard_changes_deinit;
void shard_apply_check(const struct shard *s);
void shard_turn_check(const struct shard *s);
void shard_fetch_check(const struct shard *s);
void shard_changes_check(const struct shard *s);

#endif
