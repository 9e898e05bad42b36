/*
 * The row cache is a hash table from row keys to blobs, bounded in bytes, which evicts by
 * the CLOCK algorithm. A NULL value records that the row does not exist. It holds only clean rows,
 * which the engine has too. Only row_cache_trim evicts, never a put, so rows fetched during a turn
 * stay until the turn ends.
 */
#ifndef STORE_ROW_CACHE_H
#define STORE_ROW_CACHE_H

#include "base/blob.h"
#include "base/hash_index.h"

/* An index copies its buckets when they double, so a large cache has many small ones. */
#define ROW_CACHE_PARTS 64u
/* Each row counts so much for its index, which has three buckets for two rows. */
#define ROW_CACHE_BUCKET_BYTES 12u

struct row_cache_part {
    struct hash_index index;
    uint64_t count;
};

struct row_cache {
    uint64_t bytes; /* keys, values and overhead */
    uint64_t bytes_max;
    uint64_t count;
    uint64_t seed; /* seed for omap_hash; set it while the cache is empty */
    /* private */
    struct row_cache_part parts[ROW_CACHE_PARTS];
    uint32_t part_mask;
    uint32_t arrivals;  /* rows that were ever added */
    uint32_t hand_part; /* The next eviction looks at this bucket first. */
    size_t hand_bucket;
    struct buf dismissed; /* a list of keys */
};

void row_cache_init(struct row_cache *c, uint64_t bytes_max);
void row_cache_deinit(struct row_cache *c);
/* Returns true on a hit. *out_value is borrowed, and NULL if the row is known not to exist. */
bool row_cache_get(struct row_cache *c, struct bytes key, struct blob **out_value);
/* Works like row_cache_get; hash must be omap_hash(key, c->seed). */
bool row_cache_get_hashed(struct row_cache *c,
                          struct bytes key,
                          uint64_t hash,
                          struct blob **out_value);
/* Works like omap_prefetch. */
void row_cache_prefetch(const struct row_cache *c, const uint64_t *hashes, unsigned count);
/* Inserts or replaces a row. Copies the key and takes over the reference to value. */
void row_cache_put(struct row_cache *c, struct bytes key, struct blob *value);
/* Works like row_cache_put, but a row that is there already stays. */
void row_cache_add(struct row_cache *c, struct bytes key, struct blob *value);
void row_cache_remove(struct row_cache *c, struct bytes key);
/* Works like row_cache_get_hashed, for a row that nobody will want after this turn. */
bool row_cache_dismiss(struct row_cache *c,
                       struct bytes key,
                       uint64_t hash,
                       struct blob **out_value);
/* Evicts the dismissed rows, and others that were not used of late until bytes <= bytes_max. */
void row_cache_trim(struct row_cache *c);

#endif
