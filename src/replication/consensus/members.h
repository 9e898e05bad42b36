/*
 * This module plans membership changes. The next step is a pure function of the configuration in
 * force and the desired members, so a new leader can continue where a dead one stopped (MOVE-8).
 * Each step changes one member: unwanted learners and the replicas of rebuilt nodes are removed,
 * new replicas are added as learners and promoted once they have caught up, and only then do other
 * voters lose their vote (MOVE-9). Of two voters, only the leader can be left (MOVE-6, G4).
 *
 * Where members fail together, the sets of voters on that way are worse than those at its ends. All
 * votes then move at once, through a joint configuration (MOVE-17).
 */
#ifndef CONSENSUS_MEMBERS_H
#define CONSENSUS_MEMBERS_H

#include "replication/consensus/engine.h"

/* Votes move in one of these ways. */
enum members_way {
    MEMBERS_ONE_BY_ONE,
    MEMBERS_AT_ONCE,
    MEMBERS_NOT_YET, /* They are to move at once, but the wish lacks a voter. */
};

/* The ids belong to different nodes. The first `voters` of them are to vote, the rest to learn. */
struct members_wish {
    unsigned count;
    unsigned voters;
    uint64_t ids[ENGINE_MEMBERS_MAX];
    bool is_unready[ENGINE_MEMBERS_MAX]; /* It takes over from this leader only if no other can. */
    enum members_way way;
    bool may_leave_one; /* Without this, two voters never become one. */
};

enum member_condition {
    MEMBER_SILENT,
    MEMBER_BEHIND,
    MEMBER_CURRENT, /* It answers, and has nearly the whole log. */
    MEMBER_LEADING,
};

enum members_step {
    MEMBERS_DONE,      /* The members and their roles are as desired. */
    MEMBERS_CHANGE,    /* *out_next is the next configuration. */
    MEMBERS_WAIT,      /* A learner has not caught up yet, or too many voters are silent. */
    MEMBERS_HAND_OVER, /* The leader is the next to lose its vote, so another must lead (MOVE-7). */
    MEMBERS_BLOCKED,   /* No safe step leads to the desired members. */
};

enum members_step members_next(const struct engine_config *now,
                               const struct members_wish *wish,
                               enum member_condition (*condition_of)(void *ctx, uint64_t id),
                               void *ctx,
                               struct engine_config *out_next);

#endif
