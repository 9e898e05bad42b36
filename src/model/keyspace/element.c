#include "model/keyspace/element.h"

#include <xxhash.h>

#include "base/glob.h"
#include "base/prng.h"

/* The hash of each piece is the seed for the next, so this size is part of the disk format. */
#define PIECE_BYTES (256u * KIB)
/* Comparing or hashing this many bytes costs one unit of work. */
#define BYTES_PER_WORK 4u
#define WORK_GLOB_STEP 4u

static size_t piece_bytes(struct bytes element, size_t at)
{
    return MIN(element.size - at, PIECE_BYTES);
}

int element_compare(struct tree *t, struct bytes a, struct bytes b)
{
    struct bytes shorter = a.size < b.size ? a : b;
    int order = 0;
    for (size_t at = 0; order == 0 && at < shorter.size; at += PIECE_BYTES) {
        size_t size = piece_bytes(shorter, at);
        order = pages_spend(&t->pages, size / BYTES_PER_WORK)
                    ? memcmp(a.data + at, b.data + at, size)
                    : 1;
    }
    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

bool element_equal(struct tree *t, struct bytes a, struct bytes b)
{
    return a.size == b.size && element_compare(t, a, b) == 0;
}

uint32_t element_seed(uint64_t random)
{
    return (uint32_t)(prng_mix(random) % UINT32_MAX) + 1;
}

uint32_t element_hash(struct tree *t, uint32_t seed, struct bytes element)
{
    uint64_t hash = seed;
    for (size_t at = 0; at < element.size; at += PIECE_BYTES) {
        size_t size = piece_bytes(element, at);
        if (!pages_spend(&t->pages, size / BYTES_PER_WORK)) {
            break;
        }
        hash = XXH3_64bits_withSeed(element.data + at, size, hash);
    }
    return (uint32_t)hash;
}

static bool spend_steps(void *ctx, size_t steps)
{
    return pages_spend(ctx, (uint64_t)steps * WORK_GLOB_STEP);
}

bool element_matches(struct tree *t, struct bytes pattern, struct bytes element)
{
    return glob_matches_metered(pattern, element, spend_steps, &t->pages);
}
