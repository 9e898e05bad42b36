#include "model/keyspace/chores.h"
#include "model/keyspace/history.h"
#include "model/keyspace/view_local_internal.h"

static struct bytes row_key_of(struct view_local *v, const struct page_name *name)
{
    buf_clear(&v->index_key, SIZE_MAX);
    row_key_append_page(&v->index_key, &v->space, name);
    return buf_bytes(&v->index_key);
}

static enum status get_stored(struct view_local *v, struct bytes row_key, struct blob **out_page)
{
    struct omap_item item;
    if (v->is_keeping && omap_get(&v->kept, row_key, &item) && item.value == NULL) {
        reached("keyspace: a read needs a page that has changed");
        v->is_outdated = true;
    }
    return v->is_outdated ? STATUS_NOT_CACHED : local_row(v, row_key, out_page);
}

enum status local_get_page(struct view *view, const struct page_name *name, struct blob **out_page)
{
    struct view_local *v = local_of(view);
    struct bytes row_key = row_key_of(v, name);
    enum status status =
        v->is_outdated ? STATUS_NOT_CACHED : local_overlaid_row(v, row_key, out_page);
    if (status == STATUS_NOT_FOUND) {
        status = get_stored(v, row_key, out_page);
    }
    v->stats->pages_read += status == STATUS_OK ? 1 : 0;
    return status;
}

void local_put_page(struct view *view, const struct page_name *name, struct blob *page)
{
    struct view_local *v = local_of(view);
    struct bytes row_key = row_key_of(v, name);
    ensure(v->operations != NULL);
    if (v->page_changes != NULL) {
        v->page_changes(v->owner, name, row_key);
    }
    if (page == NULL) {
        store_delete(v->store, row_key);
        return;
    }
    if (v->history != NULL) {
        struct history_record record = {HISTORY_PAGE, .extent = name->extent, .page = name->number};
        history_add(v, &record);
    }
    v->stats->row_bytes_written += row_key.size + page->size;
    v->page_bytes_put += row_key.size + page->size;
    store_put(v->store, row_key, page);
    /* One large value must not make all groups wait for the disk, in pages or not (NODE-10). */
    store_count_as_one(v->store, ++v->pages_put, v->page_bytes_put);
}

void local_warm_pages(struct view *view, const struct page_name names[VIEW_WARMED_PAGES])
{
    struct view_local *v = local_of(view);
    struct bytes keys[VIEW_WARMED_PAGES];
    buf_clear(&v->index_key, SIZE_MAX);
    for (unsigned i = 0; i < VIEW_WARMED_PAGES; i++) {
        row_key_append_page(&v->index_key, &v->space, &names[i]);
    }
    size_t each = v->index_key.size / VIEW_WARMED_PAGES; /* All keys of pages have one size. */
    for (unsigned i = 0; i < VIEW_WARMED_PAGES; i++) {
        keys[i] = bytes_of(v->index_key.data + i * each, each);
    }
    store_warm_for_puts(v->store, keys, VIEW_WARMED_PAGES);
}

void view_local_keep_page(struct view_local *v, const struct page_name *name, struct bytes row_key)
{
    struct blob *old = NULL;
    if (!omap_has(&v->kept_extents, extent_id_bytes(&name->extent)) ||
        omap_has(&v->kept, row_key)) {
        return;
    }
    bool is_kept = store_get(v->store, row_key, &old) == STATUS_OK &&
                   v->kept_page_bytes + old->size <= VIEW_LOCAL_KEPT_PAGE_BYTES;
    reached("keyspace: a page changes under a read");
    v->kept_page_bytes += is_kept ? old->size : 0;
    omap_put(&v->kept, row_key, is_kept ? blob_ref(old) : NULL);
}

/* ---- owners ---------------------------------------------------------------------------------- */

void local_spare(struct view *view, const struct extent *extent)
{
    if (extent->count > 0) {
        omap_put(&local_of(view)->spared, extent_id_bytes(&extent->id), NULL);
    }
}

void local_change_extent(struct view_local *v,
                         struct bytes key,
                         const struct extent *old,
                         const struct extent *new)
{
    struct database *d = local_database(v);
    ensure(d->pages >= old->count);
    d->pages = d->pages - old->count + new->count;
    if (extent_is_same(old, new)) {
        return;
    }
    if (old->count > 0 && !omap_has(&v->spared, extent_id_bytes(&old->id))) {
        chores_remove(v, old);
    }
    if (!extent_is_settled(new, key)) {
        chores_move(v, key);
    }
}
