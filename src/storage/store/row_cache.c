#include "storage/store/row_cache.h"

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/omap.h"
#include "storage/store/engine.h"

/* A row is new until count/NEW_PART others have arrived. */
#define NEW_PART 8u
/* An eviction spares at most this many rows, or it could take a walk through the whole cache. */
#define SPARED_MAX 64u
#define PARTS_FROM_BYTES (256u * MIB)
#define PART_SHIFT 26
#define BUCKETS_AHEAD 8u
#define ARRIVAL_MASK 0x7fffffffu
#define PADDED_FROM_BYTES (16u * KIB)
#define PAD_BYTES (4u * KIB)
#define DISMISSED_BYTES_KEPT (64u * KIB)

struct row_cache_entry {
    struct hash_link hashed;
    struct blob *value;
    uint32_t arrival : 31;
    uint32_t is_used : 1; /* since it was new, or since the hand has passed it */
    uint8_t key[];
};

/*
 * The allocator has four sizes for each doubling, which are at least 16 bytes apart. It adds a page
 * to the larger ones, so that they can start at a random place.
 */
static uint64_t block_bytes(uint64_t size)
{
    uint64_t step = UINT64_C(1) << (61 - __builtin_clzll(size | 64));
    uint64_t block = (size + step - 1) & ~(step - 1);
    return block < PADDED_FROM_BYTES ? block : block + PAD_BYTES;
}

static size_t entry_size(size_t key_size)
{
    return MAX(offsetof(struct row_cache_entry, key) + key_size, sizeof(struct row_cache_entry));
}

static uint64_t entry_bytes(const struct row_cache_entry *e)
{
    uint64_t value = e->value != NULL ? block_bytes(sizeof(struct blob) + e->value->size) : 0;
    return block_bytes(entry_size(e->hashed.key_size)) + value + ROW_CACHE_BUCKET_BYTES;
}

static struct row_cache_entry *entry_of(struct hash_link *link)
{
    return container_of(link, struct row_cache_entry, hashed);
}

static uint32_t part_of(const struct row_cache *c, uint64_t hash)
{
    return (uint32_t)hash >> PART_SHIFT & c->part_mask;
}

static struct row_cache_entry *find(const struct row_cache *c, struct bytes key, uint64_t hash)
{
    const struct row_cache_part *part = &c->parts[part_of(c, hash)];
    if (part->count == 0) {
        return NULL;
    }
    for (struct hash_link *l = *hash_index_bucket(&part->index, hash); l != NULL; l = l->next) {
        if (l->hash == (uint32_t)hash &&
            bytes_equal(bytes_of(entry_of(l)->key, l->key_size), key)) {
            return entry_of(l);
        }
    }
    return NULL;
}

void row_cache_init(struct row_cache *c, uint64_t bytes_max)
{
    *c = (struct row_cache){
        .bytes_max = bytes_max,
        .part_mask = bytes_max >= PARTS_FROM_BYTES ? ROW_CACHE_PARTS - 1 : 0,
        .dismissed = buf_empty(BUF_UNBOUNDED),
    };
}

static void entry_destroy(struct row_cache *c, struct row_cache_entry *e)
{
    struct row_cache_part *part = &c->parts[part_of(c, e->hashed.hash)];
    hash_index_remove(&part->index, &e->hashed);
    ensure(part->count > 0);
    part->count--;
    c->count--;
    c->bytes -= entry_bytes(e);
    blob_unref(e->value);
    mem_free(e);
}

void row_cache_deinit(struct row_cache *c)
{
    c->bytes_max = 0;
    row_cache_trim(c);
    ensure(c->count == 0);
    for (unsigned i = 0; i < ROW_CACHE_PARTS; i++) {
        hash_index_deinit(&c->parts[i].index);
    }
    buf_deinit(&c->dismissed);
}

static bool is_new(const struct row_cache *c, const struct row_cache_entry *e)
{
    return ((c->arrivals - e->arrival) & ARRIVAL_MASK) < c->count / NEW_PART;
}

/* The use of a new row does not count, as each fetched row has one. */
static void use(const struct row_cache *c, struct row_cache_entry *e)
{
    if (!e->is_used && !is_new(c, e)) {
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
    for (unsigned i = 0; i < count; i++) {
        hash_index_prefetch(&c->parts[part_of(c, hashes[i])].index, &hashes[i], 1);
    }
}

static void entry_create(struct row_cache *c, struct bytes key, uint64_t hash, struct blob *value)
{
    ensure(key.size <= UINT32_MAX);
    struct row_cache_part *part = &c->parts[part_of(c, hash)];
    struct row_cache_entry *e = mem_alloc(entry_size(key.size));
    e->hashed = (struct hash_link){.hash = (uint32_t)hash, .key_size = (uint32_t)key.size};
    e->value = value;
    e->arrival = ++c->arrivals & ARRIVAL_MASK;
    e->is_used = false;
    bytes_copy(e->key, key);
    hash_index_add(&part->index, &e->hashed, ++part->count);
    c->count++;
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
    store_keys_append(&c->dismissed, key);
    *out_value = e->value;
    return true;
}

/* Returns the rows of the bucket at the hand, and moves that on. The cache must have rows. */
static struct hash_link *advance_hand(struct row_cache *c)
{
    while (c->hand_bucket >= c->parts[c->hand_part].index.bucket_count) {
        c->hand_part = (c->hand_part + 1) & c->part_mask;
        c->hand_bucket = 0;
    }
    const struct hash_index *index = &c->parts[c->hand_part].index;
    struct hash_link **bucket = &index->buckets[c->hand_bucket++];
    if (c->hand_bucket + (size_t)2 * BUCKETS_AHEAD < index->bucket_count) {
        __builtin_prefetch(bucket[(size_t)2 * BUCKETS_AHEAD]);
        if (bucket[BUCKETS_AHEAD] != NULL) {
            __builtin_prefetch(bucket[BUCKETS_AHEAD]->next);
            __builtin_prefetch(entry_of(bucket[BUCKETS_AHEAD])->value);
        }
    }
    return *bucket;
}

void row_cache_trim(struct row_cache *c)
{
    if (c->dismissed.size > 0) {
        struct bytes key;
        for (size_t at = 0; store_keys_next(buf_bytes(&c->dismissed), &at, &key);) {
            row_cache_remove(c, key);
        }
        buf_clear(&c->dismissed, DISMISSED_BYTES_KEPT);
    }
    struct hash_link *next = NULL;
    for (unsigned spared = 0; c->bytes > c->bytes_max;) {
        if (next == NULL) {
            next = advance_hand(c);
            continue;
        }
        struct row_cache_entry *e = entry_of(next);
        next = next->next;
        if ((e->is_used || is_new(c, e)) && spared++ < SPARED_MAX) {
            e->is_used = false;
        } else {
            entry_destroy(c, e);
            spared = 0;
        }
    }
}
