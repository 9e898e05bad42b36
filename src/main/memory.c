#include "main/memory.h"

#include <stdbool.h>
#include <unistd.h>

#include "base/numbers.h"

#ifdef DOUGONG_JEMALLOC
#include <jemalloc/jemalloc.h>
#endif

#include "base/limits.h"
#include "main/cgroup.h"

/* Buffers and cache each default to 1/SHARE of the machine's memory, or of a container's. */
#define SHARE 8u
#define CACHE_BYTES_MIN (64u * MIB)

uint64_t memory_of_buffers(void)
{
    long pages = sysconf(_SC_PHYS_PAGES);
    long page = sysconf(_SC_PAGESIZE);
    uint64_t all = pages > 0 && page > 0 ? (uint64_t)pages * (uint64_t)page : 0;
    uint64_t limit = cgroup_limit("", CGROUP_MEMORY);
    return MIN(limit, all) / SHARE;
}

uint64_t memory_of_wanted_cache(uint64_t wanted)
{
    uint64_t all = memory_of_buffers() * SHARE;
    return all > 0 && wanted > all ? all : wanted;
}

uint64_t memory_of_cache(uint32_t nodes)
{
    uint64_t share = memory_of_buffers() / nodes;
    return MAX(share, CACHE_BYTES_MIN);
}

#ifdef DOUGONG_JEMALLOC
/*
 * Rows are allocated by one thread and freed by another, so many arenas would each keep their own
 * holes. Free pages stay for a moment, ready for the next burst.
 */
__attribute__((visibility("default"), used)) const char *malloc_conf =
    "narenas:2,dirty_decay_ms:2000,max_background_threads:1";
#endif

void memory_set_heap(void)
{
#ifdef DOUGONG_JEMALLOC
    bool is_on = true;
    (void)mallctl("background_thread", NULL, NULL, &is_on, sizeof is_on);
#endif
}
