#include "keyspace/hash.h"

#include "base/prng.h"
#include "keyspace/element.h"

#define KEY_BYTES 4u

static uint32_t place_of(struct tree *t, struct bytes field)
{
    return hash_is_sorted(t) ? element_hash(t, field) : 0;
}

static struct bytes key_of(const struct tree *t, uint32_t place, uint8_t out_key[KEY_BYTES])
{
    put_u32_be(out_key, place);
    return bytes_of(out_key, hash_is_sorted(t) ? KEY_BYTES : 0);
}

uint32_t hash_place(const struct item *item)
{
    return item->key.size == KEY_BYTES ? get_u32_be(item->key.data) : 0;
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

void hash_expect(struct tree *t, const struct bytes *args, size_t count, size_t step)
{
    uint8_t key[KEY_BYTES];
    if (!t->pages.has_waited || !hash_is_sorted(t)) {
        return;
    }
    t->pages.has_waited = false;
    for (size_t i = 0; i < count && i < PAGES_AHEAD_MAX * step; i += step) {
        if (args[i].size <= LIMIT_PAGE_BYTES && tree_status(t) == STATUS_OK) {
            tree_expect(t, key_of(t, place_of(t, args[i]), key));
        }
    }
}

/* Rebuilds a small hash. The seed keeps clients from choosing fields that share a place. */
static void sort(struct tree *t, uint64_t seed)
{
    struct tree sorted;
    struct item item;
    uint8_t key[KEY_BYTES];
    tree_open_successor(t, &sorted);
    sorted.seed = (uint32_t)(prng_mix(seed) % UINT32_MAX) + 1;
    hash_range_from(t, 0);
    while (tree_status(&sorted) == STATUS_OK && tree_next(t, &item)) {
        item.key = key_of(&sorted, place_of(&sorted, item.field), key);
        tree_insert_sorted(&sorted, &item);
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
        sort(t, seed);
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
