/*
 * This is the node's disk, which log and store share. It frees the log after a sync. It also stops
 * accepting entries when there is no space, or when the log grows faster than it can be freed.
 */
#ifndef DISK_DISK_H
#define DISK_DISK_H

#include "cluster/disk/background.h"
#include "cluster/disk/log_garbage.h"
#include "cluster/disk/pace.h"
#include "cluster/disk/space.h"
#include "gateway/router/router.h"
#include "model/data/group_set.h"
#include "shard/snapshot/snapshots.h"

struct disk_options {
    const char *data_dir;
    const char *rocks_dir;             /* NULL if the store has another engine */
    const struct cipher_key *data_key; /* NULL if the store is plain */
    uint64_t reserve;                  /* 0: the default */
    uint64_t entries_memory;           /* for the applied entries of all groups */
    uint64_t log_segment_bytes;        /* disk_init lowers it on a small disk. */
    uint32_t log_segments;             /* 0: the default */
    bool is_store_volatile;
    void (*changed)(void *owner); /* disk_is_full or disk_is_spent has changed. */
    bool (*are_most_full)(void *owner, uint32_t group); /* of the disks of its voters */
    void *owner;
};

enum reclaim_state {
    RECLAIM_IDLE,
    RECLAIM_SYNCING,
    RECLAIM_COMPACTING,
};

/* This is the state of reclaim.c. */
struct reclaim {
    enum reclaim_state state;
    bool is_unknown;        /* Removed pages, or rows deleted before this start, may take space. */
    bool has_retired;       /* A replica has been dropped since reclaiming last began. */
    bool is_wanted;         /* disk_reclaim_soon has been called since then. */
    bool is_for_deletions;  /* It has begun because of them, and not only after a refusal. */
    bool is_for_retired;    /* Some of them are those of a replica. */
    bool is_full;           /* The disk was full at the last check. */
    uint64_t looks_alike;   /* checks since is_full changed or compacting began */
    uint64_t looks;         /* disk_watch.looks as last seen */
    uint64_t bytes_deleted; /* stats.bytes_deleted when reclaiming last began */
    uint64_t databases_flushed;
    uint64_t pages;    /* stored pages at the last check */
    uint64_t syncs;    /* sync count at which all deletions are in the engine's files */
    uint64_t refusals; /* the store's count of them when compacting last began */
    struct buf drops;  /* key ranges of flushed databases */
    uint64_t entries;  /* stats.entries_applied when the keys were last counted */
    uint64_t flushes;  /* stats.databases_flushed then */
    /* These are the most keys that each database has had since its deletions were compacted. */
    uint64_t peak_keys[LIMIT_DATABASES];
    bool has_lost_keys;  /* A database has lost most of its keys since reclaiming last began. */
    uint64_t rest_looks; /* For so many more checks, lost keys begin no reclaiming. */
};

/* This is the state of allowance.c. */
struct allowance {
    uint64_t deletion_bytes; /* what deletions may still log and write */
    uint64_t vital_bytes;    /* what elections and backups may log after that */
    uint64_t logged;         /* by the log, with what waits for it, when it was last charged */
    uint64_t written;        /* stats.row_bytes_written, likewise */
    uint64_t syncs;          /* of the store, when it was last renewed */
    bool is_in_use;          /* The disk watch says SPENT. */
    bool is_spent;           /* It is, and takes no deletions now. */
};

/* This is the state of overdue.c. */
struct overdue {
    bool is_overdue;
    struct env_timer timer; /* It ends the log's time, and from then on each gathering. */
    uint64_t usual_us;      /* mean time of a log write, in which a stall counts little */
    uint64_t batches;       /* the log's count of them at the last flush */
    uint64_t proposed;      /* stats.entries_proposed at the last flush */
};

struct disk {
    /* The owner lends these, and sets them before the log is opened. */
    struct log *log;
    struct store *store;
    const struct stats *stats;
    struct snapshots *snapshots; /* NULL if the store is volatile */
    const struct router_group *groups;
    const struct group_set *held; /* the groups with a replica here */
    const struct loans *loans;
    uint32_t group_count;

    /* Replicas that this process has retired from [group] had lower generations. */
    uint32_t generation_ends[LIMIT_GROUPS + 1];
    struct disk_options options;
    struct disk_watch watch;
    struct disk_pace pace;
    struct log_garbage garbage;
    struct reclaim reclaim;
    struct allowance allowance;
    struct overdue overdue;
    struct background background;
    uint64_t entries_at_rest; /* bytes of entries in memory when no write-back last ran */
    uint64_t capacity;        /* the last result of disk_capacity */
    uint64_t looks_seen;      /* watch.looks at the last flush */
    uint64_t log_bytes_seen;  /* reported to the watch; never more than the log has written */
    uint64_t entries_bytes;   /* lowest disk_entries_bytes since the last write-back */
    uint64_t burst_from;      /* what the log had written when the last burst ended */
    uint64_t lull_from;       /* what it had written at lull_since_us */
    uint64_t lull_since_us;
    uint64_t first_room;      /* free bytes at the first of looks_with_room */
    unsigned looks_with_room; /* consecutive checks of a full disk with space for a sync */
    bool is_behind;           /* New entries wait until the log or the write buffer has shrunk. */
    bool is_stopping;         /* The owner sets this when its stop waits for the store. */
    bool is_full_told;        /* Replicas and log_garbage were told of a full disk or is_behind. */
};

/* Checks the disk, blocking. Returns NO_SPACE if it is too full even to start. */
MUST_CHECK enum status disk_init(struct disk *d,
                                 struct env *env,
                                 const struct disk_options *options,
                                 struct error *error);
void disk_deinit(struct disk *d);
/* Starts the periodic checks and tells the replicas the state of the disk. */
void disk_start(struct disk *d);
void disk_stop(struct disk *d);
/* Charges a spent disk's allowance with what was written. Returns true if disk_is_spent changes. */
bool disk_update_allowance(struct disk *d);
/* Returns true if entries pass although the disk is spent, or its store is behind (NODE-24). */
bool disk_has_allowance(const struct disk *d);
/* Returns true if a sync or a compaction would give back the space of deletions. */
bool disk_has_deleted(const struct disk *d);
/* Returns true if that is so because a replica has left. */
bool disk_has_retired(const struct disk *d);
/* These run in every turn, before and after log_flush; the second not once the log closes. */
void disk_before_flush(struct disk *d);
void disk_flush(struct disk *d);
/* Returns the free space that work in the background may take. */
uint64_t disk_spare_bytes(const struct disk *d);
/* Returns true if there is some, or the size of the disk is unknown. */
bool disk_has_spare(const struct disk *d);
void disk_durable(struct disk *d, uint64_t batch);
void disk_written_back(struct disk *d);
/* Returns true if new writes should gather, instead of being proposed in this turn. */
bool disk_gathers_writes(const struct disk *d);
/* Watches whether the log is overdue. disk_flush calls it. */
void disk_watch_log(struct disk *d);
/* Advances the reclaiming of space. disk_flush calls it whenever a sync has enough space. */
void disk_reclaim(struct disk *d);
/* Has that begin although the disk is not full. */
void disk_reclaim_soon(struct disk *d);
/* Does that only if enough has been deleted since the last time. */
void disk_reclaim_deleted(struct disk *d);
bool disk_is_reclaiming(const struct disk *d);
/* Call this before the statistics are reset, so that the deletions counted so far are not lost. */
void disk_reclaim_recount(struct disk *d);

uint64_t disk_log_bytes_max(const struct disk *d);
/*
 * Returns the free space that segments and compaction steps are sized for: the larger of the
 * configured and the default reserve. A small reserve should not force megabyte-sized files on a
 * large disk.
 */
uint64_t disk_room(const struct disk *d);
/* Returns how large the store may grow beside the log, the reserve and other programs' files. */
uint64_t disk_measure_capacity(const struct disk *d);
/* Returns the same, but ignores changes that are likely to pass. */
uint64_t disk_capacity(struct disk *d);
/* Returns the bytes of the entries that the replicas keep in memory. */
uint64_t disk_entries_bytes(const struct disk *d);
/* Sums over the groups with a replica here. */
struct shard_page_counts disk_page_counts(const struct disk *d);

static inline bool disk_is_full(const struct disk *d)
{
    return disk_watch_is_full(&d->watch);
}

/* Returns true if even deletions are refused. */
static inline bool disk_is_spent(const struct disk *d)
{
    return d->allowance.is_spent;
}

#endif
