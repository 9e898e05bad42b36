/*
 * An element may be as large as a string, so these functions pass over its bytes piece by piece and
 * spend the work on its tree. Their results mean nothing if that fails the tree.
 */
#ifndef KEYSPACE_ELEMENT_H
#define KEYSPACE_ELEMENT_H

#include "keyspace/tree.h"

bool element_equal(struct tree *t, struct bytes a, struct bytes b);
/* Hashes with the seed of the tree. The result is stored, so it must never change. */
uint32_t element_hash(struct tree *t, struct bytes element);
/* Works like glob_matches. */
bool element_matches(struct tree *t, struct bytes pattern, struct bytes element);

#endif
