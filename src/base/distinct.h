/*
 * This counts how many different things are in use, such as the keys for which clients wait. It
 * keeps only their 64-bit hashes, so it is for statistics. An empty set holds no memory.
 */
#ifndef BASE_DISTINCT_H
#define BASE_DISTINCT_H

#include "base/hash_index.h"

/* A zeroed set is empty. It must stay in its place while it is not. */
struct distinct {
    uint64_t count;
    /* private */
    struct hash_index index;
};

struct distinct_use;

struct distinct_use *distinct_use(struct distinct *set, uint64_t hash);
/* Ends one use. Accepts NULL. */
void distinct_release(struct distinct_use *use);

#endif
