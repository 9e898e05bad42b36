/*
 * An ancestry says from which earlier cuts a state of a cluster descends (REPLAY-11). A *branch* is
 * a series of cuts that one process has taken, and between which the histories are unbroken. The
 * metadata group notes the latest cut of each, so a cluster that goes back to old disks forgets the
 * cuts that it loses.
 */
#ifndef FORMAT_ANCESTRY_H
#define FORMAT_ANCESTRY_H

#include "base/codec.h"

/* In this sorted set of the metadata group, the score of a branch is the time of its latest cut. */
#define ANCESTRY_KEY "ancestry"
#define ANCESTORS_MAX 64u

struct ancestry {
    uint64_t copied_ms; /* A standby has no later writes than of this time; otherwise it is 0. */
    uint32_t recovered; /* the epoch of the map of the last recovery, or 0 */
    uint32_t count;
    struct {
        uint64_t branch;
        uint64_t time_ms;
    } ancestors[ANCESTORS_MAX];
};

/* Returns true if it has a cut of the branch at this time or later. */
bool ancestry_has(const struct ancestry *a, uint64_t branch, uint64_t time_ms);
void ancestry_append(struct buf *out, const struct ancestry *a);
void ancestry_decode(struct decoder *d, struct ancestry *out);

#endif
