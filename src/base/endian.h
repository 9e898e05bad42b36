/*
 * Fixed byte orders. Disk and wire records are little-endian. Big-endian is used where the bytes
 * must sort like the numbers.
 */
#ifndef BASE_ENDIAN_H
#define BASE_ENDIAN_H

#include <stdint.h>
#include <string.h>

/* A memcpy of a number is one instruction. GCC turns adjacent stores of single bytes into dozens.
 */
_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
               "numbers are copied as they lie in memory");

static inline void put_u16_le(uint8_t *p, uint16_t v)
{
    memcpy(p, &v, sizeof v);
}

static inline void put_u32_le(uint8_t *p, uint32_t v)
{
    memcpy(p, &v, sizeof v);
}

static inline void put_u64_le(uint8_t *p, uint64_t v)
{
    memcpy(p, &v, sizeof v);
}

static inline uint16_t get_u16_le(const uint8_t *p)
{
    uint16_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static inline uint32_t get_u32_le(const uint8_t *p)
{
    uint32_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static inline uint64_t get_u64_le(const uint8_t *p)
{
    uint64_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static inline void put_u16_be(uint8_t *p, uint16_t v)
{
    put_u16_le(p, __builtin_bswap16(v));
}

static inline void put_u32_be(uint8_t *p, uint32_t v)
{
    put_u32_le(p, __builtin_bswap32(v));
}

static inline void put_u64_be(uint8_t *p, uint64_t v)
{
    put_u64_le(p, __builtin_bswap64(v));
}

static inline uint16_t get_u16_be(const uint8_t *p)
{
    return __builtin_bswap16(get_u16_le(p));
}

static inline uint32_t get_u32_be(const uint8_t *p)
{
    return __builtin_bswap32(get_u32_le(p));
}

static inline uint64_t get_u64_be(const uint8_t *p)
{
    return __builtin_bswap64(get_u64_le(p));
}

#endif
