/*
 * This file tells the leader's queues of waiters (src/wait) how many elements a key has, and when
 * that may have grown. Both are hints, so they need neither a read round nor the log.
 */
#include "keyspace/type.h"
#include "shard/shard_internal.h"

/* A fetch reads the rows of at most this many keys. */
#define FETCH_KEYS_MAX 256u

/* ---- rows that are not cached ---------------------------------------------------------------- */

static struct bytes key_of(struct bytes name)
{
    return bytes_of(name.data + 1, name.size - 1);
}

static void fetch_missed(struct shard *s);

static void on_fetched(struct store_fetch *fetch)
{
    struct shard *s = container_of(fetch, struct shard, stock.fetch);
    const struct omap_node *at = NULL;
    struct omap_item item;
    ensure(s->stock.fetching.count > 0);
    store_fetch_deinit(fetch);
    while (omap_next(&s->stock.fetching, &at, &item)) {
        for (enum object_type type = OBJECT_TYPE_STRING; type < OBJECT_TYPE_END; type++) {
            shard_stock_grows(s, item.key.data[0], key_of(item.key), type);
        }
    }
    omap_deinit(&s->stock.fetching);
    fetch_missed(s);
}

static void fetch_missed(struct shard *s)
{
    struct stock_fetch *f = &s->stock;
    struct omap_item item;
    if (f->fetching.count > 0 || f->missed.count == 0 || s->is_stopped) {
        return;
    }
    f->fetch = (struct store_fetch){.done = on_fetched};
    while (f->fetching.count < FETCH_KEYS_MAX && omap_seek(&f->missed, bytes_of_text(""), &item)) {
        store_fetch_add(&f->fetch, shard_row_key(s, item.key.data[0], key_of(item.key)));
        omap_put(&f->fetching, item.key, NULL);
        omap_remove(&f->missed, item.key);
    }
    store_fetch_start(s->store, &f->fetch);
}

static void note_missed(struct shard *s, uint8_t database, struct bytes key)
{
    reached("shard: the row of an awaited key is not cached");
    omap_put(&s->stock.missed, key_name(&s->row_key, database, key), NULL);
    fetch_missed(s);
}

void shard_stock_deinit(struct shard *s)
{
    store_fetch_deinit(&s->stock.fetch);
    omap_deinit(&s->stock.missed);
    omap_deinit(&s->stock.fetching);
}

/* ---- counting -------------------------------------------------------------------------------- */

static uint64_t count_elements(struct view *view, struct bytes key, const struct object *object)
{
    struct tree tree;
    if (!type_ops(object->type)->is_awaited) {
        return 0;
    }
    tree_open(&tree, view, key, object);
    uint64_t count = type_ops(object->type)->count(&tree);
    tree_close(&tree);
    return count;
}

struct shard_stock shard_stock(struct shard *s, uint8_t database, struct bytes key)
{
    struct view_local *v = &s->reads.view;
    struct shard_stock stock = {.is_locked = lock_queue_may_change(s, database, key)};
    struct object object;
    shard_view_begin(s, v, database);
    enum status status = view_get(&v->base, key, &object);
    if (status == STATUS_OK) {
        stock.type = object.type;
        stock.count = count_elements(&v->base, key, &object);
    }
    if (v->damage != STATUS_OK) {
        shard_halt_damaged(s, v->damage);
    } else if (status == STATUS_NOT_CACHED && !v->is_locked) {
        stock.is_fetching = true;
        note_missed(s, database, key);
    }
    return stock;
}
