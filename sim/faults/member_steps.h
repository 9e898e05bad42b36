/* This module aims crashes at the steps of a change of members, and counts the steps they hit. */
#ifndef SIM_FAULTS_MEMBER_STEPS_H
#define SIM_FAULTS_MEMBER_STEPS_H

#include "sim/faults/operator.h"

/* STEP(name, text, per mille of the time in which crashes are aimed at it) */
#define STEPS(STEP)                                                                                \
    STEP(GUEST, "guest", 150)                                                                      \
    STEP(STORING, "storing", 300)                                                                  \
    STEP(JOINED, "joined", 200)                                                                    \
    STEP(PROPOSER, "proposer", 80)                                                                 \
    STEP(METADATA_LEADER, "metadata_leader", 30)                                                   \
    STEP(GROUP_LEADER, "group_leader", 30)                                                         \
    STEP(SOURCE, "source", 200)                                                                    \
    STEP(TARGET, "target", 150)                                                                    \
    STEP(PROMOTION, "promotion", 200)                                                              \
    STEP(HAND_OVER, "hand_over", 300)                                                              \
    STEP(DEMOTION, "demotion", 150)                                                                \
    STEP(RETIREMENT, "retirement", 200)                                                            \
    STEP(CLOSING, "closing", 400)

enum step {
#define STEP(name, text, per_mille) STEP_##name,
    STEPS(STEP)
#undef STEP
    STEP_COUNT
};

struct steps {
    struct admin *admin;
    uint64_t count[STEP_COUNT]; /* crashes of a machine that was in the step */
    /* private */
    struct prng prng;
    bool is_on;
    unsigned aimed;    /* a bit for each step */
    uint64_t aimed_us; /* when to aim anew */
};

const char *step_name(enum step step);
void steps_init(struct steps *s, struct admin *admin);
void steps_start(struct steps *s);
void steps_stop(struct steps *s);
/* Call this after each turn of a node. It may crash the machine. */
void steps_turned(struct steps *s, struct sim_env *e);
/* Call this just before any crash. */
void steps_note_crash(struct steps *s, const struct sim_env *e);

#endif
