#include "keyspace/element.h"

#include <xxhash.h>

#include "base/glob.h"

/* The hash of each piece is the seed for the next, so this size is part of the disk format. */
#define PIECE_BYTES (256u * KIB)
/* Comparing or hashing this many bytes costs one unit of work. */
#define BYTES_PER_WORK 4u
#define WORK_GLOB_STEP 4u

static size_t piece_bytes(struct bytes element, size_t at)
{
    return element.size - at < PIECE_BYTES ? element.size - at : PIECE_BYTES;
}

bool element_equal(struct tree *t, struct bytes a, struct bytes b)
{
    bool is_equal = a.size == b.size;
    for (size_t at = 0; is_equal && at < a.size; at += PIECE_BYTES) {
        size_t size = piece_bytes(a, at);
        is_equal = pages_spend(&t->pages, size / BYTES_PER_WORK) &&
                   memcmp(a.data + at, b.data + at, size) == 0;
    }
    return is_equal;
}

uint32_t element_hash(struct tree *t, struct bytes element)
{
    uint64_t hash = t->seed;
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
