/* This file compares a shard's pages with its objects, for tests. */
#include "shard/shard_internal.h"

/* Adds the row keys of an object's pages. Returns false if they are misplaced or have an owner. */
static bool claim_pages(const struct omap_item *row, struct omap *owned)
{
    struct keyspace space;
    struct object object;
    struct buf key;
    buf_init(&key, ROW_KEY_BYTES_MAX);
    bool is_sound = row_key_decode(row->key, &space, &key) == STATUS_OK &&
                    object_of_row(row->value, &object) == STATUS_OK &&
                    extent_is_settled(&object.extent, buf_bytes(&key));
    for (uint32_t i = 0; is_sound && i < object.extent.count; i++) {
        struct page_name name = extent_page(&object.extent, i);
        struct omap_item item;
        buf_clear(&key, SIZE_MAX);
        row_key_append_page(&key, &space, &name);
        is_sound = !omap_get(owned, buf_bytes(&key), &item);
        omap_put(owned, buf_bytes(&key), NULL);
    }
    buf_deinit(&key);
    return is_sound;
}

bool shard_audit_pages(const struct shard *s)
{
    struct shard_page_counts counts = shard_page_counts(s);
    bool is_sound = counts.chores == 0 && counts.garbage == 0;
    bool was_starting = s->store->is_starting;
    uint64_t found = 0;
    struct omap owned;
    struct omap_item row;
    struct buf from;
    omap_init(&owned);
    buf_init(&from, SIZE_MAX / 2);
    row_key_append_head_end(&from, s->options.group, s->generation);
    s->store->is_starting = true; /* In this mode the store may block. */
    while (is_sound &&
           store_seek(s->store, buf_bytes(&from), ROW_GENERATION_BYTES, &row) == STATUS_OK) {
        struct omap_item item;
        uint8_t kind = row.key.data[ROW_GENERATION_BYTES];
        if (kind == ROW_KIND_PAGE) {
            is_sound = omap_get(&owned, row.key, &item); /* All objects sort before all pages. */
            found++;
        } else {
            is_sound = kind == ROW_KIND_OBJECT ? claim_pages(&row, &owned) : kind != ROW_KIND_CHORE;
        }
        buf_clear(&from, SIZE_MAX);
        buf_append_bytes(&from, row.key);
        buf_append(&from, "", 1); /* the next possible key */
    }
    s->store->is_starting = was_starting;
    is_sound = is_sound && found == owned.count && found == counts.pages;
    buf_deinit(&from);
    omap_deinit(&owned);
    return is_sound;
}
