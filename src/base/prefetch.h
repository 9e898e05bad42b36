/* Memory that will be needed soon can be loaded into the CPU's cache while other work goes on. */
#ifndef BASE_PREFETCH_H
#define BASE_PREFETCH_H

#include "base/hash_index.h"

/* This never faults. It is inlined because gcc would drop a call that only prefetches. */
__attribute__((always_inline)) static inline void prefetch_bytes(const void *memory, size_t size)
{
    for (size_t at = 0; at < size; at += CPU_LINE_BYTES) {
        __builtin_prefetch((const void *)((uintptr_t)memory + at));
    }
    __builtin_prefetch((const void *)((uintptr_t)memory + size - 1));
}

#endif
