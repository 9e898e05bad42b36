/* These helpers write and check rows whose keys and values follow from a number. */
#ifndef UNIT_STORE_NUMBERED_ROWS_H
#define UNIT_STORE_NUMBERED_ROWS_H

#include "engines.h"

static inline void key_of(unsigned i, char out_key[16])
{
    (void)snprintf(out_key, 16, "key %06u", i);
}

/* Bytes that do not compress, by the number. */
static inline struct blob *value_of(unsigned i, size_t size)
{
    struct blob *b = blob_create(size);
    struct prng prng;
    prng_init(&prng, i);
    for (size_t at = 0; at < size; at++) {
        b->data[at] = (uint8_t)prng_next(&prng);
    }
    return b;
}

static inline void check_value(struct blob *found, unsigned i, size_t size)
{
    struct blob *expected = value_of(i, size);
    CHECK_BYTES(blob_bytes(found), blob_bytes(expected));
    blob_unref(expected);
}

static inline void fill(struct store_engine *engine, unsigned from, unsigned to, size_t size)
{
    struct omap rows;
    omap_init(&rows);
    for (unsigned i = from; i < to; i++) {
        char key[16];
        key_of(i, key);
        omap_put(&rows, bytes_of_text(key), value_of(i, size));
    }
    struct store_batch batch = {.rows = &rows};
    CHECK_EQ(engine->ops->write(engine, &batch), STATUS_OK);
    omap_deinit(&rows);
}

#endif
