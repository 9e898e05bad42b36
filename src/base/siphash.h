/* SipHash-2-4 makes a tag that nobody can compute, or learn anything from, without the key. */
#ifndef BASE_SIPHASH_H
#define BASE_SIPHASH_H

#include <stddef.h>
#include <stdint.h>

/* The key and the message are given as little-endian words. */
uint64_t siphash(const uint64_t key[2], const uint64_t *words, size_t count);

#endif
