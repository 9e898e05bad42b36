#include "main/memory.h"

#include <malloc.h>
#include <unistd.h>

#include "base/limits.h"

/* Buffers and cache each default to 1/SHARE of the machine's memory. */
#define SHARE 8u
#define CACHE_BYTES_MIN (64u * MIB)
/* Blocks of at least this size are returned to the system when they are freed. */
#define HEAP_LARGE_BYTES ((int)(256u * KIB))
/* One arena is for the loop, and the other for the workers and RocksDB. */
#define HEAP_ARENAS 2
/* Up to this much free memory stays at the top of the heap, ready for the next burst. */
#define HEAP_FREE_BYTES ((int)(16u * MIB))

uint64_t memory_of_buffers(void)
{
    long pages = sysconf(_SC_PHYS_PAGES);
    long page = sysconf(_SC_PAGESIZE);
    return pages > 0 && page > 0 ? (uint64_t)pages * (uint64_t)page / SHARE : 0;
}

uint64_t memory_of_wanted_cache(uint64_t wanted)
{
    uint64_t all = memory_of_buffers() * SHARE;
    return all > 0 && wanted > all ? all : wanted;
}

uint64_t memory_of_cache(uint32_t nodes)
{
    uint64_t share = memory_of_buffers() / nodes;
    return share > CACHE_BYTES_MIN ? share : CACHE_BYTES_MIN;
}

/*
 * By default, glibc raises its mmap threshold to the largest block ever freed, up to 32 MiB. Rows
 * of a MiB then lie between small blocks, and the holes they leave cannot be returned to the
 * system: the process grows to ten times the memory in use. Fast bins are disabled because glibc
 * consolidates them inside free(), which stalls the loop for milliseconds.
 */
void memory_set_heap(void)
{
    (void)mallopt(M_MXFAST, 0);
    (void)mallopt(M_MMAP_THRESHOLD, HEAP_LARGE_BYTES);
    (void)mallopt(M_TRIM_THRESHOLD, HEAP_FREE_BYTES);
    (void)mallopt(M_ARENA_MAX, HEAP_ARENAS);
}
