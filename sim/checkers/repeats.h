/* Nodes send nothing twice while their connections live and nothing fails. */
#ifndef SIM_CHECKERS_REPEATS_H
#define SIM_CHECKERS_REPEATS_H

#include "sim/machine/world.h"

struct repeats {
    uint64_t requests;
    uint64_t pieces;
    uint64_t appends;
    uint64_t refusals; /* A follower whose log has no room needs that append once more. */
};

/* Returns how often this run has passed the reached() point with that text. */
uint64_t times_reached(const char *what);
struct repeats repeats_so_far(void);
/* Fails the run if anything has been sent again since then. */
void repeats_expect_none(struct world *w, const struct repeats *since);

#endif
