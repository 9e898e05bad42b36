/*
 * The rows of a long entry are all looked up before its first command runs, and have left the CPU
 * cache again when their command does. A trail notes where they were, so that they can be loaded
 * once more, a few at a time, without their keys. It is only a hint (STORE-13).
 */
#ifndef STORE_TRAIL_H
#define STORE_TRAIL_H

#include "storage/store/store.h"

/* Further keys are counted, but not noted. */
#define STORE_TRAIL_KEYS_MAX 2048u

struct store_trail {
    uint64_t count;
    uint64_t warmed;
    struct store_trail_key {
        uintptr_t value; /* The blob may have been freed since. */
        uint32_t hash;
        bool is_buffered;
    } keys[STORE_TRAIL_KEYS_MAX];
};

static inline void store_trail_init(struct store_trail *t)
{
    t->count = 0;
    t->warmed = 0;
}

/* Returns what store_warm_cpu_cache does, but leaves loading the values to store_trail_warm. */
uint32_t store_trail_add(struct store *s,
                         struct store_trail *t,
                         const struct bytes *keys,
                         unsigned count);
/* Is called before each of `steps` steps, from 0 on, which use about equal shares of the keys. */
void store_trail_warm(struct store *s, struct store_trail *t, uint32_t step, uint32_t steps);

#endif
