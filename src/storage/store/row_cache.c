#include "storage/store/row_cache.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/omap.h"

/* A row is near the front until count/NEAR_PART rows have been put in front of it. */
#define NEAR_PART 8u
/* An eviction spares at most this many rows, or it could take a walk through the whole cache. */
#define SPARED_MAX 64u

struct row_cache_entry {
    struct list link; /* in row_cache.used */
    struct hash_link hashed;
    struct blob *value;
    uint32_t placed;   /* row_cache.places when it came to the front */
    bool is_used;      /* since it was last near the front */
    bool is_dismissed; /* Such rows are the last in row_cache.used. */
    uint8_t key[];
};

/* The allocator has four sizes for each doubling, which are at least 16 bytes apart. */
static uint64_t block_bytes(uint64_t size)
{
    uint64_t step = UINT64_C(1) << (61 - __builtin_clzll(size | 64));
    return (size + step - 1) & ~(step - 1);
}

static uint64_t entry_bytes(const struct row_cache_entry *e)
{
    uint64_t value = e->value != NULL ? block_bytes(sizeof(struct blob) + e->value->size) : 0;
    return block_bytes(sizeof *e + e->hashed.key_size) + value;
}

static struct row_cache_entry *find(const struct row_cache *c, struct bytes key, uint64_t hash)
{
    if (c->count == 0) {
        return NULL;
    }
    for (struct hash_link *l = *hash_index_bucket(&c->index, hash); l != NULL; l = l->next) {
        struct row_cache_entry *e = container_of(l, struct row_cache_entry, hashed);
        if (l->hash == (uint32_t)hash && bytes_equal(bytes_of(e->key, l->key_size), key)) {
            return e;
        }
    }
    return NULL;
}

void row_cache_init(struct row_cache *c, uint64_t bytes_max)
{
    *c = (struct row_cache){.bytes_max = bytes_max};
    list_init(&c->used);
}

static void place_first(struct row_cache *c, struct row_cache_entry *e)
{
    e->placed = ++c->places;
    e->is_used = false;
    list_insert_before(c->used.next, &e->link);
}

static void entry_destroy(struct row_cache *c, struct row_cache_entry *e)
{
    hash_index_remove(&c->index, &e->hashed);
    list_remove(&e->link);
    ensure(c->count > 0);
    c->count--;
    c->bytes -= entry_bytes(e);
    blob_unref(e->value);
    mem_free(e);
}

static struct row_cache_entry *last(const struct row_cache *c)
{
    return container_of(c->used.prev, struct row_cache_entry, link);
}

void row_cache_deinit(struct row_cache *c)
{
    while (!list_is_empty(&c->used)) {
        entry_destroy(c, last(c));
    }
    ensure(c->bytes == 0);
    ensure(c->count == 0);
    hash_index_deinit(&c->index);
}

/*
 * A row is only marked, because a move touches the memory of three other rows. A use near the front
 * does not count, as each fetched row has one.
 */
static void use(const struct row_cache *c, struct row_cache_entry *e)
{
    if (!e->is_used && c->places - e->placed > c->count / NEAR_PART) {
        e->is_used = true;
    }
}

bool row_cache_get_hashed(struct row_cache *c,
                          struct bytes key,
                          uint64_t hash,
                          struct blob **out_value)
{
    struct row_cache_entry *e = find(c, key, hash);
    if (e == NULL) {
        return false;
    }
    use(c, e);
    *out_value = e->value;
    return true;
}

bool row_cache_get(struct row_cache *c, struct bytes key, struct blob **out_value)
{
    return row_cache_get_hashed(c, key, omap_hash(key, c->seed), out_value);
}

void row_cache_prefetch(const struct row_cache *c, const uint64_t *hashes, unsigned count)
{
    hash_index_prefetch(&c->index, hashes, count);
}

static void entry_create(struct row_cache *c, struct bytes key, uint64_t hash, struct blob *value)
{
    ensure(key.size <= UINT32_MAX);
    size_t size = offsetof(struct row_cache_entry, key) + key.size;
    struct row_cache_entry *e = mem_alloc(MAX(size, sizeof *e));
    e->hashed = (struct hash_link){.hash = (uint32_t)hash, .key_size = (uint32_t)key.size};
    e->value = value;
    e->is_dismissed = false;
    bytes_copy(e->key, key);
    hash_index_add(&c->index, &e->hashed, ++c->count);
    place_first(c, e);
    c->bytes += entry_bytes(e);
}

void row_cache_put(struct row_cache *c, struct bytes key, struct blob *value)
{
    uint64_t hash = omap_hash(key, c->seed);
    struct row_cache_entry *e = find(c, key, hash);
    if (e == NULL) {
        entry_create(c, key, hash, value);
        return;
    }
    c->bytes -= entry_bytes(e);
    blob_unref(e->value);
    e->value = value;
    c->bytes += entry_bytes(e);
    use(c, e);
}

void row_cache_add(struct row_cache *c, struct bytes key, struct blob *value)
{
    uint64_t hash = omap_hash(key, c->seed);
    if (find(c, key, hash) == NULL) {
        entry_create(c, key, hash, value);
    } else {
        blob_unref(value);
    }
}

void row_cache_remove(struct row_cache *c, struct bytes key)
{
    struct row_cache_entry *e = find(c, key, omap_hash(key, c->seed));
    if (e != NULL) {
        entry_destroy(c, e);
    }
}

bool row_cache_dismiss(struct row_cache *c,
                       struct bytes key,
                       uint64_t hash,
                       struct blob **out_value)
{
    struct row_cache_entry *e = find(c, key, hash);
    if (e == NULL) {
        return false;
    }
    e->is_dismissed = true;
    list_remove(&e->link);
    list_append(&c->used, &e->link);
    *out_value = e->value;
    return true;
}

void row_cache_trim(struct row_cache *c)
{
    while (c->count > 0 && last(c)->is_dismissed) {
        entry_destroy(c, last(c));
    }
    while (c->bytes > c->bytes_max && c->count > 0) {
        for (unsigned spared = 0; spared < SPARED_MAX && last(c)->is_used; spared++) {
            struct row_cache_entry *e = last(c);
            list_remove(&e->link);
            place_first(c, e);
        }
        entry_destroy(c, last(c));
    }
}
