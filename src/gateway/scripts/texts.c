#include "gateway/scripts/texts.h"

#include "base/assert.h"

/* This is the value of a row in by_digest. */
struct text {
    struct list link;
    size_t size;
    unsigned flags;
    uint8_t digest[SANDBOX_DIGEST_BYTES];
    uint8_t data[];
};

void texts_init(struct texts *t, uint64_t bytes_max)
{
    omap_init(&t->by_digest);
    list_init(&t->by_use);
    t->bytes = 0;
    t->bytes_max = MIN(bytes_max, LIMIT_SCRIPT_TEXTS_BYTES);
}

void texts_clear(struct texts *t)
{
    omap_deinit(&t->by_digest);
    texts_init(t, t->bytes_max);
}

static void drop_oldest(struct texts *t)
{
    ensure(!list_is_empty(&t->by_use));
    struct text *oldest = container_of(t->by_use.next, struct text, link);
    uint8_t digest[SANDBOX_DIGEST_BYTES];
    memcpy(digest, oldest->digest, sizeof digest);
    ensure(t->bytes >= oldest->size);
    list_remove(&oldest->link);
    t->bytes -= oldest->size;
    omap_remove(&t->by_digest, bytes_of(digest, sizeof digest));
}

void texts_put(struct texts *t, const struct sandbox_program *script, unsigned flags)
{
    ensure(script->digest.size == SANDBOX_DIGEST_BYTES);
    struct sandbox_program known = *script;
    if (texts_get(t, &known, &flags)) {
        return;
    }
    struct blob *blob = blob_create(sizeof(struct text) + script->text.size);
    struct text *text = (struct text *)(void *)blob->data;
    text->size = script->text.size;
    text->flags = flags;
    memcpy(text->digest, script->digest.data, sizeof text->digest);
    bytes_copy(text->data, script->text);
    list_append(&t->by_use, &text->link);
    omap_put(&t->by_digest, script->digest, blob);
    t->bytes += text->size;
    while (t->by_digest.count > LIMIT_SCRIPT_TEXTS || t->bytes > t->bytes_max) {
        drop_oldest(t);
    }
}

bool texts_get(struct texts *t, struct sandbox_program *script, unsigned *out_flags)
{
    struct omap_item item;
    if (!omap_get(&t->by_digest, script->digest, &item)) {
        return false;
    }
    struct text *text = (struct text *)(void *)item.value->data;
    list_remove(&text->link);
    list_append(&t->by_use, &text->link);
    script->text = bytes_of(text->data, text->size);
    *out_flags = text->flags;
    return true;
}
