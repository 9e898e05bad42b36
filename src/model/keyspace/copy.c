#include "model/keyspace/copy.h"

#include "model/data/slot.h"
#include "model/keyspace/bands.h"
#include "model/keyspace/string/string.h"
#include "model/keyspace/tree/tree.h"
#include "model/keyspace/type.h"

/* Gives `to` the object's pages without reading them, if that is possible. */
static bool hand_over(struct pages *to, const struct copy_route *route, const struct object *object)
{
    if (!object_has_pages(object) || route->stays || route->from_database != route->to_database) {
        return false;
    }
    uint64_t page_bytes = (uint64_t)object->extent.count * to->charge_min;
    struct extent_transfer transfer = {
        .extent = object->extent,
        .bytes = MAX(object->item_bytes, page_bytes),
        .slot = slot_of_key(route->to_key),
    };
    bool is_done = !to->view->spans_groups || slot_of_key(route->from_key) == transfer.slot ||
                   view_transfer(to->view, &transfer);
    to->extent = transfer.extent;
    return is_done;
}

/* The pages keep their numbers, so the links between them need not be understood (PAGE-1). */
static void copy_pages(struct pages *to, struct bytes from_key, const struct extent *extent)
{
    struct pages from;
    if (extent->count > LIMIT_CHANGED_PAGES_BYTES / to->charge_min) {
        to->status = STATUS_TOO_LARGE;
    }
    pages_open(&from, to->view, from_key, extent);
    for (uint32_t i = 0; i < extent->count && to->status == STATUS_OK; i++) {
        struct blob *page = pages_get_towards(&from, i, extent->count - 1);
        to->status = from.status;
        if (page != NULL) {
            pages_set(to, pages_add(to), page);
        }
    }
    pages_close(&from);
}

enum status copy_object(struct view *view,
                        const struct copy_route *route,
                        const struct object *object)
{
    struct pages to;
    struct object sized = *object;
    pages_open(&to, view, route->to_key, &object->extent);
    to.charge_min = type_page_charge_min(object->type);
    if (tree_lacks_size(object) && view_has_leaf_sizes(view)) {
        sized.item_bytes = bands_sample(&to); /* The pass may be beyond the new key (EVICT-3). */
    }
    if (to.status == STATUS_OK && hand_over(&to, route, object)) {
        view_spare(view, &object->extent);
    } else {
        pages_abandon(&to);
        copy_pages(&to, route->from_key, &object->extent);
    }
    if (to.status == STATUS_OK) {
        view_select(view, route->to_database);
        if (object_has_pages(object)) {
            pages_save(&to, &sized);
        } else if (!string_store(view, route->to_key, object)) {
            to.status = STATUS_NOT_CACHED;
        }
        view_select(view, route->from_database);
    }
    if (to.status == STATUS_OK && !route->stays) {
        enum status deleted = view_delete(view, route->from_key);
        ensure(deleted == STATUS_OK);
    }
    pages_close(&to);
    return to.status;
}
