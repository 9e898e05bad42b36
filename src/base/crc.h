/* Checksums, computed by ISA-L with hardware support where available. */
#ifndef BASE_CRC_H
#define BASE_CRC_H

#include <stddef.h>
#include <stdint.h>

/*
 * Computes CRC-32C (Castagnoli). Pass 0 as seed to start, or an earlier result to continue:
 * crc32c(crc32c(0, a), b) is the CRC of a followed by b.
 */
uint32_t crc32c(uint32_t seed, const void *data, size_t size);

/*
 * Computes the CRC-64 of Redis' RDB format: D. T. Jones's polynomial 0xad93d23594c935a9, reflected,
 * with initial value 0 and no final inversion. seed works as in crc32c.
 */
uint64_t crc64_jones(uint64_t seed, const void *data, size_t size);

#endif
