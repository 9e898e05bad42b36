/*
 * The disk watch tracks the free space on the disk of DIR, so that a node refuses writes before any
 * of them fails. A worker checks every DISK_WATCH_MS, and sooner after heavy writing; identifiers
 * call one check a "look". A file, DIR/reserve, is deleted when space runs out, because
 * other programs may have left nothing and the log and RocksDB need space to finish accepted
 * writes.
 *
 * There are two thresholds. Below the *reserve*, only writes that free space are accepted. Below
 * the *spent threshold* only few are (disk/allowance.c): the log and the store need the rest to
 * reclaim deleted data.
 *
 *   state        free space                                     result
 *   OK           below the reserve                              FULL; delete the file
 *   OK           above 1.25 x the reserve, besides the file     OK; create the file if missing
 *   any          below the spent threshold, counting the file   SPENT; delete the file
 *   SPENT        at least 1.5 x the spent threshold             FULL
 *   FULL, SPENT  above 1.25 x the reserve, besides the file     create the file, then OK
 *
 * Whatever fills the disk may take the space of that file, too, and freeing space takes some first.
 * So a second file, DIR/reserve.last, is deleted only when deletions wait for it on a spent disk.
 * A third, DIR/reserve.start, is deleted only by a start that would otherwise find no space.
 *
 * The files hold random bytes, which take their space also where a file system compresses or
 * deduplicates.
 */
#ifndef DISK_SPACE_H
#define DISK_SPACE_H

#include "base/env/env.h"
#include "base/prng.h"

#define DISK_WATCH_MS 250u
#define DISK_PATH_BYTES 512u
/* The default reserve is this share of the disk, within these bounds, but at most a quarter. */
#define DISK_RESERVE_PERCENT 5u
#define DISK_RESERVE_BYTES_MIN (64u * 1024u * 1024u)
#define DISK_RESERVE_BYTES_MAX (1024u * 1024u * 1024u)
/* The spent threshold is the reserve divided by this. */
#define DISK_SPENT_PART 4u
/*
 * Starting needs free space: the larger of these fractions of the disk and of the reserve, up to
 * DISK_START_BYTES_MAX. This applies however small the reserve is, because RocksDB fails an
 * assertion if it cannot write while opening.
 */
#define DISK_START_BYTES_MAX (1024u * 1024u)
#define DISK_START_PART 1024u
#define DISK_START_RESERVE_PART 16u
/* The reserve file is half the reserve, capped at this size so that it is quick to write. */
#define DISK_RESERVE_FILE_BYTES_MAX (64u * 1024u * 1024u)
/* The last file has the size of the spent threshold, which holds the store's memtables. */
#define DISK_LAST_FILE_BYTES_MAX (DISK_RESERVE_BYTES_MAX / DISK_SPENT_PART)
/* It is made only once fewer than this many reserves are free. */
#define DISK_LAST_FILE_RESERVES 4u

enum disk_state {
    DISK_STATE_OK,
    DISK_STATE_FULL,  /* Only writes that free space are accepted. */
    DISK_STATE_SPENT, /* Even of those only few are. */
};

enum disk_action {
    DISK_ACTION_NONE,
    DISK_ACTION_RELEASE, /* Delete the reserve file. */
    DISK_ACTION_RESERVE, /* Create the reserve file; on failure, keep the old state. */
};

struct reserve_file {
    const char *name;
    uint64_t bytes; /* its size, whether or not it exists */
    bool exists;
    bool has_zeros; /* An earlier build or a crash has left it so, and it may take no space. */
};

/* This is the result of one check of the disk. */
struct disk_look {
    uint64_t free;
    uint64_t reserve;
    struct reserve_file file;
};

/* This pure function implements the table at the top of this file. */
enum disk_state disk_judge(enum disk_state state,
                           const struct disk_look *look,
                           enum disk_action *out_action);
/* Returns the reserve: `asked`, or the default for a disk of this size if asked is 0. */
uint64_t disk_reserve(uint64_t asked, uint64_t total);
/* Returns the free space that a node needs in order to start. */
uint64_t disk_start_bytes(uint64_t reserve, uint64_t total);

/* Writes "dir/name", which must fit. */
void disk_path(char out_path[DISK_PATH_BYTES], const char *dir, const char *name);

/* This follows the report of a write that has failed although the disk shows free space. */
#define DISK_QUOTA_HINT "; if the disk shows free space, check its quota"

struct disk_watch {
    enum disk_state state; /* read only, like all fields before "private" */
    uint64_t free;         /* free bytes at the last check */
    uint64_t total;
    uint64_t reserve;  /* 0 before the first check */
    uint64_t resume;   /* With more than this free, a full disk takes writes again. */
    uint64_t looks;    /* number of completed checks */
    uint64_t released; /* size of a reserve file that the last check deleted; not in `free` */
    uint64_t missing;  /* how much of `free` the reserve files have yet to take */
    uint64_t kept;     /* size of the last file while that exists */
    bool wants_last;   /* The owner sets this while deletions wait to be reclaimed. */
    /* private */
    struct env *env;
    char dir[DISK_PATH_BYTES];
    uint64_t asked;
    void (*changed)(void *owner);
    void *owner;
    struct env_timer timer;
    struct env_work work;
    bool is_running;      /* While set, the worker owns the fields from here to `status`. */
    enum disk_state from; /* state when the check began */
    enum disk_state next; /* state that the check arrived at */
    struct disk_look look;
    uint64_t look_total;
    uint64_t look_released;
    uint64_t look_missing;
    struct reserve_file last;
    struct reserve_file start;
    struct prng noise;
    bool may_release_last;
    bool has_given_up; /* Creating the reserve file failed although there was space. */
    enum status status;
    bool is_started;
    bool is_stopping;
    bool is_failing;
    bool is_again;    /* Another check must follow the running one at once. */
    uint64_t written; /* bytes written since the last check began */
};

/* Copies dir and passes reserve to disk_reserve. changed runs on the loop after a state change. */
void disk_watch_init(struct disk_watch *w,
                     struct env *env,
                     const char *dir,
                     uint64_t reserve,
                     void (*changed)(void *owner),
                     void *owner);
/*
 * Does a check, blocking, before the node writes anything. It deletes the reserve file if
 * necessary, never creates it, and does not call changed.
 */
void disk_watch_look(struct disk_watch *w);
/* Deletes the reserve files whatever the free space is, blocking. Returns whether there was one. */
bool disk_watch_release(struct disk_watch *w);
/* Starts checking every DISK_WATCH_MS. */
void disk_watch_start(struct disk_watch *w);
/* Reports bytes written to the disk. Enough of them trigger an early check. */
void disk_watch_wrote(struct disk_watch *w, uint64_t bytes);
/* Reports whether writes fail for lack of space. While they do, the state is always SPENT. */
void disk_watch_set_failing(struct disk_watch *w, bool is_failing);
/* Returns true in the states FULL and SPENT. */
bool disk_watch_is_full(const struct disk_watch *w);
bool disk_watch_is_spent(const struct disk_watch *w);
/* Prevents further checks. A running one still completes. */
void disk_watch_stop(struct disk_watch *w);
bool disk_watch_is_busy(const struct disk_watch *w);

#endif
