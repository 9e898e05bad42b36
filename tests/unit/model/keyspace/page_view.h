/* A view in memory with one object and its pages. It can miss pages, and stop or pause a command.
 */
#ifndef UNIT_KEYSPACE_PAGE_VIEW_H
#define UNIT_KEYSPACE_PAGE_VIEW_H

#include "harness.h"
#include "model/keyspace/pages.h"

struct page_view {
    struct view view;
    struct execution execution;
    struct blob *row;   /* NULL if the key is absent */
    struct omap pages;  /* extent and number → page */
    struct omap missed; /* pages that were asked for while is_cold */
    bool is_cold;       /* Every page is missed twice, because a peek precedes the wait. */
    bool is_damaged;
    uint64_t writes;
    uint64_t pauses;
};

struct page_view_key {
    struct extent_id extent;
    uint64_t number;
};

static inline struct page_view *page_view_of(struct view *v)
{
    return v->execution->owner;
}

/* Returns the object, or an empty list if the key is absent. */
static inline struct object page_view_object(const struct page_view *p)
{
    struct object object = {.type = OBJECT_TYPE_LIST};
    CHECK(p->row == NULL || object_of_row(p->row, &object) == STATUS_OK);
    return object;
}

static inline struct blob *page_view_page(const struct page_view *p, uint32_t number)
{
    struct page_view_key key = {page_view_object(p).extent.id, number};
    struct omap_item item = {0};
    CHECK(omap_get(&p->pages, bytes_of(&key, sizeof key), &item));
    return item.value;
}

static inline enum status page_view_put(struct view *v, struct bytes key, const struct object *o)
{
    (void)key;
    struct page_view *p = page_view_of(v);
    struct object stored = o != NULL ? *o : (struct object){0};
    stored.version = stored.created_version = 1;
    struct blob *row = o != NULL ? object_row(&stored, NULL) : NULL;
    blob_unref(p->row);
    p->row = row;
    p->writes++;
    return STATUS_OK;
}

static inline enum status page_view_delete(struct view *v, struct bytes key)
{
    return page_view_put(v, key, NULL);
}

static inline enum status page_view_get_page(struct view *v,
                                             const struct page_name *name,
                                             struct blob **out_page)
{
    struct page_view *p = page_view_of(v);
    struct page_view_key id = {name->extent, name->number};
    struct bytes key = bytes_of(&id, sizeof id);
    struct omap_item item;
    bool was_missed = omap_get(&p->missed, key, &item);
    if (p->is_cold && (!was_missed || item.value == NULL)) {
        omap_put(&p->missed, key, was_missed ? blob_create(0) : NULL);
        return STATUS_NOT_CACHED;
    }
    if (!omap_get(&p->pages, key, &item)) {
        return STATUS_NOT_FOUND;
    }
    *out_page = item.value;
    return STATUS_OK;
}

static inline void page_view_put_page(struct view *v,
                                      const struct page_name *name,
                                      struct blob *page)
{
    struct page_view_key key = {name->extent, name->number};
    omap_put(&page_view_of(v)->pages, bytes_of(&key, sizeof key), page);
    page_view_of(v)->writes++;
}

static inline void page_view_damaged(struct view *v)
{
    page_view_of(v)->is_damaged = true;
}

/* Set this as execution.pause to let commands pause instead of stop. */
static inline bool page_view_pause(struct execution *e)
{
    struct page_view *p = e->owner;
    p->pauses++;
    return true;
}

static inline void page_view_init(struct page_view *p)
{
    static const struct view_ops ops = {
        .put = page_view_put,
        .delete = page_view_delete,
        .get_page = page_view_get_page,
        .put_page = page_view_put_page,
        .damaged = page_view_damaged,
    };
    *p = (struct page_view){
        .view = {.ops = &ops, .execution = &p->execution},
        .execution = {.has_pages = true, .work_max = UINT64_MAX, .owner = p},
    };
    omap_init(&p->pages);
    omap_init(&p->missed);
}

static inline void page_view_deinit(struct page_view *p)
{
    blob_unref(p->row);
    omap_deinit(&p->pages);
    omap_deinit(&p->missed);
}

#endif
