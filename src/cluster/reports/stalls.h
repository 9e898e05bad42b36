/*
 * A voter is *stalled* in a group if it has entries to log or apply and comes no further for some
 * seconds (NODE-22). Only its leader and the voter itself can see that, so each node watches what
 * its replicas know and reports it to the others. This module is pure, and its time is a count of
 * ticks, so that a node which has stood still does not blame the others for it.
 */
#ifndef CLUSTER_REPORTS_STALLS_H
#define CLUSTER_REPORTS_STALLS_H

#include "replication/consensus/replica.h"

/* A voter is stalled after so many ticks without progress. */
#define STALL_TICKS 4u
/* A large entry is acknowledged only as a whole, so each of these parts of it adds a tick. */
#define STALL_BYTES_PER_TICK (8u * MIB)
/* These round trips come on top, and on a full link the time of the entry, at this rate or more. */
#define STALL_TRIPS 4u
#define STALL_LINK_BYTES_PER_S_MIN ((uint64_t)256u * KIB)
/* A report counts for so many ticks, so one that is lost changes nothing. */
#define STALL_REPORT_TICKS 3u
/* A report has a record of group and node for each stalled voter (docs/internals/protocol.md). */
#define STALL_RECORD_BYTES 4u

struct stall_watch {
    uint64_t id;
    uint64_t index;
    /* This is the most at that index, so a snapshot that keeps starting over is no progress. */
    uint64_t work;
    uint64_t ticks; /* since either has risen */
};

/* These are the lagging voters of one group. It begins as all zeros. */
struct stall_watches {
    unsigned count;
    struct stall_watch watches[ENGINE_MEMBERS_MAX];
};

struct stall_sample {
    struct replica_lag lag;
    /* This rises while the voter works towards the next index: on a snapshot, or a long entry. */
    uint64_t work;
    uint64_t link_ticks; /* The next entry may take so long to cross the link to the voter. */
};

/* Takes all voters of the group that lag at this tick, and appends the stalled ones to the report.
 */
void stalls_watch(struct stall_watches *watches,
                  uint32_t group,
                  const struct stall_sample *samples,
                  unsigned count,
                  struct buf *report);

#endif
