#include "model/data/slot.h"

/* A CRC is linear, so that of a byte is the XOR of those of its bits. The highest bit comes first.
 */
#define SUMS_2(sum, bit) (sum), (sum) ^ (bit)
#define SUMS_4(sum, bit, ...) SUMS_2(sum, __VA_ARGS__), SUMS_2((sum) ^ (bit), __VA_ARGS__)
#define SUMS_8(sum, bit, ...) SUMS_4(sum, __VA_ARGS__), SUMS_4((sum) ^ (bit), __VA_ARGS__)
#define SUMS_16(sum, bit, ...) SUMS_8(sum, __VA_ARGS__), SUMS_8((sum) ^ (bit), __VA_ARGS__)
#define SUMS_32(sum, bit, ...) SUMS_16(sum, __VA_ARGS__), SUMS_16((sum) ^ (bit), __VA_ARGS__)
#define SUMS_64(sum, bit, ...) SUMS_32(sum, __VA_ARGS__), SUMS_32((sum) ^ (bit), __VA_ARGS__)
#define SUMS_128(sum, bit, ...) SUMS_64(sum, __VA_ARGS__), SUMS_64((sum) ^ (bit), __VA_ARGS__)
#define SUMS_256(bit, ...) SUMS_128(0, __VA_ARGS__), SUMS_128(bit, __VA_ARGS__)

#define SLICE_BYTES 8u

/*
 * crcs[n][b] is the CRC of the byte b followed by n zeros (polynomial 0x1021, not reflected,
 * initial value 0).
 */
static const uint16_t crcs[SLICE_BYTES][256] = {
    {SUMS_256(0x9188, 0x48c4, 0x2462, 0x1231, 0x8108, 0x4084, 0x2042, 0x1021)},
    {SUMS_256(0x1b98, 0x0dcc, 0x06e6, 0x0373, 0x89a9, 0xccc4, 0x6662, 0x3331)},
    {SUMS_256(0x3b5a, 0x1dad, 0x86c6, 0x4363, 0xa9a1, 0xdcc0, 0x6e60, 0x3730)},
    {SUMS_256(0xdd38, 0x6e9c, 0x374e, 0x1ba7, 0x85c3, 0xcaf1, 0xed68, 0x76b4)},
    {SUMS_256(0x22d0, 0x1168, 0x08b4, 0x045a, 0x022d, 0x8906, 0x4483, 0xaa51)},
    {SUMS_256(0xd420, 0x6a10, 0x3508, 0x1a84, 0x0d42, 0x06a1, 0x8b40, 0x45a0)},
    {SUMS_256(0xabf9, 0xddec, 0x6ef6, 0x377b, 0x93ad, 0xc1c6, 0x60e3, 0xb861)},
    {SUMS_256(0xfd81, 0xf6d0, 0x7b68, 0x3db4, 0x1eda, 0x0f6d, 0x8fa6, 0x47d3)},
};

/* This is slicing-by-8, whose lookups the CPU can do in parallel. */
static uint16_t crc16(struct bytes b)
{
    uint16_t crc = 0;
    size_t odd = b.size % SLICE_BYTES;
    for (size_t i = 0; i < odd; i++) {
        crc ^= crcs[odd - 1 - i][b.data[i]];
    }
    for (size_t i = odd; i < b.size; i += SLICE_BYTES) {
        const uint8_t *p = b.data + i;
        crc = crcs[7][p[0] ^ (crc >> 8)] ^ crcs[6][p[1] ^ (crc & 0xff)] ^ crcs[5][p[2]] ^
              crcs[4][p[3]] ^ crcs[3][p[4]] ^ crcs[2][p[5]] ^ crcs[1][p[6]] ^ crcs[0][p[7]];
    }
    return crc;
}

uint16_t slot_of_key(struct bytes key)
{
    const uint8_t *open = key.size > 0 ? memchr(key.data, '{', key.size) : NULL;
    if (open != NULL) {
        const uint8_t *inner = open + 1;
        size_t left = (size_t)(key.data + key.size - inner);
        const uint8_t *close = left > 0 ? memchr(inner, '}', left) : NULL;
        if (close != NULL && close > inner) {
            key = bytes_of(inner, (size_t)(close - inner));
        }
    }
    return crc16(key) % SLOT_COUNT;
}

/* Running the CRC backwards gives its two bytes. Four CRCs have the slot, so braces can be avoided.
 */
void slot_tag(uint16_t slot, uint8_t out[SLOT_TAG_BYTES])
{
    uint32_t crc = slot;
    do {
        uint32_t x = crc;
        for (unsigned bit = 0; bit < 16; bit++) {
            x = (x & 1) != 0 ? (x ^ 0x11021) >> 1 : x >> 1;
        }
        memcpy(out, (uint8_t[]){'{', (uint8_t)(x >> 8), (uint8_t)x, '}'}, SLOT_TAG_BYTES);
        crc += SLOT_COUNT;
    } while (out[1] == '}' || out[2] == '}');
}
