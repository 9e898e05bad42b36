/*
 * The splitter asks for splits while any plan runs, aims faults at their steps, and checks that the
 * groups on a node keep their rows apart.
 */
#ifndef SIM_FAULTS_SPLITS_H
#define SIM_FAULTS_SPLITS_H

#include "sim/clients/connection.h"
#include "sim/faults/links.h"
#include "sim/faults/operator.h"

/* A node is in these steps while its map has a planned split. */
enum split_step {
    SPLIT_STEP_PLANNER,  /* It leads the metadata group. */
    SPLIT_STEP_FOLLOWER, /* It follows the parent, and has not applied SPLIT. */
    SPLIT_STEP_PROPOSER, /* It leads the parent, and has a SPLIT under way. */
    SPLIT_STEP_APPLIED,  /* Its parent is narrowed, and its child is empty. */
    SPLIT_STEP_ADOPTED,
    SPLIT_STEP_CHILD_LEADER,
    SPLIT_STEP_COUNT,
};

struct splitter_options {
    unsigned count; /* of splits; 0 turns the splitter off */
    uint64_t gap_us_max;
    bool may_crash;
    bool may_cut;
    bool is_calm; /* A long pause or a snapshot fails the run. */
};

struct splitter {
    struct admin *admin;
    struct links *links;
    struct splitter_options options;
    bool has_hit[SPLIT_STEP_COUNT];
    bool has_lost_node; /* for good, amid a split */
    /* private */
    struct prng prng;
    struct asker asker;
    bool is_on;
    uint64_t due_us;
    uint32_t epoch;      /* of the plan that the rest is about */
    unsigned aimed;      /* a bit for each step */
    uint64_t applied_us; /* when the upper slots began to pause; 0 if they do not */
};

void splitter_init(struct splitter *s,
                   struct workload *workload,
                   struct admin *admin,
                   struct links *links,
                   const struct splitter_options *options);
void splitter_deinit(struct splitter *s);
void splitter_start(struct splitter *s);
void splitter_stop(struct splitter *s);
/* Returns how many splits have taken place. */
unsigned splitter_count(const struct splitter *s);
/* Call this after each turn of a node. It may crash the machine. */
void splitter_turned(struct splitter *s, struct sim_env *e);
/* Checks that each slot and each row has one owner. The cluster must be quiet. */
void splitter_audit(const struct splitter *s);

#endif
