/*
 * This client asks for the time in all the ways in which a node tells it or stamps it on data. Each
 * answer must lie within a second of the true time, unless most clocks have just been wrong.
 */
#ifndef SIM_CLIENTS_TIMES_H
#define SIM_CLIENTS_TIMES_H

#include "sim/checkers/tally.h"
#include "sim/clients/connection.h"

struct times {
    struct asker asker;
    struct prng prng;
    bool is_on;
    unsigned way;
    struct tally told;
};

/* The client begins by itself. */
void times_init(struct times *t, struct workload *workload, bool is_on);
void times_deinit(struct times *t);
void times_stop(struct times *t);

/* It outlasts the other clients, so nobody waits for it before it is stopped. */
static inline bool times_are_idle(const struct times *t)
{
    return t->is_on || !asker_is_connected(&t->asker);
}

#endif
