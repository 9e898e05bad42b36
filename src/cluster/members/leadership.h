/*
 * These pure functions choose a group's leader by the health of the voters' disks.
 *
 *   leader's disk   a voter's disk   decision
 *   SOUND           any              stay
 *   SLOW            SOUND            hand over
 *   CLOCK_OFF       SOUND, SLOW      hand over: the machine's clock is wrong
 *   LEAVING         a better one     hand over: the node is to be emptied
 *   FULL            a better one     hand over: that voter accepts writes
 *   SPENT           a better one     hand over: that voter accepts at least deletions
 *   STOPPING        any other        hand over: the group would otherwise need an election
 *   any             as bad, worse    stay: there is no gain, and leadership would bounce
 *
 * Among equal disks, the rank decides (placement/ranks.h).
 */
#ifndef CLUSTER_MEMBERS_LEADERSHIP_H
#define CLUSTER_MEMBERS_LEADERSHIP_H

#include <stdbool.h>
#include <stdint.h>

/* The values are ordered from best to worst. */
enum disk_health {
    DISK_HEALTH_SOUND,
    DISK_HEALTH_SLOW,      /* much slower than the others' */
    DISK_HEALTH_CLOCK_OFF, /* Its node's clock differs from cluster time. */
    DISK_HEALTH_LEAVING,   /* Its node is being drained or removed. */
    DISK_HEALTH_FULL,      /* only deletions are written */
    DISK_HEALTH_SPENT,     /* nothing is written */
    DISK_HEALTH_STOPPING,  /* Its node is about to close. */
};

/* A handover to a voter that lacks more entries would stall all writes while it catches up. */
#define LEADERSHIP_BEHIND_MAX 64u

/* This describes one of the group's other voters. */
struct leadership_voter {
    uint64_t id;
    enum disk_health health;
    bool is_able;    /* connected, and running a build that can take over safely */
    uint64_t behind; /* entries that it may lack */
    uint32_t rank;
};

/* Returns true if an able voter has a better disk and should stand for election first. */
bool leadership_should_yield(enum disk_health own,
                             const struct leadership_voter *others,
                             unsigned count);
/*
 * Returns the voter to hand over to, or 0 to stay. The best disk wins, then the best rank, then the
 * fewest missing entries. Ties are broken by group number, which spreads groups over nodes.
 */
uint64_t leadership_heir(enum disk_health own,
                         const struct leadership_voter *others,
                         unsigned count,
                         uint32_t group);
/*
 * Does the same for a leader with a sound disk, which gives way only to a better rank.
 */
uint64_t leadership_better_placed(uint32_t own_rank,
                                  const struct leadership_voter *others,
                                  unsigned count,
                                  uint32_t group);
/*
 * Returns true if a leader should keep the stopping voters for now: those that stay can be a
 * majority, but some of them must first catch up, and writes would pause meanwhile.
 */
bool leadership_needs_stopping(const struct leadership_voter *others, unsigned count);

#endif
