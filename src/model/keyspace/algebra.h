/* Unions, intersections and differences of sets and sorted sets, with the scores that Redis gives.
 */
#ifndef KEYSPACE_ALGEBRA_H
#define KEYSPACE_ALGEBRA_H

#include "model/keyspace/worktable.h"

enum algebra_kind {
    ALGEBRA_UNION,
    ALGEBRA_INTERSECTION,
    ALGEBRA_DIFFERENCE,
};

/* This says how the scores of a member in several operands become one. */
enum algebra_aggregate {
    ALGEBRA_SUM,
    ALGEBRA_MIN,
    ALGEBRA_MAX,
};

/* The members of a set have the score 1. */
struct algebra_operand {
    struct bytes key;
    struct object object; /* as for tree_open */
    double weight;
    uint64_t count;  /* number of members */
    size_t position; /* among the operands */
};

struct algebra {
    enum algebra_kind kind;
    enum algebra_aggregate aggregate;
    struct algebra_operand *operands; /* at least one; they may be reordered */
    size_t operand_count;
    uint64_t seed; /* as for worktable_init */
};

/* Initialises a worktable for the tree, and fills it with the result, in no particular order. */
void algebra_combine(const struct algebra *a, struct tree *t, struct worktable *out_table);
/*
 * Counts the members of an intersection, and stops once it has found `enough`. Failures stick in
 * the tree.
 */
uint64_t algebra_count(const struct algebra *a, struct tree *t, uint64_t enough);

#endif
