/* A set of slots. A zeroed one is empty. */
#ifndef DATA_SLOT_SET_H
#define DATA_SLOT_SET_H

#include "model/data/slot.h"

#define SLOT_SET_WORD_BITS 64u

struct slot_set {
    uint64_t words[SLOT_COUNT / SLOT_SET_WORD_BITS];
};

static inline bool slot_set_has(const struct slot_set *set, uint32_t slot)
{
    return (set->words[slot / SLOT_SET_WORD_BITS] >> slot % SLOT_SET_WORD_BITS & 1u) != 0;
}

static inline void slot_set_add_one(struct slot_set *set, uint32_t slot)
{
    set->words[slot / SLOT_SET_WORD_BITS] |= (uint64_t)1 << slot % SLOT_SET_WORD_BITS;
}

static inline void slot_set_add(struct slot_set *set, struct slot_range range)
{
    for (uint32_t slot = range.first; slot < range.end;) {
        uint32_t bit = slot % SLOT_SET_WORD_BITS;
        uint32_t count = SLOT_SET_WORD_BITS - bit;
        count = MIN(count, range.end - slot);
        set->words[slot / SLOT_SET_WORD_BITS] |= UINT64_MAX >> (SLOT_SET_WORD_BITS - count) << bit;
        slot += count;
    }
}

/* Returns the lowest member from this slot on, or SLOT_COUNT. */
static inline uint32_t slot_set_next(const struct slot_set *set, uint32_t slot)
{
    for (; slot < SLOT_COUNT; slot += SLOT_SET_WORD_BITS - slot % SLOT_SET_WORD_BITS) {
        uint64_t rest = set->words[slot / SLOT_SET_WORD_BITS] >> slot % SLOT_SET_WORD_BITS;
        if (rest != 0) {
            return slot + (uint32_t)__builtin_ctzll(rest);
        }
    }
    return SLOT_COUNT;
}

#endif
