/*
 * Measures how long orphans, the transactions of a dead gateway, keep their keys locked. On a quiet
 * network a gateway is repeatedly killed in the middle of a transaction. Two seconds after all
 * groups can commit again, no leader may still have an orphan, and every client that waited for one
 * of their keys must have its reply.
 */
#ifndef SIM_PLANS_ORPHANS_H
#define SIM_PLANS_ORPHANS_H

#include "sim/checkers/replicas.h"
#include "sim/clients/txn/transactions.h"
#include "sim/faults/txn_phases.h"

#define ORPHANS_LIMIT_US (2 * SECOND_US)

struct orphans {
    struct world *world;
    struct sim_network *network;
    const struct watch *watch;
    const struct deals *deals;
    uint64_t rounds;     /* completed rounds */
    uint64_t found;      /* prepared transactions found just after their gateway died */
    uint64_t longest_us; /* longest time from able_us until the last orphan ended */
    /* private */
    struct prng prng;
    struct sim_env *victim;
    uint64_t died_us;
    uint64_t able_us;      /* since when all groups can commit; 0 if they cannot */
    bool is_aimed;         /* the victim dies in its next transaction */
    enum death aim;        /* the phase to die in; DEATH_OF_GATEWAY_COUNT for any */
    uint64_t aim_until_us; /* when to kill even if that phase was not reached */
    uint64_t spared_us;    /* when to pick another victim if no transaction came */
    bool is_on;
};

void orphans_init(struct orphans *o,
                  struct sim_network *network,
                  const struct watch *watch,
                  const struct deals *deals);
/* Starts the rounds. All groups must have a leader. */
void orphans_start(struct orphans *o);
/* Lets the current round finish and starts no more. */
void orphans_stop(struct orphans *o);
bool orphans_is_idle(const struct orphans *o);
/* Reports that a client has sent a multi-group transaction to `node`. */
void orphans_sent(struct orphans *o, unsigned node);

#endif
