#include "program/main/memory.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/numbers.h"

#ifdef DOUGONG_JEMALLOC
#include <jemalloc/jemalloc.h>
#endif

#include "base/env/shares.h"
#include "base/limits.h"
#include "program/main/cgroup.h"

/* Free pages stay for this long with ample memory, and in proportion with less. */
#define DECAY_MS 2000u
/* The cache gets so much of the spare memory, as the heap's holes may add half to it. */
#define SPARE_CACHE_PERCENT 56u
#define UNUSED_PERCENT_MIN 80u

uint64_t memory_of_container(void)
{
    return MIN(cgroup_limit("", CGROUP_MEMORY), MEMORY_UNBOUNDED);
}

uint64_t memory_of_machine(void)
{
    long pages = sysconf(_SC_PHYS_PAGES);
    long page = sysconf(_SC_PAGESIZE);
    uint64_t all = pages > 0 && page > 0 ? (uint64_t)pages * (uint64_t)page : 0;
    uint64_t limit = memory_of_container();
    return MIN(limit, all);
}

uint64_t memory_of_wanted_cache(uint64_t wanted)
{
    uint64_t all = memory_of_machine();
    return all > 0 && wanted > all ? all : wanted;
}

uint64_t memory_of_cache(uint64_t limit)
{
    return MAX(limit, MEMORY_BYTES_MIN) / SHARE_CACHE;
}

uint64_t memory_of_dedicated_cache(uint64_t limit)
{
    uint64_t needed = MIN(limit, MEMORY_AMPLE_BYTES);
    return memory_of_cache(needed) + (limit - needed) / 100 * SPARE_CACHE_PERCENT;
}

bool memory_is_mostly_unused(void)
{
    static const char name[] = "MemAvailable:";
    char line[128];
    uint64_t available = 0;
    FILE *file = fopen("/proc/meminfo", "re");
    if (file == NULL) {
        return false;
    }
    while (available == 0 && fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, name, strlen(name)) == 0) {
            available = strtoull(line + strlen(name), NULL, 10) * KIB;
        }
    }
    (void)fclose(file);
    return available > memory_of_machine() / 100 * UNUSED_PERCENT_MIN;
}

uint32_t memory_scale_ms(uint64_t limit, uint32_t ample_ms)
{
    uint64_t bytes = memory_shared_bytes(limit);
    return bytes == 0 ? ample_ms : (uint32_t)(ample_ms * bytes / MEMORY_AMPLE_BYTES);
}

#ifdef DOUGONG_JEMALLOC
/*
 * Rows are allocated by one thread and freed by another, so many arenas would each keep their own
 * holes. Free pages stay for a moment, ready for the next burst.
 */
__attribute__((visibility("default"), used)) const char *malloc_conf =
    "narenas:2,dirty_decay_ms:2000,max_background_threads:1";
#endif

void memory_set_heap(uint64_t limit)
{
#ifdef DOUGONG_JEMALLOC
    bool is_on = true;
    (void)mallctl("background_thread", NULL, NULL, &is_on, sizeof is_on);
    ssize_t decay_ms = memory_scale_ms(limit, DECAY_MS);
    /* The first name is for the arenas that do not exist yet. */
    const char *names[] = {"arenas.dirty_decay_ms",
                           "arena.0.dirty_decay_ms",
                           "arena.1.dirty_decay_ms"};
    for (size_t i = 0; i < COUNT_OF(names) && decay_ms < DECAY_MS; i++) {
        (void)mallctl(names[i], NULL, NULL, &decay_ms, sizeof decay_ms);
    }
#else
    (void)limit;
#endif
}
