/* Tests the program's malloc under other names, because the sanitizers bring their own. */
#include <dlfcn.h>
#include <errno.h>
#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "base/limits.h"
#include "base/prng.h"
#include "harness.h"

void *blocks_malloc(size_t size);
void blocks_free(void *memory);
void *blocks_realloc(void *memory, size_t size);
size_t blocks_usable_size(void *memory);

#define LARGE_BLOCKS_TESTED
#define malloc blocks_malloc
#define free blocks_free
#define realloc blocks_realloc
#define malloc_usable_size blocks_usable_size
#include "program/main/large_blocks.c"
#undef malloc
#undef free
#undef realloc
#undef malloc_usable_size

#define THREADS 4u
#define PLACES 64u

/* A few bytes at both ends, and in the middle, say whose block it is. */
static void mark(uint8_t *block, size_t size, uint8_t byte)
{
    if (size > 0) {
        block[0] = byte;
        block[size / 2] = byte;
        block[size - 1] = byte;
    }
}

static bool is_marked(const uint8_t *block, size_t size, uint8_t byte)
{
    return size == 0 || (block[0] == byte && block[size / 2] == byte && block[size - 1] == byte);
}

static size_t count_regions(void)
{
    size_t count = 0;
    for (size_t i = 0; i < SLOTS; i++) {
        count += atomic_load(&slots[i]) != NULL ? 1 : 0;
    }
    return count;
}

static const size_t bounds[] = {
    1,
    LARGE_BYTES,
    LARGE_BYTES + UNIT_BYTES,
    HUGE_PAGE_BYTES,
    SHARED_BYTES_MAX,
    SHARED_BYTES_MAX + HUGE_PAGE_BYTES,
    SLOT_BYTES,
    2 * SLOT_BYTES,
};
#define BOUNDS (sizeof bounds / sizeof bounds[0])

/* One less, so many and one more, all at once: none overlaps another. */
TEST(blocks_of_all_sizes)
{
    uint8_t *blocks[3 * BOUNDS];
    for (size_t i = 0; i < 3 * BOUNDS; i++) {
        size_t size = bounds[i / 3] + i % 3 - 1;
        blocks[i] = blocks_malloc(size);
        CHECK(blocks[i] != NULL);
        CHECK((uintptr_t)blocks[i] % (size > 8 ? 16 : 8) == 0);
        CHECK(blocks_usable_size(blocks[i]) >= size);
        CHECK_EQ(large_size(blocks[i]) > 0, size >= LARGE_BYTES);
        mark(blocks[i], blocks_usable_size(blocks[i]), (uint8_t)(i + 1));
    }
    for (size_t i = 0; i < 3 * BOUNDS; i++) {
        CHECK(is_marked(blocks[i], blocks_usable_size(blocks[i]), (uint8_t)(i + 1)));
        blocks_free(blocks[i]);
    }
    blocks_free(NULL);
    CHECK_EQ(count_regions(), 0); /* all is given back */
}

TEST(blocks_beyond_all_memory)
{
    const size_t sizes[] = {SIZE_MAX, SIZE_MAX / 2 + 1, SIZE_MAX / 2, (size_t)1 << ADDRESS_BITS};
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        errno = 0;
        CHECK(blocks_malloc(sizes[i]) == NULL);
        CHECK_EQ(errno, ENOMEM);
        uint8_t *block = blocks_malloc(LARGE_BYTES);
        mark(block, LARGE_BYTES, 7);
        CHECK(blocks_realloc(block, sizes[i]) == NULL);
        CHECK(is_marked(block, LARGE_BYTES, 7)); /* it is still there */
        blocks_free(block);
    }
    CHECK_EQ(count_regions(), 0);
}

/* From each bound to each other one, and back. */
TEST(blocks_change_their_size)
{
    for (size_t i = 0; i < BOUNDS * BOUNDS; i++) {
        size_t from = bounds[i / BOUNDS];
        size_t to = bounds[i % BOUNDS];
        size_t less = from < to ? from : to;
        uint8_t *block = blocks_realloc(NULL, from);
        memset(block, 5, less);
        block = blocks_realloc(block, to);
        CHECK(blocks_usable_size(block) >= to);
        for (size_t at = 0; at < less; at += 1000) {
            CHECK_EQ(block[at], 5);
        }
        CHECK_EQ(block[less - 1], 5);
        mark(block, to, 6);
        block = blocks_realloc(block, from);
        CHECK_EQ(block[0], 6);
        blocks_free(block);
    }
    CHECK_EQ(count_regions(), 0);
}

/* Blocks share regions, and the room of those that are free is used again. */
TEST(blocks_fill_the_gaps)
{
    void *blocks[SLOT_BYTES / LARGE_BYTES];
    const size_t count = sizeof blocks / sizeof blocks[0];
    for (size_t i = 0; i < count; i++) {
        blocks[i] = blocks_malloc(LARGE_BYTES);
    }
    CHECK_EQ(count_regions(), 1);
    void *more = blocks_malloc(LARGE_BYTES);
    CHECK_EQ(count_regions(), 2);
    blocks_free(more);
    CHECK_EQ(count_regions(), 1);
    blocks_free(blocks[7]);
    more = blocks_malloc(LARGE_BYTES + 1);
    CHECK_EQ(count_regions(), 2);
    blocks_free(more);
    blocks[7] = blocks_malloc(LARGE_BYTES);
    CHECK_EQ(count_regions(), 1);
    for (size_t i = 0; i < count; i++) {
        blocks_free(blocks[i]);
    }
    CHECK_EQ(count_regions(), 0);
}

TEST(a_block_is_not_mistaken_for_its_neighbours)
{
    uint8_t *block = blocks_malloc(SHARED_BYTES_MAX + 1);
    CHECK_EQ(large_size(block + blocks_usable_size(block)), 0);
    /* On arm64 this address exists too. */
    CHECK_EQ(large_size((void *)((uintptr_t)block ^ (uintptr_t)1 << 47)), 0);
    blocks_free(block);
    block = blocks_malloc(LARGE_BYTES);
    const atomic_bool *is_slot_shared = is_shared_at(block);
    blocks_free(block);
    CHECK(!*is_slot_shared);
}

/* ---- threads --------------------------------------------------------------------------------- */

struct block {
    size_t size;
    uint8_t byte;
};

/* Threads exchange blocks here. The thread that takes one out frees it. */
static _Atomic(struct block *) places[PLACES];

/* Most are near the bound, some much larger. */
static size_t random_size(struct prng *p)
{
    size_t size = sizeof(struct block) + (size_t)prng_below(p, 2 * LARGE_BYTES);
    return prng_chance(p, 50) ? size * 20 : size;
}

static void check_and_free(struct block *b)
{
    if (b != NULL) {
        CHECK(is_marked((uint8_t *)(b + 1), b->size, b->byte));
        blocks_free(b);
    }
}

static void *run_thread(void *seed)
{
    struct prng prng;
    prng_init(&prng, *(uint64_t *)seed);
    for (unsigned i = 0; i < 5000; i++) {
        size_t size = random_size(&prng);
        struct block *b = blocks_malloc(size);
        if (prng_chance(&prng, 300)) {
            size = random_size(&prng);
            b = blocks_realloc(b, size);
        }
        *b = (struct block){.size = size - sizeof *b, .byte = (uint8_t)prng_next(&prng)};
        mark((uint8_t *)(b + 1), b->size, b->byte);
        check_and_free(atomic_exchange(&places[prng_below(&prng, PLACES)], b));
    }
    return NULL;
}

TEST(blocks_of_many_threads)
{
    pthread_t threads[THREADS];
    uint64_t seeds[THREADS];
    for (unsigned i = 0; i < THREADS; i++) {
        seeds[i] = i + 1;
        CHECK_EQ(pthread_create(&threads[i], NULL, run_thread, &seeds[i]), 0);
    }
    for (unsigned i = 0; i < THREADS; i++) {
        CHECK_EQ(pthread_join(threads[i], NULL), 0);
    }
    for (unsigned i = 0; i < PLACES; i++) {
        check_and_free(atomic_exchange(&places[i], NULL));
    }
    CHECK_EQ(count_regions(), 0);
}

static bool is_resident(uint8_t *page)
{
    unsigned char state = 0;
    CHECK(mincore(page, 1, &state) == 0);
    return (state & 1u) != 0;
}

TEST(a_trim_returns_only_pages_that_have_stayed_free)
{
    const size_t size = HUGE_PAGE_BYTES + UNIT_BYTES;
    uint8_t *lasting = blocks_malloc(size);
    uint8_t *third_page = lasting + 2 * HUGE_PAGE_BYTES;
    mark(lasting, size, 1);
    for (unsigned round = 0; round < 2; round++) {
        uint8_t *passing = blocks_malloc(size);
        memset(passing, 2, size);
        large_blocks_trim();
        large_blocks_trim();
        CHECK(is_marked(passing, size, 2));
        blocks_free(passing);
        large_blocks_trim();
        CHECK(is_resident(third_page));
    }
    large_blocks_trim();
    CHECK(!is_resident(third_page));
    CHECK(is_marked(lasting, size, 1));
    blocks_free(lasting);
}
