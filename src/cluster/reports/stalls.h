/*
 * A voter is *stalled* in a group if it has entries to log or apply and comes no further for some
 * seconds (NODE-22). Only its leader and the voter itself can see that, so each node watches what
 * its replicas know and reports it to the others. This module is pure, and its time is a count of
 * ticks, so that a node which has stood still does not blame the others for it.
 */
#ifndef CLUSTER_REPORTS_STALLS_H
#define CLUSTER_REPORTS_STALLS_H

#include "consensus/replica.h"

/* A voter is stalled after so many ticks without progress. */
#define STALL_TICKS 4u
/* A large entry is acknowledged only as a whole, so each of these parts of it adds a tick. */
#define STALL_BYTES_PER_TICK (8u * MIB)
/* A report counts for so many ticks, so one that is lost changes nothing. */
#define STALL_REPORT_TICKS 3u

struct stalls;

struct stall_sample {
    struct replica_lag lag;
    /* This rises while the voter works towards the next index: on a snapshot, or a long entry. */
    uint64_t work;
};

struct stalls *stalls_create(uint32_t group_count);
void stalls_destroy(struct stalls *s); /* NULL is allowed. */

/* Begins a tick, in which stalls_watch is then called for each group in order. */
void stalls_tick(struct stalls *s);
/* Takes all voters of the group that lag now, and appends those that are stalled to the report. */
void stalls_watch(struct stalls *s,
                  uint32_t group,
                  const struct stall_sample *samples,
                  unsigned count,
                  struct buf *report);

/* Replaces the last report of a node, which may be this one. A malformed one changes nothing. */
MUST_CHECK enum status stalls_receive(struct stalls *s, uint32_t from, struct bytes report);
/* Returns true if a report of that node counts and names any voter. */
bool stalls_has_report(const struct stalls *s, uint32_t from);
/* Returns in how many groups the reports have this node as stalled. */
uint32_t stalls_count(const struct stalls *s, uint32_t node);

#endif
