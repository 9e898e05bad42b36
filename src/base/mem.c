#include "base/mem.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

/* Only malloc has a fast path in jemalloc. calloc pays where it can leave whole pages untouched. */
#define CLEARED_BYTES_MAX 4096u

static void *check(void *memory, size_t size)
{
    if (memory == NULL && size > 0) {
        assert_fail("out of memory", __FILE__, __LINE__, __func__);
    }
    return memory;
}

void *mem_alloc(size_t size)
{
    size_t at_least = size > 0 ? size : 1;
    return check(malloc(at_least), at_least);
}

void *mem_alloc_zero(size_t size)
{
    if (size > CLEARED_BYTES_MAX) {
        return check(calloc(1, size), size);
    }
    void *memory = mem_alloc(size);
    __asm__("" : : "r"(memory) : "memory"); /* The compiler would merge both calls into calloc. */
    return memset(memory, 0, size);
}

void *mem_realloc(void *memory, size_t size)
{
    if (memory == NULL) {
        return mem_alloc(size);
    }
    size_t at_least = size > 0 ? size : 1;
    return check(realloc(memory, at_least), at_least);
}

void mem_free(void *memory)
{
    free(memory);
}
