/*
 * An omap is an ordered map from bytes to blobs: a red-black tree (libbsd's sys/tree.h), plus a
 * hash table over the same nodes for point lookups. Keys compare like memcmp, and a prefix sorts
 * first. NULL is a valid value; the write buffer uses it for deletions. Several threads may read as
 * long as none writes.
 *
 * Descending a large tree costs more than the rest of a write, and few rows are ever visited in
 * order. So omap_put_later may leave a row *waiting*: in the hash table, but not in the tree yet.
 * Call omap_order before any operation that depends on key order.
 *
 * With has_lanes, rows wait in *lanes*, one for each value of their first eight key bytes. Ordering
 * or removing a range then costs nothing for the rows of other lanes.
 */
#ifndef BASE_OMAP_H
#define BASE_OMAP_H

#include "base/blob.h"
#include "base/hash_index.h"

/* A row that would need a further lane does not wait. */
#define OMAP_LANES_MAX 4096u

struct omap_node;
struct omap_lane;

struct omap {
    struct omap_node *root;
    uint64_t count;
    uint64_t deletions; /* those of the rows whose value is NULL */
    uint64_t bytes;     /* keys and values, without the overhead of nodes */
    uint64_t seed;      /* hash seed; set it while the map is empty */
    bool has_lanes;     /* set it while the map is empty */
    /* private */
    struct hash_index index; /* empty while there are few rows */
    struct omap_lane *lanes; /* sorted; none is empty */
    uint32_t lane_count;
    uint32_t lane_capacity;
    uint64_t waiting_count;
};

struct omap_item {
    struct bytes key;   /* borrowed until the key is removed */
    struct blob *value; /* borrowed until it is replaced */
};

/* Returns the bytes used by keys, values, nodes and the hash table. */
uint64_t omap_memory(const struct omap *m);

/* Computes the hash for omap_get_hashed. seed must be the map's seed. */
uint64_t omap_hash(struct bytes key, uint64_t seed);

/* A map of zeros is empty too, and needs no such call. */
void omap_init(struct omap *m);
/* Frees all memory. The map is then empty and may be used again. */
void omap_deinit(struct omap *m);
/* Inserts or replaces a row. Copies the key and takes over the reference to value. */
void omap_put(struct omap *m, struct bytes key, struct blob *value);
/* Works like omap_put, but may leave a new row waiting. */
void omap_put_later(struct omap *m, struct bytes key, struct blob *value);
/*
 * Makes all rows whose key begins with `prefix` visible to omap_seek and omap_next, until the next
 * omap_put_later. An empty prefix covers all rows.
 */
void omap_order(struct omap *m, struct bytes prefix);
/* Does that for at most *inout_left rows, and subtracts them. Returns true if no others wait. */
bool omap_order_some(struct omap *m, struct bytes prefix, size_t *inout_left);
/*
 * Returns a sorted array of all m->count items, including waiting rows; the caller frees it with
 * mem_free. This is safe while another thread runs omap_order.
 */
struct omap_item *omap_items(const struct omap *m);
/* Nothing happens if the key is not there. */
void omap_remove(struct omap *m, struct bytes key);
bool omap_get(const struct omap *m, struct bytes key, struct omap_item *out_item);
bool omap_get_hashed(const struct omap *m,
                     struct bytes key,
                     uint64_t hash,
                     struct omap_item *out_item);
/* Loads the CPU cache for lookups of these hashes, so that their waits for memory overlap. */
void omap_prefetch(const struct omap *m, const uint64_t *hashes, unsigned count);
/* Finds the first item with a key >= from. */
bool omap_seek(const struct omap *m, struct bytes from, struct omap_item *out_item);
/* Works like omap_seek, and sets *at so that omap_next continues after the item. */
bool omap_seek_at(const struct omap *m,
                  struct bytes from,
                  const struct omap_node **at,
                  struct omap_item *out_item);
bool omap_last(const struct omap *m, struct omap_item *out_item);
/* Walks in order: *at is NULL before the first item; nothing may be removed meanwhile. */
bool omap_next(const struct omap *m, const struct omap_node **at, struct omap_item *out_item);
/* Declares `item` and walks with omap_next. The outer loop runs once, so `break` works. */
#define omap_each(item, m)                                                                         \
    for (const struct omap_node *item##_at = NULL, **item##_walk = &item##_at;                     \
         item##_walk != NULL;                                                                      \
         item##_walk = NULL)                                                                       \
        for (struct omap_item item; omap_next(m, item##_walk, &item);)
/* Removes an arbitrary item, appends its key to out_key and hands its reference to the caller. */
bool omap_take(struct omap *m, struct buf *out_key, struct blob **out_value);
/* Removes all items with from <= key < to. */
void omap_remove_range(struct omap *m, struct bytes from, struct bytes to);
/* Moves all items of `from` into m; NULL values remove the key from m. */
void omap_merge(struct omap *m, struct omap *from);

static inline bool omap_has(const struct omap *m, struct bytes key)
{
    struct omap_item item;
    return omap_get(m, key, &item);
}

/* These let an omap hold pointers to things that it does not own. */
static inline void omap_put_pointer(struct omap *m, struct bytes key, const void *pointer)
{
    omap_put(m, key, blob_copy(bytes_of(&pointer, sizeof pointer)));
}

static inline void *omap_pointer_of(const struct omap_item *item)
{
    void *pointer = NULL;
    memcpy(&pointer, item->value->data, sizeof pointer);
    return pointer;
}

static inline void *omap_get_pointer(const struct omap *m, struct bytes key)
{
    struct omap_item item;
    return omap_get(m, key, &item) ? omap_pointer_of(&item) : NULL;
}

/* Returns the pointer under the lowest key that is not below `from`, or NULL. */
static inline void *omap_seek_pointer(const struct omap *m, struct bytes from)
{
    struct omap_item item;
    return omap_seek(m, from, &item) ? omap_pointer_of(&item) : NULL;
}

#endif
