/* A key list packs keys into one buffer for a worker: a little-endian u32 size, then the bytes. */
#include "base/assert.h"
#include "base/codec.h"
#include "storage/store/engine.h"

void store_keys_append(struct buf *keys, struct bytes key)
{
    buf_append_sized(keys, key);
}

bool store_keys_next(struct bytes keys, size_t *at, struct bytes *out_key)
{
    if (*at == keys.size) {
        return false;
    }
    struct decoder d = decoder_of(bytes_of(keys.data + *at, keys.size - *at));
    *out_key = decode_sized(&d);
    ensure(!d.has_failed);
    *at = keys.size - d.rest.size;
    return true;
}

bool store_keys_have(struct store_keys_cursor *c, struct bytes key)
{
    int order = -1;
    while (!c->is_end && (!c->has_begun || (order = bytes_compare(c->key, key)) < 0)) {
        c->has_begun = true;
        c->is_end = !store_keys_next(c->keys, &c->at, &c->key);
    }
    return !c->is_end && order == 0;
}

void store_drops_append(struct buf *drops, struct bytes from, struct bytes to)
{
    ensure(bytes_compare(from, to) < 0);
    store_keys_append(drops, from);
    store_keys_append(drops, to);
}

bool store_drops_next(struct bytes drops, size_t *at, struct bytes *out_from, struct bytes *out_to)
{
    bool has_from = store_keys_next(drops, at, out_from);
    bool has_to = has_from && store_keys_next(drops, at, out_to);
    ensure(has_from == has_to);
    return has_to;
}

bool store_is_dropped(const struct buf *drops, struct bytes key, struct bytes *out_to)
{
    struct bytes from;
    for (size_t at = 0; store_drops_next(buf_bytes(drops), &at, &from, out_to);) {
        if (bytes_compare(from, key) <= 0 && bytes_compare(key, *out_to) < 0) {
            return true;
        }
    }
    return false;
}
