/* A tally counts operations of one kind, to tell whether a run has really tested them. */
#ifndef SIM_CHECKERS_TALLY_H
#define SIM_CHECKERS_TALLY_H

#include "sim/faults/faults.h"

#define TALLY_DONE_MIN 10u

struct tally {
    uint64_t done;
    uint64_t faults_first; /* the fault count at the first success */
    uint64_t faults_last;  /* the fault count at the last one */
};

static inline void tally_add(struct tally *t, const struct world *w, uint64_t done)
{
    if (done > 0) {
        t->faults_last = faults_count(w);
        if (t->done == 0) {
            t->faults_first = t->faults_last;
        }
        t->done += done;
    }
}

/* A run contains a kind of operation if enough of them succeeded and a fault struck among them. */
static inline bool tally_is_contained(const struct tally *t)
{
    return t->done >= TALLY_DONE_MIN && t->faults_last > t->faults_first;
}

#endif
