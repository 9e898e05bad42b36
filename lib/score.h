/* The two halves of dougong_ring_score, apart so that a lookup can leave out the costly second. */
#ifndef RING_SCORE_H
#define RING_SCORE_H

#include <stdint.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

/* The XXH3 of a number's eight bytes, the most significant first. */
static inline uint64_t score_bits(uint64_t number, uint64_t seed)
{
    XXH64_canonical_t bytes;
    XXH64_canonicalFromHash(&bytes, number);
    return XXH3_64bits_withSeed(&bytes, sizeof bytes, seed);
}

/* What a node draws for a key: uniform between 0 and 1, and neither of the two. */
static inline double score_draw(uint64_t key_hash, uint64_t node_hash)
{
    return (double)(int64_t)(score_bits(key_hash, node_hash) >> 11 | 1) * 0x1p-53;
}

/* The weight divided by the negative logarithm of the draw. */
double dougong_ring__score_of_draw(double draw, uint32_t weight);

#endif
