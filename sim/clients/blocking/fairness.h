/*
 * Checks that waiters are served in order. In each round they lineup up at a new key, each after
 * the one before has its ticket, and some of them vanish. Then elements are pushed one at a time.
 * Each must go to the first in lineup or to a plain pop, unless something excuses another order.
 */
#ifndef SIM_CLIENTS_BLOCKING_FAIRNESS_H
#define SIM_CLIENTS_BLOCKING_FAIRNESS_H

#include "sim/clients/blocking/client.h"

#define LINEUP_WAITERS_MAX 8u
/* The keys from this one on belong to the rounds. */
#define LINEUP_KEY_FIRST (2 * KEY_STRIDE)

struct lineups_options {
    uint64_t dwell_us_max; /* how long a lineup may stand, so that faults find it */
    bool may_kill;         /* Rounds may kill the leader of their key. */
};

enum lineups_phase {
    LINEUPS_RESTING,
    LINEUPS_JOINING,
    LINEUPS_STANDING, /* No element is on its way. */
    LINEUPS_SERVING,
};

struct lineup_leader {
    unsigned node; /* WATCH_NOBODY if none leads in the highest term */
    uint64_t term;
    uint64_t last_index; /* the highest in the log of any follower */
    bool has_rival;      /* Some node believes that it leads in a lower term. */
};

/* A step lasts from a push until its element has been given to somebody. */
struct lineup_step {
    uint64_t pushed_us;
    struct lineup_leader leader;
    uint64_t led_us;  /* That leader has not seen the element before this time. */
    unsigned victim;  /* the leader that this step has killed, or WATCH_NOBODY */
    uint64_t faults;  /* the count of faults after that */
    bool awaits_heir; /* No successor has been seen yet. */
    bool awaits_thief;
    bool is_taken;
    uint64_t pending_us; /* The push was last seen unanswered then. */
};

struct lineups {
    struct world *world;
    struct sim_network *network;
    const struct fault_free *fault_free;
    struct lineups_options options;
    struct tally ordered; /* elements that had to go to the first of several waiters, and did */
    uint32_t key;         /* of the current or last round */
    struct caller waiters[LINEUP_WAITERS_MAX];
    /* private */
    struct prng prng;
    enum lineups_phase phase;
    uint64_t phase_us; /* when the phase began, or the last waiter joined */
    uint64_t life;     /* raised to invalidate older timers */
    unsigned joined;
    unsigned wanted;
    struct caller pusher;
    struct caller thief;
    struct lineup_step step;
    bool will_kill;
    bool has_pushed;
    bool is_excused; /* The order is not judged in the rest of this round. */
    bool is_broken;  /* An element may have been lost with a reply, so the round has to end. */
    bool is_draining;
};

void lineups_init(struct lineups *l,
                  struct workload *workload,
                  struct handouts *handouts,
                  const struct fault_free *fault_free,
                  const struct lineups_options *options);
void lineups_deinit(struct lineups *l);
void lineups_start(struct lineups *l);
/* Ends the round as soon as no element is on its way, and starts no other. */
void lineups_drain(struct lineups *l);
/* Returns the key of the round after the one that has this key. */
uint32_t lineups_next_key(uint32_t key);

static inline bool lineups_is_idle(const struct lineups *l)
{
    return l->phase == LINEUPS_RESTING;
}

#endif
