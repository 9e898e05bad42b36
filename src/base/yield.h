/*
 * Background work yields to clients through this one mechanism (NODE-23). Its threads call
 * yield_point wherever they hold no lock. After each *step* of a fraction of a millisecond, a
 * thread offers its core to others. If it has had to wait, for a core or for the disk, then clients
 * compete for the same, and it rests as well. So a thread that never waits loses no time.
 *
 * The node grants each kind of work a *share* of the time, which its pauses never take from it
 * (disk/background.c). Threads keep their priority, so a new share holds from the next step on.
 *
 * The state belongs to the process, because RocksDB's threads do. Without a scheduler, as in the
 * simulator, nothing pauses.
 */
#ifndef BASE_YIELD_H
#define BASE_YIELD_H

#include <stdbool.h>
#include <stdint.h>

/* Shares are percentages. Work that has the full one never pauses. */
#define YIELD_SHARE_MIN 10u
#define YIELD_SHARE_FULL 100u
#define YIELD_STEP_US 200u
/* A thread saves up no more time for its pauses than this. */
#define YIELD_PAUSE_US_MAX 30000u

enum yield_kind {
    YIELD_WRITE, /* write-backs and flushes; every thread begins with this kind */
    YIELD_TIDY,  /* compactions and the freeing of the log, for which nothing waits at first */
    YIELD_COPY,  /* the rows of snapshots and backups */
    YIELD_NEVER, /* what clients wait for */
};

/* Each function concerns the calling thread. */
struct yield_scheduler {
    uint64_t (*now_us)(void);
    uint64_t (*cpu_us)(void);
    void (*offer_core)(void);
    void (*sleep)(uint64_t us);
    int (*remove_file)(const char *path); /* It works like unlink(2), and may be NULL. */
};

/* Gives all work the full share. The scheduler must be static, or NULL. */
void yield_reset(const struct yield_scheduler *scheduler);
void yield_set_share(enum yield_kind kind, unsigned share);
/* Returns the share that a debt calls for. It grows evenly, and is full from `urgent` on. */
unsigned yield_share_for(uint64_t debt, uint64_t urgent);

/* Says what the calling thread does from now on. */
void yield_begin(enum yield_kind kind);
/* Returns true if the calling thread's work has less than the full share. */
bool yield_is_wanted(void);
/* May pause the calling thread. It reads the clock, so call it about every 10 to 100 µs. */
void yield_point(void);
/*
 * Is the same for a loop over rows, and reads the clock only now and then. If the caller knows of a
 * debt that the node does not, `own_share` returns the share for it. It may be NULL.
 */
void yield_after_row(unsigned (*own_share)(void *owner), void *owner);
/* Removes a file, and frees it in steps. Returns false if it fails or there is no scheduler. */
bool yield_remove_file(const char *path);

#endif
