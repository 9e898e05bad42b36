/*
 * Counts the phases of multi-group transactions in which machines die. A phase without a death is
 * untested, so `make test-long` fails if one is never hit.
 */
#ifndef SIM_FAULTS_TXN_PHASES_H
#define SIM_FAULTS_TXN_PHASES_H

#include "sim/machine/env.h"

/* DEATH(name, text) lists the phases: six for a gateway, then six for a participant's leader. */
#define DEATHS(DEATH)                                                                              \
    DEATH(GATEWAY_ASKS, "gateway-asks")            /* no group has voted yet */                    \
    DEATH(GATEWAY_SOME_YES, "gateway-some-yes")    /* some voted yes, the rest not yet */          \
    DEATH(GATEWAY_ALL_YES, "gateway-all-yes")      /* decided, but no group knows it */            \
    DEATH(GATEWAY_COMMITS, "gateway-commits")      /* some committed, others are prepared */       \
    DEATH(GATEWAY_COMMITTED, "gateway-committed")  /* all committed; watermark not yet past */     \
    DEATH(GATEWAY_ABORTS, "gateway-aborts")        /* a group refused; another is prepared */      \
    DEATH(LEADER_ASKED, "leader-asked")            /* its group has not voted yet */               \
    DEATH(LEADER_SOME_YES, "leader-some-yes")      /* it voted yes, another not yet */             \
    DEATH(LEADER_ALL_YES, "leader-all-yes")        /* nobody has committed yet */                  \
    DEATH(LEADER_COMMITS_FIRST, "leader-is-first") /* it has committed, another is prepared */     \
    DEATH(LEADER_COMMITS_LAST, "leader-is-last")   /* it is prepared, another has committed */     \
    DEATH(LEADER_ABORTS, "leader-aborts")          /* it is prepared, another has refused */

enum death {
#define DEATH(name, text) DEATH_##name,
    DEATHS(DEATH)
#undef DEATH
    DEATH_COUNT
};

#define DEATH_OF_GATEWAY_COUNT 6u /* the gateway's phases come first */

const char *death_name(enum death death);

struct deaths {
    struct sim_network *network;
    uint64_t count[DEATH_COUNT]; /* transactions hit by a death in each phase */
};

void deaths_init(struct deaths *d, struct sim_network *network);
/* Returns the gateway's phase of an attempt, or DEATH_COUNT. */
enum death deaths_phase_of(const struct sim_network *network, const struct txn_shown *shown);
/* Returns whether the machine is the gateway of a transaction that is in this phase now. */
bool deaths_is_in(struct sim_network *network, const struct sim_env *e, enum death phase);
/* Counts the phases that a crash is about to hit. The machine must still be up. */
void deaths_note(struct deaths *d, const struct sim_env *e);

#endif
