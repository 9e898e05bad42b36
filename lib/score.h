/* The two halves of dougong_ring_score, apart so that a lookup can leave out the costly second. */
#ifndef RING_SCORE_H
#define RING_SCORE_H

#include <stdint.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

/* What a node draws for a key: uniform between 0 and 1, and neither of the two. */
static inline double score_draw(uint64_t key_hash, uint64_t node_hash)
{
    XXH64_canonical_t key;
    XXH64_canonicalFromHash(&key, key_hash);
    uint64_t bits = XXH3_64bits_withSeed(&key, sizeof key, node_hash);
    return (double)(int64_t)(bits >> 11 | 1) * 0x1p-53;
}

/* The weight divided by the negative logarithm of the draw. */
double dougong_ring__score_of_draw(double draw, uint32_t weight);

#endif
