/* In an outage several machines fail at the same instant and in the same way, until it is ended. */
#ifndef SIM_FAULTS_OUTAGES_H
#define SIM_FAULTS_OUTAGES_H

#include "sim/machine/env.h"

enum outage_kind {
    OUTAGE_KILL,
    OUTAGE_CUT, /* The machines still reach each other, and clients reach them. */
    OUTAGE_PAUSE,
    OUTAGE_POWER, /* This and the rest always hit whole hosts. */
    OUTAGE_FULL,
    OUTAGE_LOSS, /* The machines are vacant afterwards, and their hosts have new names. */
    OUTAGE_KIND_COUNT
};

struct outage {
    enum outage_kind kind;
    unsigned machines; /* a bit for each index */
};

static inline bool outage_has(const struct outage *o, unsigned machine)
{
    return (o->machines >> machine & 1) != 0;
}

void outage_begin(const struct outage *o, struct sim_network *n, struct prng *p);
void outage_end(const struct outage *o, struct sim_network *n);

#endif
