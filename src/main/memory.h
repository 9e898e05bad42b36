/* A node's default memory sizes, in bytes, and its heap tuning. */
#ifndef MAIN_MEMORY_H
#define MAIN_MEMORY_H

#include <stdint.h>

/* Returns the default for --buffer-memory, or 0 if the machine's memory size is unknown. */
uint64_t memory_of_buffers(void);
/* Caps a requested cache size at the machine's memory size. */
uint64_t memory_of_wanted_cache(uint64_t wanted);
/* Returns the default cache size per node when `nodes` nodes share the machine. */
uint64_t memory_of_cache(uint32_t nodes);

/* Has a thread return free pages to the system, so that the loop need not, and idle nodes do. */
void memory_set_heap(void);

#endif
