/* These are two fixed stories about members, in which a scenario gives the operator's orders. */
#ifndef SIM_SCENARIOS_H
#define SIM_SCENARIOS_H

#include "sim/admin.h"

enum scenario_kind {
    SCENARIO_NONE,
    /* One of three voters is drained by force and taken back, while its messages come late. */
    SCENARIO_REJOINS,
    /* A voter is cut off as it takes over, is drained, and must not disturb when it returns. */
    SCENARIO_HEIRS,
};

enum scenario_phase {
    SCENARIO_WHOLE,
    SCENARIO_HANDING_OVER,
    SCENARIO_LEAVING,
    SCENARIO_RETURNING,
};

struct scenario {
    enum scenario_kind kind;
    unsigned rounds; /* those that are complete */
    /* private */
    struct admin *admin;
    struct links *links;
    struct prng prng;
    enum scenario_phase phase;
    uint64_t since_us;
    struct sim_env *leader;
    struct sim_env *member; /* the one that leaves */
    uint64_t term;
};

void scenario_init(struct scenario *s,
                   enum scenario_kind kind,
                   struct admin *admin,
                   struct links *links);
void scenario_start(struct scenario *s);
/* Call this after each turn of a node. */
void scenario_turned(struct scenario *s, struct sim_env *e);
bool scenario_is_done(const struct scenario *s);

#endif
