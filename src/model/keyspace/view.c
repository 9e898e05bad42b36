#include "model/keyspace/view.h"

#include "base/level.h"
#include "base/omap.h"

#define COPY_PIECE_BYTES (256u * KIB)

void execution_set_level(struct execution *e, unsigned level)
{
    e->counts_all = level < LEVEL_WHOLE_ELEMENTS;
    e->has_pages = level >= LEVEL_PAGES;
    e->has_sizes = level >= LEVEL_SPLITS;
    e->has_leaf_sizes = level >= LEVEL_EVICTION;
    e->has_rewinds = level >= LEVEL_CLOCKS;
    e->has_stale = level >= LEVEL_STALE_MEMBERS;
    e->has_tallies = level >= LEVEL_FIELD_COUNTS;
    e->counts_flushes = level >= LEVEL_SEARCH;
}

bool view_pause(struct view *v)
{
    struct execution *e = v->execution;
    if (e == NULL) {
        return false;
    }
    e->must_pause |= e->pause == NULL;
    bool goes_on = e->pause != NULL && e->pause(e);
    e->budget.is_void |= !goes_on;
    return goes_on;
}

void view_empty_map(struct view *v, struct omap *map)
{
    struct buf key = buf_empty(BUF_UNBOUNDED);
    for (struct blob *value = NULL; view_spend(v, WORK_SEEK) && omap_take(map, &key, &value);) {
        blob_unref(value);
        key.size = 0;
    }
    buf_deinit(&key);
    omap_deinit(map);
}

bool view_copy(struct view *v, uint8_t *to, struct bytes from)
{
    for (size_t at = 0; at < from.size; at += COPY_PIECE_BYTES) {
        size_t size = MIN(from.size - at, COPY_PIECE_BYTES);
        if (!view_spend(v, size)) {
            return false;
        }
        memcpy(to + at, from.data + at, size);
    }
    return true;
}

bool view_append(struct view *v, struct buf *out, struct bytes from)
{
    if (v == NULL) {
        buf_append_bytes(out, from);
        return true;
    }
    bool is_done = view_copy(v, buf_reserve(out, from.size), from);
    buf_extend(out, is_done ? from.size : 0);
    return is_done;
}

struct blob *view_copy_blob(struct view *v, struct bytes from)
{
    struct blob *copy = blob_create(from.size);
    if (!view_copy(v, copy->data, from)) {
        blob_unref(copy);
        return NULL;
    }
    return copy;
}

bool view_append_object(struct view *v, struct buf *out, const struct object *object)
{
    struct object head = *object;
    head.value = (struct bytes){0};
    object_encode(&head, buf_reserve(out, object_size(&head)));
    buf_extend(out, object_size(&head));
    return view_append(v, out, object->value);
}
