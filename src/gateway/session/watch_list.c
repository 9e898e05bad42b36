#include "gateway/session/watch_list.h"

#include "base/assert.h"
#include "base/mem.h"

struct watch {
    uint64_t version;
    struct distinct_use *use;
};

static struct watch watch_of(const struct omap_item *item)
{
    struct watch watch;
    memcpy(&watch, item->value->data, sizeof watch);
    return watch;
}

void watch_list_init(struct watch_list *w)
{
    *w = (struct watch_list){0};
}

void watch_list_deinit(struct watch_list *w)
{
    if (w->versions != NULL) {
        omap_each(item, w->versions) {
            distinct_release(watch_of(&item).use);
        }
        omap_deinit(w->versions);
        mem_free(w->versions);
        w->versions = NULL;
    }
}

void watch_list_clear(struct watch_list *w)
{
    watch_list_deinit(w);
    watch_list_init(w);
}

uint64_t watch_list_memory(const struct watch_list *w)
{
    return w->versions != NULL ? omap_memory(w->versions) : 0;
}

size_t watch_list_bytes(const struct watch_list *w)
{
    return w->key_bytes;
}

void watch_list_add(struct watch_list *w,
                    const struct txn_key *key,
                    uint64_t version,
                    struct distinct_use *use)
{
    struct buf name = buf_empty(1 + LIMIT_KEY_BYTES);
    if (w->versions == NULL) {
        w->versions = mem_alloc_zero(sizeof *w->versions);
    }
    if (omap_has(w->versions, key_name(&name, key->database, key->key))) {
        reached("server: watched a second time");
        distinct_release(use);
    } else {
        struct watch watch = {version, use};
        omap_put(w->versions, buf_bytes(&name), blob_copy(bytes_of(&watch, sizeof watch)));
        w->key_bytes += key->key.size;
        w->count++;
    }
    buf_deinit(&name);
}

void watch_list_compares(const struct watch_list *w, struct txn_compare *out)
{
    const struct omap_node *at = NULL;
    for (struct omap_item item; w->count > 0 && omap_next(w->versions, &at, &item);) {
        *out++ = (struct txn_compare){
            .database = item.key.data[0],
            .is_watched = true,
            .version = watch_of(&item).version,
            .key = bytes_of(item.key.data + 1, item.key.size - 1),
        };
    }
}
