/*
 * This module plans membership changes. The next step is a pure function of the configuration in
 * force and the desired members, so a new leader can continue where a dead one stopped (MOVE-8).
 * Each step changes one member: replicas of earlier replica epochs are removed, new replicas are
 * added as learners and promoted once they have caught up, and the other unwanted members are
 * removed last. No step goes from two voters to one (MOVE-6, G4).
 */
#ifndef CONSENSUS_MEMBERS_H
#define CONSENSUS_MEMBERS_H

#include "consensus/engine.h"

enum members_step {
    MEMBERS_DONE,    /* The members are the desired replicas, and all are voters. */
    MEMBERS_CHANGE,  /* *out_next differs from `now` in one member. */
    MEMBERS_WAIT,    /* A learner has not caught up yet. */
    MEMBERS_BLOCKED, /* No safe step leads to the desired members. */
};

/* Computes the next step. has_caught_up tells whether a learner is current enough to vote. */
enum members_step members_next(const struct engine_config *now,
                               const uint64_t *wished,
                               unsigned wished_count,
                               bool (*has_caught_up)(void *ctx, uint64_t id),
                               void *ctx,
                               struct engine_config *out_next);

#endif
