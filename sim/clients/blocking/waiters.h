/*
 * The workload for blocking pops (TXN-23). A crowd of clients waits for a few shared keys, times
 * out and vanishes, while others push. Beside them, fairness.h forms lineups at keys of its own.
 * checkers/popped_elements.h checks what all of them get.
 */
#ifndef SIM_CLIENTS_BLOCKING_WAITERS_H
#define SIM_CLIENTS_BLOCKING_WAITERS_H

#include "sim/clients/blocking/fairness.h"

#define CROWD_POPPERS 5u
#define CROWD_PUSHERS 2u

struct waiters_options {
    bool is_on;
    bool may_kill; /* see fairness.h */
    uint64_t think_us_max;
    uint64_t dwell_us_max; /* see fairness.h */
    unsigned more_rivals;  /* see fault_free.h */
};

struct waiters {
    struct workload *workload;
    const struct watch *watch;
    struct waiters_options options;
    struct handouts handouts;
    struct lineups lineups;
    bool has_lost_leader; /* A leader has died while a client of another node waited there. */
    /* private */
    struct prng prng;
    struct fault_free fault_free;
    struct caller crowd[CROWD_POPPERS + CROWD_PUSHERS];
    uint64_t asked[CROWD_POPPERS + CROWD_PUSHERS]; /* counts the calls of each */
    struct caller reader;
    bool is_draining;
    bool is_reading;
    bool has_read;
};

void waiters_init(struct waiters *w,
                  struct workload *workload,
                  const struct watch *watch,
                  const struct waiters_options *options);
void waiters_deinit(struct waiters *w);
void waiters_start(struct waiters *w);
/* Reports a machine that is about to crash. */
void waiters_note_crash(struct waiters *w, const struct sim_env *e);
/* From now on, no leader is killed. */
void waiters_heal(struct waiters *w);
/* Starts no more waits, and pushes until those that are open have ended. */
void waiters_drain(struct waiters *w);
/* Reads what is left in all keys and then checks the handouts, on the first call only. */
void waiters_read_all(struct waiters *w, unsigned node);
bool waiters_is_idle(const struct waiters *w);

#endif
