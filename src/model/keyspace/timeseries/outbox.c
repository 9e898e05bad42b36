#include "model/keyspace/timeseries/outbox.h"

#include "model/keyspace/timeseries/rules.h"
#include "model/keyspace/view_local_internal.h"

/* Buckets beyond this are lost. */
#define PARCELS_BYTES_MAX (16u * MIB)

/* This view has only the cached pages. Those of a queue were mostly written a moment ago. */
struct cached_view {
    struct view view;
    struct view_local *local;
    struct buf key;
};

static enum status get_page(struct view *view, const struct page_name *name, struct blob **out_page)
{
    struct cached_view *c = container_of(view, struct cached_view, view);
    buf_clear(&c->key, SIZE_MAX);
    row_key_append_page(&c->key, &c->local->space, name);
    return store_peek(c->local->store, buf_bytes(&c->key), out_page) == STATUS_OK
               ? STATUS_OK
               : STATUS_NOT_CACHED;
}

static void on_damaged(struct view *view)
{
    (void)view;
}

/* Nothing that is replicated depends on this, so it may succeed on one node and fail on another. */
static void rescue(struct view_local *v, struct bytes key, const struct object *old)
{
    static const struct view_ops ops = {.get_page = get_page, .damaged = on_damaged};
    struct cached_view c = {{.ops = &ops}, v, buf_empty(BUF_UNBOUNDED)};
    struct ts_outbox *o = v->outbox;
    struct buf parcel = buf_empty(BUF_UNBOUNDED);
    struct tree tree;
    struct timeseries s;
    tree_open(&tree, &c.view, key, old);
    ts_open(&s, &tree);
    for (uint32_t i = 0; i < s.rule_count; i++) {
        uint64_t held = o->fresh.parcels.bytes + o->watched.parcels.bytes;
        uint64_t most = held < PARCELS_BYTES_MAX ? (PARCELS_BYTES_MAX - held) / TS_CHANGE_BYTES : 0;
        if (s.rules[i].queued > 0 && most > 0) {
            reached("series: a source is removed with its queue");
            buf_clear(&parcel, SIZE_MAX);
            ts_peek(&s, &s.rules[i], most, &parcel);
            struct bytes bytes = bytes_from(buf_bytes(&parcel), sizeof(uint32_t));
            if (ts_is_good(&s)) {
                omap_put(&o->fresh.parcels, key_name(&c.key, v->space.database, bytes), NULL);
            }
        }
    }
    ts_close(&s);
    tree_close(&tree);
    buf_deinit(&parcel);
    buf_deinit(&c.key);
}

void ts_outbox_note(struct view_local *v,
                    struct bytes key,
                    const struct object *old,
                    const struct object *new)
{
    struct ts_outbox *o = v->outbox;
    bool has_queue = ts_facts_of(new).has_queue;
    struct ts_facts before = ts_facts_of(old);
    if (o == NULL || (!has_queue && !before.has_queue && !before.is_unknown)) {
        return;
    }
    struct buf room = buf_empty(BUF_UNBOUNDED);
    struct bytes name = key_name(&room, v->space.database, key);
    if (has_queue) {
        omap_put(&o->fresh.sources, name, NULL);
    } else {
        omap_remove(&o->fresh.sources, name);
        omap_remove(&o->watched.sources, name);
    }
    buf_deinit(&room);
    /* Another series may replace the source. A standby gets those buckets from its own source. */
    if (before.has_queue && ts_rules_hash(old) != ts_rules_hash(new) && !local_is_standby(v)) {
        rescue(v, key, old);
    }
}

void ts_outbox_list_deinit(struct ts_outbox_list *list)
{
    omap_deinit(&list->sources);
    omap_deinit(&list->parcels);
}
