#include "program/backup/changed.h"

#define PREFIX_BYTES 9u
#define PAGE_KEY_BYTES (sizeof(struct extent_id) + sizeof(uint32_t))

void changed_init(struct changed *c)
{
    *c = (struct changed){.removal = blob_create(0), .scratch = buf_empty(BUF_UNBOUNDED)};
}

void changed_deinit(struct changed *c)
{
    omap_deinit(&c->keys);
    omap_deinit(&c->pages);
    blob_unref(c->removal);
    buf_deinit(&c->scratch);
}

/* A key is patched only if it has had the same extent all the time (DELTA-2). */
static void add_key(struct changed *c, const struct history_record *r)
{
    uint8_t prefix[PREFIX_BYTES] = {r->database};
    put_u64_be(prefix + 1, place_of_key(r->key));
    buf_clear(&c->scratch, SIZE_MAX);
    buf_append(&c->scratch, prefix, sizeof prefix);
    buf_append_bytes(&c->scratch, r->key);
    struct bytes key = buf_bytes(&c->scratch);
    if (r->kind != HISTORY_SET && r->kind != HISTORY_REWRITTEN) {
        omap_put_later(&c->keys, key, blob_ref(c->removal));
    } else if (!r->has_pages || r->is_new_extent) {
        omap_put_later(&c->keys, key, NULL);
    } else if (!omap_has(&c->keys, key)) {
        omap_put_later(&c->keys, key, blob_copy(extent_id_bytes(&r->extent)));
    }
}

void changed_add(struct changed *c, const struct history_record *record)
{
    if ((c->flushed & 1u << record->database) != 0) {
        return;
    }
    if (record->kind == HISTORY_FLUSHED) {
        uint8_t next = (uint8_t)(record->database + 1);
        c->flushed |= 1u << record->database;
        omap_order(&c->keys, (struct bytes){0});
        omap_remove_range(&c->keys, bytes_of(&record->database, 1), bytes_of(&next, 1));
    } else if (record->kind == HISTORY_PAGE) {
        uint8_t key[PAGE_KEY_BYTES];
        put_u32_be(key + bytes_copy(key, extent_id_bytes(&record->extent)).size, record->page);
        omap_put(&c->pages, bytes_of(key, sizeof key), NULL);
    } else if (history_has_key(record->kind)) {
        add_key(c, record);
    }
}

uint64_t changed_memory(const struct changed *c)
{
    return omap_memory(&c->keys) + omap_memory(&c->pages);
}

/* Puts the numbers into the scratch buffer. Returns false if they are too many. */
static bool list_pages(struct changed *c, struct bytes extent)
{
    const struct omap_node *at = NULL;
    struct omap_item page;
    buf_clear(&c->scratch, SIZE_MAX);
    for (bool has_page = omap_seek_at(&c->pages, extent, &at, &page);
         has_page && memcmp(page.key.data, extent.data, extent.size) == 0;
         has_page = omap_next(&c->pages, &at, &page)) {
        buf_append_u32(&c->scratch, get_u32_be(page.key.data + extent.size));
    }
    return c->scratch.size / sizeof(uint32_t) <= (size_t)CHANGED_PAGES_MAX;
}

bool changed_next(struct changed *c, const struct omap_node **at, struct changed_key *out)
{
    struct omap_item item;
    if (*at == NULL) {
        omap_order(&c->keys, (struct bytes){0});
    }
    if (!omap_next(&c->keys, at, &item)) {
        return false;
    }
    *out = (struct changed_key){.key.name = bytes_from(item.key, PREFIX_BYTES),
                                .slot = place_slot(get_u64_be(item.key.data + 1)),
                                .database = item.key.data[0],
                                .is_removed = item.value == c->removal};
    if (item.value != NULL && !out->is_removed && list_pages(c, blob_bytes(item.value))) {
        out->key.is_patch = true;
        out->key.pages = buf_bytes(&c->scratch);
    }
    return true;
}
