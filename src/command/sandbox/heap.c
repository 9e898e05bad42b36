#include "command/sandbox/heap.h"

#include <sys/mman.h>

#include "base/mem.h"
#include "command/sandbox/run.h"

#if defined(__has_feature)
#if __has_feature(address_sanitizer)
#define HAS_SANITIZER
#include <sanitizer/asan_interface.h>
#endif
#endif

#ifdef HAS_SANITIZER
#define forbid(block, size) ASAN_POISON_MEMORY_REGION((block), (size))
#define allow(block, size) ASAN_UNPOISON_MEMORY_REGION((block), (size))
#else
#define forbid(block, size) ((void)0)
#define allow(block, size) ((void)0)
#endif

#define REGION_ALIGNMENT ((size_t)1 << 32)
#define REGION_BYTES ((size_t)LIMIT_SCRIPT_MEMORY_BYTES)
/* The region is counted in steps of this size, which is a multiple of every page size. */
#define REGION_STEP_BYTES ((size_t)64 * KIB)
#define HUGE_PAGE_BYTES ((size_t)2 * MIB)
#define PAGE_BYTES ((size_t)4 * KIB)
#define BLOCK_WORK 15u
#define PAGE_WORK 1000u

/* This stands in front of each block that is not in the region. */
struct large_block {
    _Alignas(HEAP_GRAIN_BYTES) struct large_block *next;
    struct large_block **link; /* what points to this block */
    size_t size;               /* including this header */
};

void heap_init(struct heap *h, struct heap_budget *budget)
{
    *h = (struct heap){.budget = budget};
}

size_t heap_room(const struct heap *h)
{
    size_t own = LIMIT_SCRIPT_MEMORY_BYTES - h->held;
    size_t shared = h->budget->held_max - h->budget->held;
    return MIN(own, shared);
}

static void hold(struct heap *h, size_t size)
{
    if (size > LIMIT_SCRIPT_MEMORY_BYTES - h->held) {
        run_exceed("ERR script needs more than %u MiB of memory", LIMIT_SCRIPT_MEMORY_BYTES / MIB);
    }
    if (size > heap_room(h)) {
        run_exceed("ERR the scripts that run on this node need more than %u MiB of memory",
                   (unsigned)(h->budget->held_max / MIB));
    }
    h->held += size;
    h->budget->held += size;
}

static void let_go(struct heap *h, size_t size)
{
    h->held -= size;
    h->budget->held -= size;
}

/* Only addresses are reserved here. A page takes memory when it is first written. */
static uint8_t *map_region(void)
{
    size_t size = REGION_ALIGNMENT + REGION_BYTES;
    uint8_t *area = mmap(NULL, size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (area == MAP_FAILED) {
        return NULL;
    }
    size_t before = (0 - (uintptr_t)area) % REGION_ALIGNMENT;
    uint8_t *region = area + before;
    if (before > 0) {
        (void)munmap(area, before);
    }
    (void)munmap(region + REGION_BYTES, REGION_ALIGNMENT - before);
    if (mprotect(region, REGION_BYTES, PROT_READ | PROT_WRITE) != 0) {
        (void)munmap(region, REGION_BYTES);
        return NULL;
    }
    /* Huge pages are freed much faster, but most interpreters would not fill the first. */
    (void)madvise(region, HUGE_PAGE_BYTES, MADV_NOHUGEPAGE);
    (void)madvise(region + HUGE_PAGE_BYTES, REGION_BYTES - HUGE_PAGE_BYTES, MADV_HUGEPAGE);
    return region;
}

static void extend_region(struct heap *h)
{
    if (h->region == NULL) {
        h->region = map_region();
    }
    if (h->region == NULL) {
        run_exceed("ERR the system grants no address space for another script");
    }
    hold(h, REGION_STEP_BYTES);
    forbid(h->region + h->region_held, REGION_STEP_BYTES);
    h->region_held += REGION_STEP_BYTES;
    run_spend(REGION_STEP_BYTES / PAGE_BYTES * PAGE_WORK);
}

static size_t grains_of(size_t size)
{
    return (size + HEAP_GRAIN_BYTES - 1) / HEAP_GRAIN_BYTES;
}

static void *take_small(struct heap *h, size_t size)
{
    size_t grains = grains_of(size);
    void *block = h->free_blocks[grains];
    if (block != NULL) {
        allow(block, sizeof(void *));
        h->free_blocks[grains] = *(void **)block;
    } else {
        if (h->region_cut + grains * HEAP_GRAIN_BYTES > h->region_held) {
            extend_region(h);
        }
        block = h->region + h->region_cut;
        h->region_cut += grains * HEAP_GRAIN_BYTES;
    }
    allow(block, size);
    return block;
}

static void free_small(struct heap *h, void *block, size_t size)
{
    size_t grains = grains_of(size);
    allow(block, sizeof(void *));
    *(void **)block = h->free_blocks[grains];
    h->free_blocks[grains] = block;
    forbid(block, grains * HEAP_GRAIN_BYTES);
}

static void *take_large(struct heap *h, size_t size)
{
    size_t whole = size < REGION_BYTES ? sizeof(struct large_block) + size : size;
    hold(h, whole);
    struct large_block *block = mem_alloc(whole);
    *block = (struct large_block){.next = h->large_blocks, .link = &h->large_blocks, .size = whole};
    if (block->next != NULL) {
        block->next->link = &block->next;
    }
    h->large_blocks = block;
    /* Page faults are most of the cost of filling a block, and Lua could not pause for them. */
    for (size_t at = PAGE_BYTES; at < whole; at += PAGE_BYTES) {
        ((volatile uint8_t *)block)[at] = 0;
        run_spend(PAGE_WORK);
    }
    return block + 1;
}

/* Returns the work that it took. */
static uint64_t free_large(struct heap *h, struct large_block *block)
{
    size_t size = block->size;
    *block->link = block->next;
    if (block->next != NULL) {
        block->next->link = block->link;
    }
    mem_free(block);
    let_go(h, size);
    return size / 16;
}

void *heap_resize(struct heap *h, void *block, size_t old_size, size_t size)
{
    void *resized = NULL;
    if (size > 0) {
        resized = size <= HEAP_SMALL_BYTES_MAX ? take_small(h, size) : take_large(h, size);
    }
    uint64_t work = BLOCK_WORK;
    if (block != NULL) {
        run_copy(resized, block, MIN(size, old_size));
        if (old_size <= HEAP_SMALL_BYTES_MAX) {
            free_small(h, block, old_size);
        } else {
            work += free_large(h, (struct large_block *)block - 1);
        }
    }
    h->used += size - old_size;
    run_spend(work);
    return resized;
}

uint64_t heap_release_some(struct heap *h)
{
    if (h->large_blocks != NULL) {
        return free_large(h, h->large_blocks);
    }
    if (h->region == NULL) {
        return 0;
    }
    size_t kept = h->region_held > 0 ? (h->region_held - 1) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES : 0;
    size_t size = h->region_held - kept;
    allow(h->region + kept, size);
    if (kept > 0) {
        (void)madvise(h->region + kept, HUGE_PAGE_BYTES, MADV_DONTNEED);
    } else {
        (void)munmap(h->region, REGION_BYTES);
        h->region = NULL;
    }
    h->region_held = kept;
    let_go(h, size);
    return PAGE_WORK + size / 16;
}
