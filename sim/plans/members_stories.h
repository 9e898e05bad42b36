/* These are three fixed stories about members, in which a scenario gives the operator's orders. */
#ifndef SIM_PLANS_MEMBERS_STORIES_H
#define SIM_PLANS_MEMBERS_STORIES_H

#include "sim/faults/operator.h"

enum scenario_kind {
    SCENARIO_NONE,
    /* One of three voters is drained by force and taken back, while its messages come late. */
    SCENARIO_REJOINS,
    /* A voter is cut off as it takes over, is drained, and must not disturb when it returns. */
    SCENARIO_HEIRS,
    /* A leader dies amid a change of members, and only a learner has heard its last entries. */
    SCENARIO_LEARNERS,
};

enum scenario_phase {
    SCENARIO_WHOLE,
    SCENARIO_HANDING_OVER,
    SCENARIO_PROMOTING,
    SCENARIO_DEMOTING,
    SCENARIO_SUCCEEDING, /* The leader is cut off with a promotion, and another will be elected. */
    SCENARIO_CONFIDING,  /* The leader reaches only the learner. */
    SCENARIO_ELECTING,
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
    struct sim_env *member;  /* the one that leaves */
    struct sim_env *learner; /* the only one that hears the leader */
    struct sim_env *deposed; /* It alone has a promotion. */
    uint64_t term;
    /* A node that lacks this entry has as few voters as after the demotion. */
    uint64_t promoted_index;
    bool has_handed_back; /* Since the heir's return, the leader has left of its own accord. */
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
