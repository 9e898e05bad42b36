/*
 * Cluster time is the time that the clocks of a majority show. A node keeps it as an offset from
 * its monotonic clock, so a step of its own wall clock moves nothing. All rooms read it by
 * env_time_ms.
 *
 * In a round the node asks all members for their wall clocks. An answer was read at some moment
 * between question and arrival, so it gives an interval. A majority of the clocks is at or after
 * the earliest bound, and a majority at or before the latest:
 *
 *     node 1       [---]
 *     node 2         [-----]
 *     node 3                                        [---]   wrong
 *     bounds         [-----]
 *
 * Each majority has a right clock, so the true time lies within the bounds. Cluster time moves only
 * if it lies outside them (CLOCK-1). With few answers they may be far apart, and it just runs on.
 */
#ifndef CLOCK_CLOCK_H
#define CLOCK_CLOCK_H

#include "base/env/env.h"
#include "base/limits.h"

/* A round begins this often. A large cluster has fewer, so that no node sends more messages. */
#define CLOCK_ROUND_MS 1000u
#define CLOCK_ROUND_MS_PER_MEMBER 100u
/* Until the time is agreed, a round grows up to this length if answers take that long. */
#define CLOCK_ROUND_MS_MAX 16000
/* A time before November 2023 is that of a clock which has never been set. */
#define CLOCK_PLAUSIBLE_MS INT64_C(1698796800000)
/* Bounds that are at most this far apart are an agreement on the time. */
#define CLOCK_AGREEMENT_MS 1000
/* A wall clock that is this close to cluster time is used as it is. */
#define CLOCK_CLOSE_MS 100
/* A wall clock is off once it is further than this from cluster time, until it is within half. */
#define CLOCK_OFF_MS 1000
/* A starting node waits this long for a majority before it makes do with fewer clocks. */
#define CLOCK_PATIENCE_MS 3000u
/* A longer gap between two turns may be a jump of the monotonic clock. */
#define CLOCK_STALL_MS 5000u

/* These numbers are in health reports, where older builds give 0. */
enum clock_state {
    CLOCK_AGREED,   /* The time stems from a majority's clocks. No other state follows this one. */
    CLOCK_GUESSED,  /* It stems from fewer, because no majority can be asked (CLOCK-3). */
    CLOCK_UNKNOWN,  /* The node has just started, or has heard too few others since. */
    CLOCK_DISPUTED, /* It is unknown too, because the clocks that answer disagree. */
};

enum clock_peer {
    CLOCK_PEER_NONE, /* The number is not that of a member. */
    CLOCK_PEER_AWAY,
    CLOCK_PEER_OLDER, /* It is connected, but its build does not answer. */
    CLOCK_PEER_UP,
};

struct clock_options {
    struct env *env;
    uint32_t node;
    uint32_t down_out_ms; /* Fewer than half of the members wait so much longer for the others. */
    enum clock_peer (*peer)(void *owner, uint32_t node);
    void (*send)(void *owner, uint32_t node, struct bytes message); /* It may be lost. */
    void (*off_changed)(void *owner);
    void *owner;
};

/* An offset is a time since 1970 less this node's monotonic time. One lies within these bounds. */
struct clock_bounds {
    int64_t earliest_ms;
    int64_t latest_ms;
};

/* This is what a round still expects of a node. */
enum clock_part {
    CLOCK_PART_NONE, /* It has answered, or was no member when the round began. */
    CLOCK_PART_UNASKED,
    CLOCK_PART_AWAITED,
};

struct clock {
    enum clock_state state;
    bool is_off;
    /* A clock of this node has jumped, and it stamps nothing until it has asked (CLOCK-4). */
    bool is_in_doubt;
    /* private */
    struct clock_options options;
    struct env_timer timer;
    int64_t offset_ms;      /* of cluster time, before a close wall clock takes its place */
    int64_t wall_offset_ms; /* of this node's wall clock */
    int64_t stepped_ms;     /* when that last changed; far in the past if it never has */
    int64_t turn_ms;
    int64_t round_length_ms;
    int64_t round_ms;    /* when the round began */
    int64_t patience_ms; /* when the wait for a majority ends; 0 while no other node answers */
    uint32_t members;    /* Like the next four, this is counted anew for each round. */
    uint32_t awaited;    /* questions without an answer */
    bool has_older;
    bool has_newcomer;     /* A node has connected during this round, and may have started in it. */
    uint32_t answer_count; /* including this node's own */
    bool is_running;
    bool has_warned;  /* The log says that too few members answer. */
    bool has_stalled; /* No other node has confirmed the time since a long gap between turns. */
    enum clock_part parts[LIMIT_NODES + 1];
    /* The answers' bounds are sorted apart from each other, in ascending order. */
    int64_t earliest_ms[LIMIT_NODES];
    int64_t latest_ms[LIMIT_NODES];
};

void clock_start(struct clock *c, const struct clock_options *options);
void clock_stop(struct clock *c);
/* Notices jumps of this node's clocks. Call it in each turn, before anything is stamped. */
void clock_turn(struct clock *c);
void clock_connected(struct clock *c, uint32_t node);
MUST_CHECK enum status clock_received(struct clock *c, uint32_t node, struct bytes message);
/* Makes do with this node's clock while the time is unknown. A group's only voter has to. */
void clock_guess(struct clock *c);

/* Returns by how much this node's wall clock is ahead of cluster time. */
static inline int64_t clock_error_ms(const struct clock *c)
{
    return c->wall_offset_ms - c->options.env->time.offset_ms;
}

const char *clock_state_name(enum clock_state state);

#endif
