/* A node's default memory sizes, in bytes, and its heap tuning. */
#ifndef MAIN_MEMORY_H
#define MAIN_MEMORY_H

#include <stdbool.h>
#include <stdint.h>

/* Returns the default for --memory-limit: that of the cgroup, or else MEMORY_UNBOUNDED. */
uint64_t memory_of_container(void);
/* Returns the machine's memory within that limit, or 0 if it is unknown. */
uint64_t memory_of_machine(void);
/* Caps a requested cache size at the machine's memory size. */
uint64_t memory_of_wanted_cache(uint64_t wanted);
/* Returns the default cache size of a node with this limit. */
uint64_t memory_of_cache(uint64_t limit);
/* Returns the same for a server that has all of this memory to itself. */
uint64_t memory_of_dedicated_cache(uint64_t limit);
/* Returns true if other programs take little of the machine's memory now. */
bool memory_is_mostly_unused(void);
/* Shortens the time for which free memory is kept, if the limit is small. */
uint32_t memory_scale_ms(uint64_t limit, uint32_t ample_ms);

/* Has a thread return free pages to the system, so that the loop need not, and idle nodes do. */
void memory_set_heap(uint64_t limit);

#endif
