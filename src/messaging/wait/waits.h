/*
 * A waiter sleeps on its gateway until something may be there for it under one of its names. The
 * leader of each name's group keeps the waiters in order and sends notices, without the log. A
 * notice is only a hint: the waiter then tries to take the thing by an ordinary command (TXN-23).
 */
#ifndef WAIT_WAITS_H
#define WAIT_WAITS_H

#include "base/capacity.h"
#include "base/env/env.h"
#include "base/limits.h"
#include "base/stat.h"
#include "model/data/slot_table.h"

/* A name is a key with a few bytes that say what is waited for, and perhaps a consumer group. */
#define WAIT_NAME_BYTES_MAX (LIMIT_KEY_BYTES + 7u + LIMIT_STREAM_NAME_BYTES)
/* What a notice has promised to a waiter goes to the next one after this time (WAIT-3). */
#define WAIT_PROMISE_MS 500u
#define WAIT_PROMISE_TRIPS 6u
/* A new leader sends no notice for this long, unless all nodes have registered before (WAIT-4). */
#define WAIT_GATHER_MS 200u
/* A notice waits so long for the first answers about the waiter's earlier names. */
#define WAIT_EARLIER_MS 50u
/* Those two wait for an answer, and so for at least this many round trips. */
#define WAIT_ANSWER_TRIPS 2u

/* This is what a leader has under a name. */
struct wait_available {
    uint64_t count;
    bool is_unknown;   /* Nothing is known yet, and waits_filled will be called. */
    bool is_wrong;     /* The name holds something that cannot be waited for. */
    bool is_expired;   /* Only a waiter that came before the expiry can take it (WAIT-8). */
    bool is_unsettled; /* It is locked, and the holder or a write behind it may change it. */
};

struct channels;

struct waits_options {
    struct env *env;
    struct channels *channels;
    struct stats *stats;
    const struct slot_table *slots;
    uint32_t node;
    uint64_t hash_seed;
    struct capacity capacity;
    /* Looks at a name in a group that this node leads. The name may have come from any peer. */
    struct wait_available (*available)(void *owner, uint32_t group, struct bytes name);
    void *owner;
};

struct waits;

struct waits *waits_create(const struct waits_options *options);
/* Stops the timer for good. */
void waits_stop(struct waits *w);
/* Frees memory without calling env. All waiters must have ended. Accepts NULL. */
void waits_destroy(struct waits *w);

/* ---- waiters --------------------------------------------------------------------------------- */

struct wait_name {
    uint32_t group;
    struct bytes name;
};

/* The caller owns a waiter and keeps it alive until waits_end, which its callbacks may call. */
struct waiter {
    /* Set by the caller: */
    uint32_t wanted; /* It takes up to so many things at once; 0 if it puts one back. */
    void (*noticed)(struct waiter *waiter);
    void (*timed_out)(struct waiter *waiter); /* It is called once, and the wait goes on. */
    /* private */
    struct demand *demands;
    size_t demand_count;
    size_t asleep_count;   /* demands whose first answer was no notice */
    size_t answered_count; /* So many of the first demands have a ticket. */
    size_t first_noticed;  /* the first with a notice since waits_again, or demand_count */
    struct deadline deadline;
    struct deadline delay; /* It is set while a notice waits for WAIT_EARLIER_MS. */
};

/*
 * Begins to wait, for ever if timeout_ms is 0. The names are copied. Returns false if the node's
 * waiters would exceed LIMIT_WAIT_KEYS, LIMIT_WAIT_KEYS_BYTES or SHARE_WAITS.
 */
MUST_CHECK bool waits_begin(struct waits *w,
                            struct waiter *waiter,
                            const struct wait_name *names,
                            size_t name_count,
                            uint64_t timeout_ms);
/* Says that the waiter has got nothing after its notices. It keeps its place in all queues. */
void waits_again(struct waits *w, struct waiter *waiter);
/* Accepts a zeroed waiter that has not begun. */
void waits_end(struct waits *w, struct waiter *waiter);

/* Returns true if all leaders have told the waiter that there was nothing for it at first. */
static inline bool waiter_has_slept(const struct waiter *waiter)
{
    return waiter->asleep_count == waiter->demand_count;
}

/* Returns the index of the first name with a notice since waits_again, or the number of names. */
static inline size_t waiter_first_noticed(const struct waiter *waiter)
{
    return waiter->first_noticed;
}

/* Counts this node's waiters whose timeout is still to come. */
uint64_t waits_count_timed(const struct waits *w);

/* ---- calls from the node --------------------------------------------------------------------- */

/* Sets the term in which this node leads the group and has applied what it inherited, or 0. */
void waits_set_term(struct waits *w, uint32_t group, uint64_t term);
/* Returns true if anybody waits at this node as a leader, so that waits_filled is of use. */
bool waits_has_queues(const struct waits *w);
/* Returns true if this leader may not have heard of all the group's waiters yet (WAIT-4). */
bool waits_is_gathering(const struct waits *w, uint32_t group);
enum wait_stage {
    WAIT_NOBODY,
    WAIT_ASLEEP,
    WAIT_PASSED_OVER, /* A waiter has a notice, but its promise has lapsed. */
    WAIT_WAKING,      /* A waiter has a promise, or may be about to get one. */
};
/* Tells how far this leader's waiters for a name have come. */
enum wait_stage waits_stage(const struct waits *w, struct bytes name);
/* Returns the furthest stage among the names that begin with the prefix. */
enum wait_stage waits_stage_of_all(const struct waits *w, struct bytes prefix);
/* Says that more may be available under a name. It is looked at by the next waits_flush. */
void waits_filled(struct waits *w, struct bytes name);
/* Says the same of all names that begin with the prefix. */
void waits_filled_all(struct waits *w, struct bytes prefix);

/*
 * Says that the slot table has got this child. The parent's waiters for whose names is_in returns
 * true register there, with their tickets.
 */
void waits_group_split(struct waits *w,
                       uint32_t child,
                       bool (*is_in)(struct slot_range range, struct bytes name));

/* Sends registrations and notices. Call it in each turn, before commands are sent. */
void waits_flush(struct waits *w);
/* Asks for another turn if work has come up since waits_flush. */
void waits_end_turn(struct waits *w);

/* ---- for the simulator, which has to know when waiters have their places --------------------- */

/* Counts this node's waiters that have a ticket for the name. It looks at all of them. */
uint32_t waits_count_tickets(const struct waits *w, struct bytes name);
/* Counts the waiters of a node that are in this leader's queue for the name, without a notice. */
uint32_t waits_count_queued(const struct waits *w, struct bytes name, uint32_t node);

#endif
