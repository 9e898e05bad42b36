/* Consistent hashing: which node holds a key. */
#ifndef DOUGONG_RING_H
#define DOUGONG_RING_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#ifdef __GNUC__
#define DOUGONG_RING_API __attribute__((visibility("default")))
#else
#define DOUGONG_RING_API
#endif

/* The 64-bit XXH3 of a key or of a node's name. NULL counts as no bytes. */
DOUGONG_RING_API uint64_t dougong_ring_hash(const void *bytes, size_t size);

/*
 * Weighted rendezvous hashing: the node with the highest score holds the key, which happens in
 * proportion to its weight. The score is finite, and positive unless the weight is 0.
 */
DOUGONG_RING_API double dougong_ring_score(uint64_t key_hash, uint64_t node_hash, uint32_t weight);

#ifdef __cplusplus
}
#endif

#endif
