/*
 * An element may be as large as a string, so these functions pass over its bytes piece by piece and
 * spend the work on its tree. Their results mean nothing if that fails the tree.
 */
#ifndef KEYSPACE_ELEMENT_H
#define KEYSPACE_ELEMENT_H

#include "model/keyspace/tree/tree.h"

bool element_equal(struct tree *t, struct bytes a, struct bytes b);
/* Works like bytes_compare. */
int element_compare(struct tree *t, struct bytes a, struct bytes b);
/* Makes a seed, which is never 0, of a random number. */
uint32_t element_seed(uint64_t random);
/* The result is stored, so it must never change. */
uint32_t element_hash(struct tree *t, uint32_t seed, struct bytes element);
/* Works like glob_matches. */
bool element_matches(struct tree *t, struct bytes pattern, struct bytes element);

#define ELEMENT_SIGN_BIT (UINT64_C(1) << 63)

/* Maps a score to an integer that sorts in the same way. Both zeros get the same one. */
static inline uint64_t element_score_order(double score)
{
    uint64_t bits = 0;
    memcpy(&bits, &score, sizeof bits);
    return score < 0 ? ~bits : bits | ELEMENT_SIGN_BIT;
}

static inline double element_score_of_order(uint64_t order)
{
    uint64_t bits = (order & ELEMENT_SIGN_BIT) != 0 ? order ^ ELEMENT_SIGN_BIT : ~order;
    double score = 0;
    memcpy(&score, &bits, sizeof score);
    return score;
}

#endif
