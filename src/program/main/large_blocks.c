/*
 * Replaces malloc so that large blocks use huge pages where the system offers them. Smaller blocks
 * go to the next malloc in the order of linking, which is jemalloc's.
 *
 * jemalloc would fault in every 4 KiB page of a new large block separately, and copy a block that
 * cannot grow in place. The faults take longer than filling the block, and many times longer in a
 * virtual machine. A value of a few MiB would stall the loop, and stall RocksDB for seconds.
 *
 * This file is not linked into the tests or the simulator. Sanitizer builds use their own malloc.
 */
#include "program/main/large_blocks.h"

#include <dlfcn.h>
#include <errno.h>
#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/numbers.h"

#if defined(DOUGONG_JEMALLOC) || defined(LARGE_BLOCKS_TESTED)

/* Large blocks are aligned to UNIT_BYTES, which small ones are only by chance. */
#define LARGE_BYTES ((size_t)256 * 1024)
#define UNIT_BYTES ((size_t)64 * 1024)

/*
 * The address space is divided into slots (unrelated to the slots of keys). A shared region fills
 * one slot and holds many blocks, each a whole number of units. A block larger than
 * SHARED_BYTES_MAX gets its own region, which starts at a slot boundary.
 */
#define SLOT_BITS 25u
#define SLOT_BYTES ((size_t)1 << SLOT_BITS)
#define ADDRESS_BITS 48u /* Linux hands out addresses of 47 bits on x86-64, and of 48 on arm64. */
#define SLOTS ((size_t)1 << (ADDRESS_BITS - SLOT_BITS))
#define UNITS (SLOT_BYTES / UNIT_BYTES)
#define SHARED_BYTES_MAX (4u * 1024u * 1024u)
#define HUGE_PAGE_BYTES ((size_t)2 * 1024 * 1024)
#define PAGE_UNITS (HUGE_PAGE_BYTES / UNIT_BYTES)
/* Without huge pages, returning so many takes the system a few milliseconds. */
#define TRIMMED_PAGES_MAX 16u

/* A page is returned only after a while, because the next block often follows at once. */
enum page_state {
    PAGE_UNTOUCHED,
    PAGE_USED,
    PAGE_IDLE, /* It has been free since the last trim. */
};

struct region {
    uint8_t *base;
    size_t alone;        /* size of the region's only block, or 0 if it is shared */
    struct region *next; /* in `shared` */
    /* The remaining fields apply only to shared regions. */
    uint32_t used;          /* units in use */
    uint32_t too_large;     /* no free run has this many units; 0 if unknown */
    uint16_t blocks[UNITS]; /* length in units of the block starting here, or 0 */
    uint8_t taken[UNITS];
    enum page_state pages[UNITS / PAGE_UNITS];
};

/*
 * Maps an address to its region, for threads without the lock. Untouched pages of these arrays use
 * no memory.
 */
static _Atomic(struct region *) slots[SLOTS];
static atomic_bool is_shared[SLOTS];
static struct region *shared;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static size_t round_up(size_t size, size_t unit)
{
    return (size + unit - 1) / unit * unit;
}

static _Atomic(struct region *) *slot_of(const void *memory)
{
    return &slots[((uintptr_t)memory >> SLOT_BITS) % SLOTS];
}

static atomic_bool *is_shared_at(const void *memory)
{
    return &is_shared[slot_of(memory) - slots];
}

/* ---- small blocks ---------------------------------------------------------------------------- */

/* If rare cases were inlined, each small block would pay for their stack frames. */
#define RARE __attribute__((noinline))

struct allocator {
    void *(*alloc)(size_t size);
    void (*release)(void *memory);
    size_t (*size)(void *memory);
};

static void find_next(const char *name, void *out_function)
{
    void *symbol = dlsym(RTLD_NEXT, name);
    memcpy(out_function, &symbol, sizeof symbol);
}

RARE static void find_allocator(struct allocator *out)
{
    find_next("free", &out->release);
    find_next("malloc_usable_size", &out->size);
    find_next("malloc", &out->alloc);
}

/* The first call comes while the libraries start: before our constructors, and before any thread.
 */
static const struct allocator *small(void)
{
    static struct allocator next;
    if (__builtin_expect(next.alloc == NULL, false)) {
        find_allocator(&next);
    }
    return &next;
}

/* ---- regions --------------------------------------------------------------------------------- */

/* Reserves address space that starts at a slot boundary, without backing it with memory. */
static uint8_t *reserve(size_t size)
{
    uint8_t *all = mmap(NULL,
                        size + SLOT_BYTES,
                        PROT_NONE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE,
                        -1,
                        0);
    if (all == MAP_FAILED) {
        return NULL;
    }
    size_t front = (SLOT_BYTES - (uintptr_t)all % SLOT_BYTES) % SLOT_BYTES;
    if (front > 0) {
        (void)munmap(all, front);
    }
    (void)munmap(all + front + size, SLOT_BYTES - front);
    return all + front;
}

static struct region *region_create(size_t size, size_t alone)
{
    struct region *r = small()->alloc(sizeof *r);
    uint8_t *base = r != NULL ? reserve(size) : NULL;
    if (base == NULL || mprotect(base, size, PROT_READ | PROT_WRITE) != 0) {
        small()->release(r);
        return NULL;
    }
    (void)madvise(base, size, MADV_HUGEPAGE); /* a failure only costs speed */
    *r = (struct region){.base = base, .alone = alone};
    atomic_store(slot_of(base), r);
    atomic_store(is_shared_at(base), alone == 0);
    return r;
}

static void region_destroy(struct region *r)
{
    atomic_store(is_shared_at(r->base), false);
    atomic_store(slot_of(r->base), NULL);
    (void)munmap(r->base, r->alone > 0 ? r->alone : SLOT_BYTES);
    small()->release(r);
}

/* ---- blocks that share a region -------------------------------------------------------------- */

/* Returns the start of the first run of count free units, or UNITS if there is none. */
static uint32_t find_free(const struct region *r, uint32_t count)
{
    uint32_t run = 0;
    for (uint32_t i = 0; i < UNITS; i++) {
        run = r->taken[i] != 0 ? 0 : run + 1;
        if (run == count) {
            return i + 1 - count;
        }
    }
    return UNITS;
}

static void *take(struct region *r, uint32_t at, uint32_t count)
{
    memset(r->taken + at, 1, count);
    r->blocks[at] = (uint16_t)count;
    r->used += count;
    for (size_t page = at / PAGE_UNITS; page * PAGE_UNITS < at + count; page++) {
        r->pages[page] = PAGE_USED;
    }
    return r->base + (size_t)at * UNIT_BYTES;
}

/* The oldest region comes first, so that a new one is touched only as far as it is needed. */
static void *alloc_shared(uint32_t count)
{
    struct region **link = &shared;
    for (; *link != NULL; link = &(*link)->next) {
        struct region *r = *link;
        if (r->too_large != 0 && count >= r->too_large) {
            continue;
        }
        uint32_t at = find_free(r, count);
        if (at < UNITS) {
            return take(r, at, count);
        }
        r->too_large = count;
    }
    struct region *r = region_create(SLOT_BYTES, 0);
    if (r == NULL) {
        return NULL;
    }
    *link = r;
    return take(r, 0, count);
}

static void free_shared(struct region *r, const void *memory)
{
    size_t at = (size_t)((const uint8_t *)memory - r->base) / UNIT_BYTES;
    uint32_t count = r->blocks[at];
    r->blocks[at] = 0;
    memset(r->taken + at, 0, count);
    r->used -= count;
    r->too_large = 0;
    if (r->used > 0) {
        return;
    }
    struct region **link = &shared;
    while (*link != r) {
        link = &(*link)->next;
    }
    *link = r->next;
    region_destroy(r);
}

/* One lasting block would otherwise keep all that its region has ever used. */
void large_blocks_trim(void)
{
    unsigned trimmed = 0;
    (void)pthread_mutex_lock(&lock);
    for (struct region *r = shared; r != NULL; r = r->next) {
        for (size_t page = 0; page < UNITS / PAGE_UNITS; page++) {
            if (r->pages[page] == PAGE_IDLE && trimmed++ < TRIMMED_PAGES_MAX) {
                (void)madvise(r->base + page * HUGE_PAGE_BYTES, HUGE_PAGE_BYTES, MADV_DONTNEED);
                r->pages[page] = PAGE_UNTOUCHED;
            } else if (r->pages[page] == PAGE_USED &&
                       memchr(r->taken + page * PAGE_UNITS, 1, PAGE_UNITS) == NULL) {
                r->pages[page] = PAGE_IDLE;
            }
        }
    }
    (void)pthread_mutex_unlock(&lock);
}

/* ---- blocks of both kinds -------------------------------------------------------------------- */

static void *large_alloc(size_t size)
{
    void *memory = NULL;
    (void)pthread_mutex_lock(&lock);
    if (size <= SHARED_BYTES_MAX) {
        memory = alloc_shared((uint32_t)(round_up(size, UNIT_BYTES) / UNIT_BYTES));
    } else {
        size_t whole = round_up(size, HUGE_PAGE_BYTES);
        struct region *r = region_create(whole, whole);
        memory = r != NULL ? r->base : NULL;
    }
    (void)pthread_mutex_unlock(&lock);
    return memory;
}

/*
 * Returns the usable size of a large block, or 0 if memory is not a large block. A small block may
 * lie in the slot of a region that is not shared. Another thread can destroy that region at any
 * moment, so it must not be read.
 */
static size_t large_size(const void *memory)
{
    size_t at = (uintptr_t)memory % SLOT_BYTES;
    if (at % UNIT_BYTES != 0 || (at > 0 && !atomic_load(is_shared_at(memory)))) {
        return 0;
    }
    const struct region *r = atomic_load(slot_of(memory));
    if (r == NULL) {
        return 0;
    }
    return r->alone > 0 ? r->alone : r->blocks[at / UNIT_BYTES] * UNIT_BYTES;
}

static void large_free(void *memory)
{
    (void)pthread_mutex_lock(&lock);
    struct region *r = atomic_load(slot_of(memory));
    if (r->alone > 0) {
        region_destroy(r);
    } else {
        free_shared(r, memory);
    }
    (void)pthread_mutex_unlock(&lock);
}

/* Grows a block that has its own region by remapping its pages, without copying. */
static void *grow_alone(struct region *r, size_t size)
{
    size_t whole = round_up(size, HUGE_PAGE_BYTES);
    (void)pthread_mutex_lock(&lock);
    uint8_t *base = reserve(whole);
    if (base != NULL) {
        atomic_store(slot_of(r->base), NULL);
        void *moved = mremap(r->base, r->alone, whole, MREMAP_MAYMOVE | MREMAP_FIXED, base);
        if (moved != MAP_FAILED) {
            r->base = base;
            r->alone = whole;
        } else {
            base = NULL;
        }
        atomic_store(slot_of(r->base), r);
    }
    (void)pthread_mutex_unlock(&lock);
    return base;
}

/* ---- malloc ---------------------------------------------------------------------------------- */

/* calloc is not replaced, because large tables rely on untouched pages using no memory. */

#define EXPORTED __attribute__((visibility("default"), used))

RARE static void *alloc_or_fail(size_t size)
{
    void *memory = size <= PTRDIFF_MAX ? large_alloc(size) : NULL;
    if (memory == NULL) {
        errno = ENOMEM;
    }
    return memory;
}

EXPORTED void *malloc(size_t size)
{
    return size < LARGE_BYTES ? small()->alloc(size) : alloc_or_fail(size);
}

RARE static void free_aligned(void *memory)
{
    if (large_size(memory) > 0) {
        large_free(memory);
    } else {
        small()->release(memory);
    }
}

EXPORTED void free(void *memory)
{
    if ((uintptr_t)memory % UNIT_BYTES != 0) {
        small()->release(memory);
    } else if (memory != NULL) {
        free_aligned(memory);
    }
}

EXPORTED size_t malloc_usable_size(void *memory)
{
    size_t size = large_size(memory);
    return size > 0 ? size : small()->size(memory);
}

/* jemalloc's realloc has no fast path, and takes longer than the calls below. */
EXPORTED void *realloc(void *memory, size_t size)
{
    if (memory == NULL) {
        return malloc(size);
    }
    if (size == 0) {
        free(memory);
        return NULL;
    }
    size_t old_size = malloc_usable_size(memory);
    if (size <= old_size && size > old_size / 2) {
        return memory;
    }
    if (size > old_size && large_size(memory) > SHARED_BYTES_MAX) {
        return grow_alone(atomic_load(slot_of(memory)), size);
    }
    void *changed = malloc(size);
    if (changed != NULL) {
        memcpy(changed, memory, MIN(old_size, size));
        free(memory);
    }
    return changed;
}

#else

void large_blocks_trim(void)
{
}

#endif
