#include "base/hash_index.h"

#include "base/assert.h"
#include "base/mem.h"

/* An index starts with this many buckets, and grows by as many. This must be a power of two. */
#define BUCKETS_AT_ONCE 32u

void hash_index_deinit(struct hash_index *x)
{
    mem_free(x->buckets);
    *x = (struct hash_index){0};
}

static void chain(struct hash_index *x, struct hash_link *link)
{
    struct hash_link **bucket = hash_index_bucket(x, link->hash);
    link->next = *bucket;
    *bucket = link;
}

static void grow(struct hash_index *x)
{
    if (x->bucket_count == x->capacity) {
        x->capacity *= 2;
        x->buckets = mem_realloc(x->buckets, x->capacity * sizeof(void *));
    }
    struct hash_link **old = x->buckets + x->bucket_count - x->capacity / 2;
    for (size_t i = 0; i < BUCKETS_AT_ONCE; i++) {
        __builtin_prefetch(old[i]);
    }
    for (size_t i = 0; i < BUCKETS_AT_ONCE; i++) {
        x->buckets[x->bucket_count++] = NULL;
        struct hash_link *link = old[i];
        old[i] = NULL;
        for (struct hash_link *next = NULL; link != NULL; link = next) {
            next = link->next;
            chain(x, link);
        }
    }
}

void hash_index_add(struct hash_index *x, struct hash_link *link, uint64_t count)
{
    if (x->bucket_count == 0) {
        x->bucket_count = x->capacity = BUCKETS_AT_ONCE;
        x->buckets = mem_alloc_zero(x->capacity * sizeof(void *));
    } else if (count + count / 2 > x->bucket_count) {
        grow(x);
    }
    chain(x, link);
}

void hash_index_remove(struct hash_index *x, const struct hash_link *link)
{
    ensure(x->bucket_count > 0);
    struct hash_link **at = hash_index_bucket(x, link->hash);
    while (*at != link) {
        ensure(*at != NULL);
        at = &(*at)->next;
    }
    *at = link->next;
}

/* No branch depends on a bucket, so their loads overlap too. A prefetch never faults. */
void hash_index_prefetch(const struct hash_index *x, const uint64_t *hashes, unsigned count)
{
    for (unsigned i = 0; i < count && x->bucket_count > 0; i++) {
        uintptr_t link = (uintptr_t)*hash_index_bucket(x, hashes[i]);
        __builtin_prefetch((const void *)link);
        __builtin_prefetch((const void *)(link + CPU_LINE_BYTES - 1));
    }
}
