/*
 * A hash index chains links that lie in its user's nodes, and the user compares the keys. It grows
 * by linear hashing: each new bucket takes its links from one old bucket. Rehashing all links of a
 * large index at once would stall the loop. A zeroed index is empty, and has no buckets.
 */
#ifndef BASE_HASH_INDEX_H
#define BASE_HASH_INDEX_H

#include <stddef.h>
#include <stdint.h>

/* One prefetch loads this much. */
#define CPU_LINE_BYTES 64u

struct hash_link {
    struct hash_link *next; /* in the bucket */
    uint32_t hash;          /* the low half of the key's hash */
    uint32_t key_size;
};

struct hash_index {
    struct hash_link **buckets;
    size_t bucket_count;
    size_t capacity; /* the least power of two that is not below bucket_count */
};

/* Frees the buckets, but no node. The index is then empty. */
void hash_index_deinit(struct hash_index *x);
/* count is the number of links with this one. */
void hash_index_add(struct hash_index *x, struct hash_link *link, uint64_t count);
void hash_index_remove(struct hash_index *x, const struct hash_link *link);
/* Loads the first link for each hash, and what follows it in its node, into the CPU cache. */
void hash_index_prefetch(const struct hash_index *x, const uint64_t *hashes, unsigned count);

/* The index must have buckets. */
static inline struct hash_link **hash_index_bucket(const struct hash_index *x, uint64_t hash)
{
    size_t at = (uint32_t)hash & (x->capacity - 1);
    return &x->buckets[at < x->bucket_count ? at : at - x->capacity / 2];
}

#endif
