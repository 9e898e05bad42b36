/* A command that may pause keeps the rows that it has seen, and notes those that it has missed. */
#include "model/keyspace/view_local_internal.h"

static void forget_missed(struct view_local *v)
{
    omap_deinit(&v->missed);
    buf_clear(&v->missed_first, 0);
}

void view_local_set_keeping(struct view_local *v, bool is_keeping)
{
    omap_deinit(&v->kept);
    omap_deinit(&v->kept_extents);
    omap_deinit(&v->passing);
    forget_missed(v);
    v->kept_page_bytes = 0;
    v->needed = 0;
    v->is_keeping = is_keeping;
    v->is_outdated = false;
    v->is_known = false;
}

bool view_local_keep(struct view_local *v, uint8_t database, struct bytes key)
{
    struct object object;
    view_select(&v->base, database);
    enum status s = view_local_find(v, key, &object);
    if (s == STATUS_OK && v->is_keeping && object_has_pages(&object)) {
        omap_put(&v->kept_extents, extent_id_bytes(&object.extent.id), NULL);
        v->needed |= 1u << database;
    }
    v->needed |= s == STATUS_NOT_CACHED ? 1u << database : 0;
    return s != STATUS_NOT_CACHED;
}

void view_local_take_missed(struct view_local *v, struct store_fetch *fetch)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    fetch->is_seek = v->is_range;
    if (v->is_range) {
        v->is_range = false;
        fetch->same_bytes = ROW_KEY_SPACE_BYTES;
        fetch->rows_wanted = v->base.range_keys + 1;
        overlay_fetch_step(v, buf_bytes(&v->row_key), fetch);
        return;
    }
    if (v->missed.count == 0) {
        return;
    }
    fetch->is_once = local_is_passing(v);
    store_fetch_add(fetch, buf_bytes(&v->missed_first));
    omap_remove(&v->missed, buf_bytes(&v->missed_first));
    while (omap_next(&v->missed, &at, &item)) {
        store_fetch_add(fetch, item.key);
    }
    forget_missed(v);
}

void view_local_take_fetched(struct view_local *v, struct store_fetch *fetch)
{
    omap_deinit(&v->passing);
    v->passing = fetch->rows;
    omap_init(&fetch->rows);
}
