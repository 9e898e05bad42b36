/*
 * This client sends DOUGONG DRAIN and DOUGONG REMOVE until the newest map has each node in the
 * state that is wished for it, as an operator repeats a command whose reply was lost.
 */
#ifndef SIM_FAULTS_OPERATOR_CLIENT_H
#define SIM_FAULTS_OPERATOR_CLIENT_H

#include "sim/checkers/members.h"

struct order_wish {
    enum map_state state; /* MEMBER, DRAINING or REMOVING */
    bool is_forced;
};

struct orders {
    const struct roster *roster;
    struct order_wish wishes[ROSTER_NUMBERS_MAX + 1]; /* by node number */
    const struct sim_env *gateway;                    /* where an order is now, or NULL */
    uint32_t copies;                                  /* wished for with DOUGONG COPIES; or 0 */
    /* private */
    struct prng prng;
    struct sim_conn *conn;
    struct buf input;
    uint32_t number; /* of the node that the last order was about; 0 for the copies */
    uint64_t due_us; /* when to give up on this order, or to send the next */
};

void orders_init(struct orders *o, const struct roster *roster);
void orders_deinit(struct orders *o);
/* A wish for REMOVING is final, and from then on the node may stop. */
void orders_wish(struct orders *o, uint32_t number, enum map_state state, bool is_forced);
/* Sends the next order that is due. Call it periodically. */
void orders_tick(struct orders *o);
bool orders_are_done(const struct orders *o);

#endif
