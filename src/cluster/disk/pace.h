/*
 * This module decides whether this node's disk is much slower than the others'. Each node measures
 * its *pace*, the time that a log write takes, and reports it to the others. A slowdown of all
 * nodes, such as a shared device, is no reason to change leaders. Nor is a slow disk that nothing
 * waits for. So a leader periodically samples whether a group is waiting for its disk alone,
 * meaning that the followers have committed what it has yet to write. With similar disks that
 * happens occasionally, or while one happens to lag; with a slow disk it happens nearly always.
 *
 *   state  observation                                                          next state
 *   sound  a group waited in most recent samples, and writes take 4x as long    slow
 *   slow   writes take less than 2x as long as the others', or are fast anyway  sound
 */
#ifndef DISK_PACE_H
#define DISK_PACE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

/* A group must wait in 12 of the last 16 samples, so detecting a sudden slowdown takes 0.6 s. */
#define DISK_PACE_LOOK_MS 50u
#define DISK_PACE_LOOKS 16u
#define DISK_PACE_AWAITED 12u
/* A disk whose writes take less than this is never slow, however fast the others are. */
#define DISK_PACE_SLOW_US_MIN 5000u
#define DISK_PACE_SOUND_US (DISK_PACE_SLOW_US_MIN / DISK_PACE_SLOW)
/* A disk turns slow at SLOW times the others' write time, and sound below SOUND times. */
#define DISK_PACE_SLOW 4u
#define DISK_PACE_SOUND 2u
/* The moving average covers about this many writes. */
#define DISK_PACE_WRITES 16u
/* Writing this many extra bytes is assumed to take as long as one small write. */
#define DISK_PACE_BYTES (256u * KIB)

/* These are moving averages of the duration of a log write. */
struct disk_pace_mean {
    uint64_t us;       /* actual duration, which is what clients wait for */
    uint64_t small_us; /* scaled to a small write, for comparing disks */
};

struct disk_pace {
    bool is_slow; /* read only */
    /* private */
    struct disk_pace_mean mean;
    uint32_t awaited; /* one bit per recent sample, the newest in the lowest bit */
    /* No write has ended since the disk turned slow. The mean lacks all waits for a segment. */
    bool is_mean_old;
};

/* Returns a moving average with one more write. */
uint64_t disk_pace_mean_with(uint64_t mean_us, uint64_t us);
/* Records the duration and size of a completed log write. */
void disk_pace_wrote(struct disk_pace *p, uint64_t us, uint64_t bytes);
/* Returns the averages as if the running write (us is 0 if none) ended now, if that raises them. */
struct disk_pace_mean disk_pace_now(const struct disk_pace *p, uint64_t us, uint64_t bytes);
/*
 * Takes one sample and updates is_slow. now comes from disk_pace_now. others_us is the other disks'
 * small_us, or 0 if unknown. is_awaited says that a group led by this node is waiting for this disk
 * alone.
 */
void disk_pace_look(struct disk_pace *p,
                    bool is_awaited,
                    const struct disk_pace_mean *now,
                    uint64_t others_us);

#endif
