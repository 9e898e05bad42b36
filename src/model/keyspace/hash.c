#include "model/keyspace/hash.h"

#include "model/keyspace/element.h"
#include "model/keyspace/verify.h"

/* In a sorted set this byte precedes each place, so that those keys follow the ones of scores. */
#define ZSET_PREFIX 1u
#define PLACE_BYTES 4u
#define KEY_BYTES (1u + PLACE_BYTES)
#define EXPIRY_BYTES 8u
#define EXPIRING_KEY_BYTES (PLACE_BYTES + EXPIRY_BYTES)
/* A timer's key starts with so many bytes 0xff. No expiry starts with one, so all fields precede.
 */
#define TIMER_PREFIX_BYTES (PLACE_BYTES + 1u)
#define TIMER_KEY_BYTES (TIMER_PREFIX_BYTES + EXPIRY_BYTES + PLACE_BYTES)

/* Fields with the same timer have the same key and expire together, so a timer needs no name. */
struct timer {
    uint64_t ms; /* 0 if the field has no expiry, and so no timer in the tree */
    uint32_t place;
};

/* ---- keys ------------------------------------------------------------------------------------ */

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

static struct bytes field_key(const struct tree *t,
                              struct timer timer,
                              uint8_t out_key[EXPIRING_KEY_BYTES])
{
    struct bytes key = key_of(t, timer.place, out_key);
    if (timer.ms != 0) {
        put_u64_be(out_key + PLACE_BYTES, timer.ms);
        key.size = EXPIRING_KEY_BYTES;
    }
    return key;
}

static struct bytes timer_key(struct timer timer, uint8_t out_key[TIMER_KEY_BYTES])
{
    memset(out_key, UINT8_MAX, TIMER_PREFIX_BYTES);
    put_u64_be(out_key + TIMER_PREFIX_BYTES, timer.ms);
    put_u32_be(out_key + TIMER_PREFIX_BYTES + EXPIRY_BYTES, timer.place);
    return bytes_of(out_key, TIMER_KEY_BYTES);
}

static bool is_expiring(const struct tree *t, const struct item *item)
{
    return t->expiries.count > 0 && item->key.size == EXPIRING_KEY_BYTES;
}

uint64_t hash_expiry(const struct tree *t, const struct item *item)
{
    return is_expiring(t, item) ? get_u64_be(item->key.data + PLACE_BYTES) : 0;
}

uint32_t hash_place(const struct tree *t, const struct item *item)
{
    if (is_expiring(t, item)) {
        return get_u32_be(item->key.data);
    }
    bool has_place = item->key.size == PLACE_BYTES || item->key.size == KEY_BYTES;
    return has_place ? get_u32_be(item->key.data + item->key.size - PLACE_BYTES) : 0;
}

/* ---- timers ---------------------------------------------------------------------------------- */

static struct timer timer_of_key(struct bytes key)
{
    const uint8_t *rest = key.data + TIMER_PREFIX_BYTES;
    return (struct timer){.ms = get_u64_be(rest), .place = get_u32_be(rest + EXPIRY_BYTES)};
}

/* Returns the next timer of the range, which must have one. */
static struct timer next_timer(struct tree *t)
{
    struct item item;
    if (!tree_next(t, &item) || item.key.size != TIMER_KEY_BYTES) {
        pages_damaged(&t->pages);
        return (struct timer){0};
    }
    return timer_of_key(item.key);
}

static uint64_t expiry_at(struct tree *t, uint64_t rank)
{
    tree_range(t, rank, 1, TREE_FORWARD);
    return next_timer(t).ms;
}

/* Removes an item that must exist, and returns its size. */
static size_t remove_key(struct tree *t, struct bytes key)
{
    struct item item;
    uint64_t rank = tree_rank_of(t, key);
    tree_range(t, rank, t->count - rank, TREE_FORWARD);
    if (!tree_next(t, &item) || !bytes_equal(item.key, key)) {
        pages_damaged(&t->pages);
        return 0;
    }
    size_t size = block_item_bytes(&item);
    tree_remove(t, rank, 1);
    return size;
}

static void add_timer(struct tree *t, struct timer timer)
{
    uint8_t key[TIMER_KEY_BYTES];
    tree_insert_sorted(t, &(struct item){.key = timer_key(timer, key)});
    t->expiries.count++;
    t->fields.timed++;
}

/* Counts hidden fields whose items are gone. */
static void count_purged(struct tree *t, uint64_t count)
{
    if (count > t->fields.hidden) {
        pages_damaged(&t->pages);
        return;
    }
    t->fields.hidden -= count;
    t->fields.purged += count;
}

/* Removes the field that was just found, and its timer. */
static void remove_found(struct tree *t, const struct item *item)
{
    uint8_t key[TIMER_KEY_BYTES];
    struct timer timer = {.ms = hash_expiry(t, item), .place = hash_place(t, item)};
    count_purged(t, hash_hides(t, item) ? 1 : 0);
    tree_remove_found(t);
    if (timer.ms != 0) {
        (void)remove_key(t, timer_key(timer, key));
        t->expiries.count--;
    }
}

uint64_t hash_purge(struct tree *t, uint64_t most)
{
    struct timer timers[HASH_PURGED_MAX];
    uint8_t key[EXPIRING_KEY_BYTES];
    most = MIN(most, HASH_PURGED_MAX);
    uint64_t count = MIN(most, t->fields.hidden);
    tree_range(t, hash_stored(t), count, TREE_FORWARD);
    for (uint64_t i = 0; i < count; i++) {
        timers[i] = next_timer(t);
    }
    uint64_t purged = 0;
    uint64_t used = 0;
    for (; purged < count && used < most && tree_is_good(t); purged++) {
        for (uint64_t i = purged; t->pages.has_waited && i < count && i < purged + PAGES_AHEAD_MAX;
             i++) {
            tree_expect(t, field_key(t, timers[i], key));
        }
        t->pages.has_waited = false;
        used += 1 + remove_key(t, field_key(t, timers[purged], key)) / LIMIT_PAGE_BYTES;
    }
    tree_remove(t, hash_stored(t), purged);
    t->expiries.count -= purged;
    count_purged(t, purged);
    return used;
}

/* ---- the object ------------------------------------------------------------------------------ */

void hash_begin(struct tree *t)
{
    uint8_t key[TIMER_KEY_BYTES];
    if (t->expiries.count == 0) {
        return;
    }
    if (t->expiries.horizon_ms != 0) {
        struct timer next = {.ms = t->expiries.horizon_ms + 1};
        t->fields.hidden = tree_rank_of(t, timer_key(next, key)) - hash_stored(t);
    }
    if (!hash_is_sorted(t) || t->expiries.count > hash_stored(t) ||
        t->fields.hidden > t->expiries.count) {
        pages_damaged(&t->pages);
    }
}

void hash_hide(struct tree *t, uint64_t now_ms)
{
    t->expiries.horizon_ms = now_ms;
    hash_begin(t);
}

void hash_drop_horizon(struct tree *t)
{
    while (t->fields.hidden > 0 && tree_is_good(t)) {
        (void)hash_purge(t, HASH_PURGED_MAX);
    }
    t->expiries.horizon_ms = 0;
}

uint64_t hash_count(const struct tree *t)
{
    return hash_stored(t) - t->fields.hidden;
}

void hash_settle(struct tree *t)
{
    struct field_expiries *e = &t->expiries;
    if (!t->is_changed || !tree_is_good(t)) {
        return;
    }
    if (t->fields.hidden > 0 && hash_count(t) == 0) {
        tree_remove(t, 0, t->count);
        count_purged(t, t->fields.hidden);
        e->count = 0;
    } else if (t->fields.hidden > 0) {
        (void)hash_purge(t, 2 * t->fields.timed); /* EXPIREDUE passes over a busy key (EXP-9). */
    }
    if (e->count == 0) {
        *e = (struct field_expiries){0};
        return;
    }
    e->first_ms = expiry_at(t, hash_stored(t));
    e->last_ms = e->count == hash_stored(t) ? expiry_at(t, t->count - 1) : 0;
    if (t->fields.hidden == 0) {
        e->horizon_ms = 0;
    }
}

void hash_save(struct tree *t)
{
    if (t->fields.purged > 0) {
        const struct execution *e = t->pages.view->execution;
        if (e != NULL && e->expired_fields != NULL) {
            *e->expired_fields += t->fields.purged;
        }
        view_tell(t->pages.view, (struct touch){.kind = TOUCH_PURGED, .key = t->pages.key});
    }
    tree_save(t);
}

/* ---- fields ---------------------------------------------------------------------------------- */

void hash_range_from(struct tree *t, uint32_t place)
{
    uint8_t key[KEY_BYTES];
    uint64_t rank = hash_is_sorted(t) ? tree_rank_of(t, key_of(t, place, key)) : 0;
    tree_range(t, rank, rank < hash_stored(t) ? hash_stored(t) - rank : 0, TREE_FORWARD);
}

/* Finds even a hidden field. To the tree, a timer looks like an empty field at the last place. */
static bool find(struct tree *t, uint32_t place, struct bytes field, struct item *out_item)
{
    uint8_t key[KEY_BYTES];
    if (!hash_is_sorted(t)) {
        return tree_find_name(t, 0, field, out_item);
    }
    return tree_find(t, key_of(t, place, key), field, out_item) &&
           out_item->key.size != TIMER_KEY_BYTES;
}

bool hash_find(struct tree *t, struct bytes field, struct item *out_item)
{
    return find(t, place_of(t, field), field, out_item) && !hash_hides(t, out_item);
}

bool hash_get(struct tree *t, struct bytes field, struct bytes *out_value)
{
    struct item item;
    if (!hash_find(t, field, &item)) {
        return false;
    }
    *out_value = item.value;
    return true;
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
    tree_replace_found(t, &item);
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

bool hash_put(struct tree *t,
              struct bytes field,
              struct bytes value,
              uint64_t expires_ms,
              uint64_t seed)
{
    bool is_timed = expires_ms != 0 && expires_ms != HASH_SAME_EXPIRY;
    ensure(!is_timed || (expires_ms > t->expiries.horizon_ms && expires_ms <= HASH_EXPIRY_MS_MAX));
    if (!hash_is_sorted(t) && (is_timed || outgrows_small(t, field, value))) {
        hash_sort(t, seed);
    }
    uint8_t key[EXPIRING_KEY_BYTES];
    struct timer timer = {.ms = expires_ms, .place = place_of(t, field)};
    struct item old;
    bool is_stored = find(t, timer.place, field, &old);
    bool is_new = !is_stored || hash_hides(t, &old);
    if (expires_ms == HASH_SAME_EXPIRY) {
        timer.ms = is_new ? 0 : hash_expiry(t, &old);
    }
    struct item item = {.key = field_key(t, timer, key), .field = field, .value = value};
    if (is_stored && hash_expiry(t, &old) == timer.ms) {
        tree_replace_found(t, &item);
        return false;
    }
    if (is_stored) {
        remove_found(t, &old);
    }
    if (hash_is_sorted(t)) {
        tree_insert_sorted(t, &item);
    } else {
        tree_insert(t, t->count, &item);
    }
    if (timer.ms != 0) {
        add_timer(t, timer);
    }
    return is_new;
}

bool hash_set(struct tree *t, struct bytes field, struct bytes value, uint64_t seed)
{
    return hash_put(t, field, value, 0, seed);
}

void hash_set_expiry(struct tree *t, struct bytes field, uint64_t expires_ms, uint64_t seed)
{
    struct bytes value;
    if (hash_get(t, field, &value)) {
        struct blob *held = tree_hold(t);
        (void)hash_put(t, field, value, expires_ms, seed);
        blob_unref(held);
    }
}

bool hash_delete(struct tree *t, struct bytes field)
{
    struct item old;
    if (!hash_find(t, field, &old)) {
        return false;
    }
    remove_found(t, &old);
    return true;
}

/* ---- loading --------------------------------------------------------------------------------- */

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

static uint64_t expiry_of_element(const struct element *e)
{
    return (uint64_t)e->score;
}

static struct timer timer_of_element(const struct element *e)
{
    return (struct timer){.ms = expiry_of_element(e), .place = e->place};
}

/* Sorting is stable, so each order settles the ties of the next. */
void hash_load_expiring(struct worktable *w)
{
    struct tree *t = w->tree;
    struct tree_loader loader;
    uint8_t key[TIMER_KEY_BYTES];
    worktable_sort(w, expiry_of_element, NULL);
    worktable_sort_by_place(w);
    tree_loader_begin(&loader, t);
    for (uint32_t i = 0; i < w->count && tree_is_good(t); i++) {
        const struct element *e = worktable_at(w, i);
        struct item item = {field_key(t, timer_of_element(e), key),
                            element_name(e),
                            element_value(e)};
        tree_loader_add(&loader, &item);
    }
    worktable_sort(w, expiry_of_element, NULL);
    for (uint32_t i = 0; i < w->count && pages_spend(&t->pages, WORK_ITEM); i++) {
        struct timer timer = timer_of_element(worktable_at(w, i));
        if (timer.ms != 0) {
            tree_loader_add(&loader, &(struct item){.key = timer_key(timer, key)});
            t->expiries.count++;
        }
    }
    tree_loader_end(&loader);
}

/* ---- verifying ------------------------------------------------------------------------------- */

bool hash_verify(struct verifier *v, const struct item *item)
{
    struct tree *t = &v->tree;
    uint8_t key[TIMER_KEY_BYTES];
    if (item->key.size == TIMER_KEY_BYTES) {
        struct timer timer = timer_of_key(item->key);
        v->balance -= promise_hash(PROMISE_TWIN, timer.ms, timer.place);
        v->balance -= promise_hash(PROMISE_TIMER, 0, 0);
        return hash_is_sorted(t) && timer.ms <= HASH_EXPIRY_MS_MAX &&
               bytes_equal(item->key, timer_key(timer, key));
    }
    struct timer timer = {.ms = hash_expiry(t, item), .place = place_of(t, item->field)};
    if (timer.ms != 0) {
        v->balance += promise_hash(PROMISE_TWIN, timer.ms, timer.place);
    }
    return bytes_equal(item->key, field_key(t, timer, key));
}
