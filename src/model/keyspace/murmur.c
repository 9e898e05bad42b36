#include "model/keyspace/murmur.h"

#include "base/endian.h"

#define FACTOR UINT64_C(0xc6a4a7935bd1e995)
#define SHIFT 47u
#define WORD_BYTES 8u
#define PIECE_BYTES (64u * KIB)
#define BYTES_PER_WORK 2u

static uint64_t fold(uint64_t word)
{
    return word ^ word >> SHIFT;
}

bool murmur_hash(struct view *view, struct bytes bytes, uint64_t seed, uint64_t *out_hash)
{
    uint64_t hash = seed ^ (bytes.size * FACTOR);
    size_t at = 0;
    for (; bytes.size - at >= WORD_BYTES; at += WORD_BYTES) {
        if (at % PIECE_BYTES == 0 &&
            !view_spend(view, MIN(bytes.size - at, PIECE_BYTES) / BYTES_PER_WORK)) {
            return false;
        }
        hash = (hash ^ fold(get_u64_le(bytes.data + at) * FACTOR) * FACTOR) * FACTOR;
    }
    if (at < bytes.size) {
        uint8_t tail[WORD_BYTES] = {0};
        memcpy(tail, bytes.data + at, bytes.size - at);
        hash = (hash ^ get_u64_le(tail)) * FACTOR;
    }
    *out_hash = fold(fold(hash) * FACTOR);
    return true;
}
