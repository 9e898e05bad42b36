#include "keyspace/hash.h"

#include "keyspace/element.h"

/* In a sorted set this byte precedes each place, so that those keys follow the ones of scores. */
#define ZSET_PREFIX 1u
#define PLACE_BYTES 4u
#define KEY_BYTES (1u + PLACE_BYTES)

static uint32_t place_of(struct tree *t, struct bytes field)
{
    return hash_is_sorted(t) ? element_hash(t, t->seed, field) : 0;
}

static struct bytes key_of(const struct tree *t, uint32_t place, uint8_t out_key[KEY_BYTES])
{
    size_t size = t->type == OBJECT_TYPE_ZSET ? KEY_BYTES : PLACE_BYTES;
    out_key[0] = ZSET_PREFIX;
    put_u32_be(out_key + size - PLACE_BYTES, place);
    return bytes_of(out_key, hash_is_sorted(t) ? size : 0);
}

uint32_t hash_place(const struct item *item)
{
    bool has_place = item->key.size == PLACE_BYTES || item->key.size == KEY_BYTES;
    return has_place ? get_u32_be(item->key.data + item->key.size - PLACE_BYTES) : 0;
}

void hash_range_from(struct tree *t, uint32_t place)
{
    uint8_t key[KEY_BYTES];
    uint64_t rank = hash_is_sorted(t) ? tree_rank_of(t, key_of(t, place, key)) : 0;
    tree_range(t, rank, t->count - rank, TREE_FORWARD);
}

/* Leaves the rank of the field in t->rank if it is found. */
static bool find(struct tree *t, uint32_t place, struct bytes field, struct bytes *out_value)
{
    struct item item;
    hash_range_from(t, place);
    while (tree_next(t, &item) && hash_place(&item) == place) {
        if (element_equal(t, item.field, field)) {
            *out_value = item.value;
            return true;
        }
    }
    return false;
}

bool hash_get(struct tree *t, struct bytes field, struct bytes *out_value)
{
    return find(t, place_of(t, field), field, out_value);
}

void hash_expect_one(struct tree *t, struct bytes field)
{
    uint8_t key[KEY_BYTES];
    if (field.size <= LIMIT_PAGE_BYTES && tree_is_good(t)) {
        tree_expect(t, key_of(t, place_of(t, field), key));
    }
}

void hash_expect(struct tree *t, const struct bytes *args, size_t count, size_t step)
{
    if (!t->pages.has_waited || !hash_is_sorted(t)) {
        return;
    }
    t->pages.has_waited = false;
    for (size_t i = 0; i < count && i < PAGES_AHEAD_MAX * step; i += step) {
        hash_expect_one(t, args[i]);
    }
}

void hash_insert(struct tree *t, struct bytes field, struct bytes value)
{
    uint8_t key[KEY_BYTES];
    struct item item = {.key = key_of(t, place_of(t, field), key), .field = field, .value = value};
    tree_insert_sorted(t, &item);
}

void hash_replace(struct tree *t, struct bytes field, struct bytes value)
{
    uint8_t key[KEY_BYTES];
    struct item item = {.key = key_of(t, place_of(t, field), key), .field = field, .value = value};
    tree_replace(t, t->rank, &item);
}

/* The seed keeps clients from choosing fields that share a place. */
void hash_sort(struct tree *t, uint64_t seed)
{
    struct tree sorted;
    struct item item;
    tree_open_successor(t, &sorted);
    sorted.seed = element_seed(seed);
    hash_range_from(t, 0);
    while (tree_is_good(&sorted) && tree_next(t, &item)) {
        hash_insert(&sorted, item.field, item.value);
    }
    tree_adopt(t, &sorted);
}

static bool outgrows_small(struct tree *t, struct bytes field, struct bytes value)
{
    struct bytes old;
    return field.size > HASH_SMALL_ELEMENT_BYTES_MAX || value.size > HASH_SMALL_ELEMENT_BYTES_MAX ||
           (t->count >= HASH_SMALL_FIELDS_MAX && !hash_get(t, field, &old));
}

bool hash_set(struct tree *t, struct bytes field, struct bytes value, uint64_t seed)
{
    if (!hash_is_sorted(t) && outgrows_small(t, field, value)) {
        hash_sort(t, seed);
    }
    uint8_t key[KEY_BYTES];
    uint32_t place = place_of(t, field);
    struct item item = {.key = key_of(t, place, key), .field = field, .value = value};
    struct bytes old;
    if (find(t, place, field, &old)) {
        tree_replace(t, t->rank, &item);
        return false;
    }
    if (hash_is_sorted(t)) {
        tree_insert_sorted(t, &item);
    } else {
        tree_insert(t, t->count, &item);
    }
    return true;
}

bool hash_delete(struct tree *t, struct bytes field)
{
    struct bytes old;
    if (!hash_get(t, field, &old)) {
        return false;
    }
    tree_remove(t, t->rank, 1);
    return true;
}

void hash_load_element(struct tree_loader *l, const struct element *e, struct bytes value)
{
    uint8_t key[KEY_BYTES];
    struct item item = {.key = key_of(l->tree, e->place, key),
                        .field = element_name(e),
                        .value = value};
    tree_loader_add(l, &item);
}

void hash_load(struct worktable *w)
{
    struct tree_loader loader;
    if (w->count > HASH_SMALL_FIELDS_MAX || w->longest > HASH_SMALL_ELEMENT_BYTES_MAX ||
        w->tree->type == OBJECT_TYPE_SET) {
        worktable_sort_by_place(w);
    }
    tree_loader_begin(&loader, w->tree);
    for (uint32_t i = 0; i < w->count && tree_is_good(w->tree); i++) {
        const struct element *e = worktable_at(w, i);
        hash_load_element(&loader, e, element_value(e));
    }
    tree_loader_end(&loader);
}
