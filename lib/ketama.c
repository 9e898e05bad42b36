/* Where libmemcached 1.1.4 puts points and keys with MEMCACHED_BEHAVIOR_KETAMA_WEIGHTED. */
#include <assert.h>
#include <md5.h>
#include <stdio.h>
#include <string.h>

#include "ring_internal.h"

#define POINTS_PER_NODE 160
#define POINTS_PER_DIGEST 4
#define DEFAULT_PORT ":11211"

static_assert(POINTS_PER_NODE * DOUGONG_RING_NODES_MAX < DOUGONG_RING_POINTS_MAX,
              "ketama never has too many points");

/* The default port is not hashed, so "host" and "host:11211" are the same node. */
uint32_t dougong_ring__ketama_label_size(const char *name, uint32_t name_size)
{
    const uint32_t port_size = sizeof DEFAULT_PORT - 1;
    bool is_default =
        name_size > port_size && memcmp(name + name_size - port_size, DEFAULT_PORT, port_size) == 0;
    return is_default ? name_size - port_size : name_size;
}

/*
 * Each step is rounded to a float, as in libmemcached. The rounding shows: 25 equal nodes have 156
 * points each instead of 160.
 */
uint32_t dougong_ring__ketama_point_count(const struct dougong_ring *ring, uint32_t weight)
{
    float share = (float)weight / (float)ring->weight;
    float points = share * POINTS_PER_NODE;
    float digests = points / POINTS_PER_DIGEST * (float)ring->count;
    return (uint32_t)digests * POINTS_PER_DIGEST;
}

static uint32_t little_endian(const uint8_t *bytes)
{
    return bytes[0] | (uint32_t)bytes[1] << 8 | (uint32_t)bytes[2] << 16 | (uint32_t)bytes[3] << 24;
}

void dougong_ring__ketama_place(const struct member *member, uint32_t count, struct point *points)
{
    MD5_CTX label;
    MD5Init(&label);
    MD5Update(&label, (const uint8_t *)member->name, member->label_size);
    for (uint32_t number = 0; number < count / POINTS_PER_DIGEST; number++) {
        char suffix[16];
        int size = snprintf(suffix, sizeof suffix, "-%lu", (unsigned long)number);
        MD5_CTX context = label;
        uint8_t digest[MD5_DIGEST_LENGTH];
        MD5Update(&context, (const uint8_t *)suffix, (size_t)size);
        MD5Final(digest, &context);
        for (size_t i = 0; i < POINTS_PER_DIGEST; i++) {
            (points++)->position = little_endian(digest + 4 * i);
        }
    }
}

uint32_t dougong_ring__ketama_position(const void *key, size_t key_size)
{
    MD5_CTX context;
    uint8_t digest[MD5_DIGEST_LENGTH];
    MD5Init(&context);
    if (key_size > 0) {
        MD5Update(&context, key, key_size);
    }
    MD5Final(digest, &context);
    return little_endian(digest);
}
