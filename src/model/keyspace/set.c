#include "model/keyspace/set.h"

#include "model/keyspace/verify.h"

#define KEY_BYTES 8u

/* Returns false unless the member is an integer. Flipping its sign bit makes it sort as bytes do.
 */
static bool order_of(struct bytes member, uint64_t *out_order)
{
    int64_t number = 0;
    bool is_integer = bytes_to_i64(member, &number);
    *out_order = (uint64_t)number ^ UINT64_C(1) << 63;
    return is_integer;
}

/* Makes the item of a member of a small set. Returns false if it can have no such member. */
static bool small_item(struct bytes member, uint8_t out_key[KEY_BYTES], struct item *out_item)
{
    uint64_t order = 0;
    bool is_integer = order_of(member, &order);
    put_u64_be(out_key, order);
    *out_item = (struct item){.key = bytes_of(out_key, KEY_BYTES), .field = member};
    return is_integer;
}

bool set_has(struct tree *t, struct bytes member)
{
    uint8_t key[KEY_BYTES];
    struct item wanted;
    struct item found;
    if (hash_is_sorted(t)) {
        return hash_get(t, member, &found.value);
    }
    return small_item(member, key, &wanted) && tree_find(t, wanted.key, member, &found);
}

bool set_add(struct tree *t, struct bytes member, uint64_t seed)
{
    uint8_t key[KEY_BYTES];
    struct item item;
    if (set_has(t, member)) {
        return false;
    }
    if (!hash_is_sorted(t)) {
        if (t->count < SET_SMALL_MEMBERS_MAX && small_item(member, key, &item)) {
            tree_insert_sorted(t, &item);
            return true;
        }
        hash_sort(t, seed);
    }
    hash_insert(t, member, (struct bytes){0});
    return true;
}

bool set_remove(struct tree *t, struct bytes member)
{
    if (!set_has(t, member)) {
        return false;
    }
    tree_remove_found(t);
    return true;
}

static uint64_t order_of_element(const struct element *e)
{
    uint64_t order = 0;
    (void)order_of(element_name(e), &order);
    return order;
}

bool set_sort_small(struct worktable *w)
{
    uint64_t order = 0;
    bool is_small = w->count <= SET_SMALL_MEMBERS_MAX;
    for (uint32_t i = 0; i < w->count && is_small; i++) {
        is_small = order_of(element_name(worktable_at(w, i)), &order);
    }
    if (is_small) {
        worktable_sort(w, order_of_element, NULL);
    }
    return is_small;
}

void set_load(struct worktable *w)
{
    struct tree_loader loader;
    if (!set_sort_small(w)) {
        hash_load(w);
        return;
    }
    tree_loader_begin(&loader, w->tree);
    for (uint32_t i = 0; i < w->count; i++) {
        uint8_t key[KEY_BYTES];
        struct item item;
        (void)small_item(element_name(worktable_at(w, i)), key, &item);
        tree_loader_add(&loader, &item);
    }
    tree_loader_end(&loader);
}

bool set_verify(struct verifier *v, const struct item *item)
{
    uint8_t key[KEY_BYTES];
    struct item due;
    if (hash_is_sorted(&v->tree)) {
        return hash_verify(v, item);
    }
    return small_item(item->field, key, &due) && bytes_equal(item->key, due.key);
}
