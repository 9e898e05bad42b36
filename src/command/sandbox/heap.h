/*
 * The memory of one interpreter. Small blocks come from a region that is aligned to 4 GiB: Lua
 * orders keys by the low 32 bits of their addresses, and these are then the same in every replay.
 * All blocks can be freed without Lua's help.
 */
#ifndef SANDBOX_HEAP_H
#define SANDBOX_HEAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Every object that can be a key is smaller, except for strings, which are hashed by content. */
#define HEAP_SMALL_BYTES_MAX 1024u
#define HEAP_GRAIN_BYTES 16u

/* All heaps of a node share this. */
struct heap_budget {
    uint64_t held;
    uint64_t held_max;
};

struct heap {
    size_t used; /* in blocks that Lua has not freed */
    size_t held; /* also in free small blocks; this is what the limits count */
    /* private */
    struct heap_budget *budget;
    uint8_t *region;
    size_t region_cut;
    size_t region_held;
    void *free_blocks[HEAP_SMALL_BYTES_MAX / HEAP_GRAIN_BYTES + 1];
    struct large_block *large_blocks;
};

void heap_init(struct heap *h, struct heap_budget *budget);
/* Works like a lua_Alloc. It spends work, and ends the run instead of failing. */
void *heap_resize(struct heap *h, void *block, size_t old_size, size_t size);
/* Returns the bytes that the limits would still grant. */
size_t heap_room(const struct heap *h);
/* Frees some memory, used or not, and returns the work that took. It is 0 once all is free. */
uint64_t heap_release_some(struct heap *h);

#endif
