/* The layout of a run says how far apart its machines are, and how much their links carry. */
#ifndef SIM_PLANS_LAYOUT_H
#define SIM_PLANS_LAYOUT_H

#include "sim/machine/network.h"

struct plan;

enum layout_kind {
    LAYOUT_LOOPBACK,
    LAYOUT_ZONES,   /* three sites, a few milliseconds apart */
    LAYOUT_REGIONS, /* three sites, equally far apart */
    LAYOUT_FAR,     /* One machine is far from all others. */
    LAYOUT_UNEVEN,  /* Each direction of each link has a distance and a rate of its own. */
    LAYOUT_DISTANT, /* stands for one of the four above */
};

struct layout {
    enum layout_kind kind;
    uint64_t round_trip_us; /* that of the longest link */
    uint64_t bytes_per_s;   /* that of the narrowest link; 0 means unlimited */
};

const char *layout_name(enum layout_kind kind);
/*
 * Gives a finished plan a layout, as far as its story allows, and slows the plan down to match.
 * This has random numbers of its own, so all other choices of a seed are the same in each layout.
 */
void layout_pick(struct plan *plan, struct world *world, enum layout_kind wanted);
/* Sets the routes between the plan's machines. */
void layout_apply(const struct plan *plan, struct sim_network *n);

#endif
