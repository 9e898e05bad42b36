/*
 * Seeded pseudo-random numbers: xoshiro256** (Blackman, Vigna), seeded through splitmix64.
 * Not for secrets. The same seed gives the same numbers on every machine.
 */
#ifndef BASE_PRNG_H
#define BASE_PRNG_H

#include <stdbool.h>
#include <stdint.h>

struct prng {
    uint64_t state[4];
};

void prng_init(struct prng *p, uint64_t seed);
uint64_t prng_next(struct prng *p);
/* Returns a uniform value in [0, limit). limit must not be 0. */
uint64_t prng_below(struct prng *p, uint64_t limit);
/* Returns a uniform value in [low, high]. */
uint64_t prng_between(struct prng *p, uint64_t low, uint64_t high);
/* Returns true with probability per_mille / 1000. */
bool prng_chance(struct prng *p, unsigned per_mille);
/* Runs one step of splitmix64. Use it to mix a seed with a number. */
uint64_t prng_mix(uint64_t x);

#endif
