#include "keyspace/effects.h"

#include "base/assert.h"
#include "base/endian.h"
#include "base/limits.h"
#include "base/mem.h"
#include "data/slot.h"

/* The header is followed by a key or a page's name, and then by an object or the page. */
#define EFFECT_BYTES 12u

enum effect_field {
    EFFECT_AT_KIND = 0,
    EFFECT_AT_DATABASE = 1,
    EFFECT_AT_ZEROS = 2,
    EFFECT_AT_KEY_BYTES = 4,
    EFFECT_AT_OBJECT_BYTES = 8,
};

uint16_t effect_slot(const struct effect *e)
{
    return e->kind == EFFECT_PAGE ? e->name.slot : slot_of_key(e->key);
}

static void append_header(struct buf *out,
                          const struct effect *e,
                          size_t key_bytes,
                          size_t object_bytes)
{
    ensure(e->database < DATABASES_STORED && key_bytes <= LIMIT_KEY_BYTES);
    ensure(object_bytes <= UINT32_MAX);
    uint8_t *p = buf_reserve(out, EFFECT_BYTES + key_bytes + object_bytes);
    memset(p, 0, EFFECT_BYTES);
    p[EFFECT_AT_KIND] = (uint8_t)e->kind;
    p[EFFECT_AT_DATABASE] = e->database;
    put_u32_le(p + EFFECT_AT_KEY_BYTES, (uint32_t)key_bytes);
    put_u32_le(p + EFFECT_AT_OBJECT_BYTES, (uint32_t)object_bytes);
    buf_extend(out, EFFECT_BYTES);
}

bool effect_write(struct view *view, struct buf *out, const struct effect *e)
{
    if (e->kind == EFFECT_PAGE) {
        append_header(out, e, PAGE_NAME_BYTES, e->page.size);
        page_name_append(out, &e->name);
        return view_append(view, out, e->page);
    }
    if (e->kind == EFFECT_EVENT) {
        append_header(out, e, e->key.size, sizeof e->event);
        buf_append_bytes(out, e->key);
        buf_append(out, &e->event, sizeof e->event);
        return true;
    }
    struct bytes key = effect_has_key(e) ? e->key : (struct bytes){0};
    struct object object = e->object;
    object.version = EFFECT_VERSION;
    object.created_version = EFFECT_VERSION;
    append_header(out, e, key.size, e->kind == EFFECT_PUT ? object_size(&object) : 0);
    buf_append_bytes(out, key);
    return e->kind != EFFECT_PUT || view_append_object(view, out, &object);
}

void effect_append(struct buf *out, const struct effect *e)
{
    bool is_done = effect_write(NULL, out, e);
    ensure(is_done);
}

/* Checks that the key and object sizes are valid for this kind of effect. */
static bool is_consistent(enum effect_kind kind, uint64_t key_bytes, uint64_t object_bytes)
{
    switch (kind) {
    case EFFECT_PUT:
        return key_bytes <= LIMIT_KEY_BYTES && object_bytes >= OBJECT_HEADER_BYTES;
    case EFFECT_DELETE:
        return key_bytes <= LIMIT_KEY_BYTES && object_bytes == 0;
    case EFFECT_FLUSH:
        return key_bytes == 0 && object_bytes == 0;
    case EFFECT_PAGE:
        return key_bytes == PAGE_NAME_BYTES;
    case EFFECT_EVENT:
        return key_bytes <= LIMIT_KEY_BYTES && object_bytes == 1;
    }
    return false;
}

enum status effect_take(struct bytes *effects, struct effect *out_effect)
{
    const uint8_t *p = effects->data;
    if (effects->size < EFFECT_BYTES) {
        return STATUS_MALFORMED;
    }
    if (p[EFFECT_AT_KIND] > EFFECT_EVENT || get_u16_le(p + EFFECT_AT_ZEROS) != 0) {
        return STATUS_UNSUPPORTED;
    }
    struct effect e = {
        .kind = (enum effect_kind)p[EFFECT_AT_KIND],
        .database = p[EFFECT_AT_DATABASE],
    };
    uint64_t key_bytes = get_u32_le(p + EFFECT_AT_KEY_BYTES);
    uint64_t object_bytes = get_u32_le(p + EFFECT_AT_OBJECT_BYTES);
    uint64_t rest = effects->size - EFFECT_BYTES;
    bool is_good = e.database < DATABASES_STORED &&
                   is_consistent(e.kind, key_bytes, object_bytes) &&
                   key_bytes + object_bytes <= rest;
    if (!is_good) {
        return STATUS_MALFORMED;
    }
    p += EFFECT_BYTES;
    e.key = bytes_of(p, (size_t)key_bytes);
    e.event = e.kind == EFFECT_EVENT ? p[key_bytes] : 0;
    if (e.kind == EFFECT_PUT) {
        struct bytes object = bytes_of(p + key_bytes, (size_t)object_bytes);
        enum status status = object_decode(object, &e.object);
        if (status != STATUS_OK) {
            return status == STATUS_UNSUPPORTED ? status : STATUS_MALFORMED;
        }
    }
    if (e.kind == EFFECT_PAGE) {
        e.name = page_name_decode(p);
        e.page = bytes_of(p + key_bytes, (size_t)object_bytes);
        if (e.name.slot >= SLOT_COUNT) {
            return STATUS_MALFORMED;
        }
    }
    p += key_bytes + object_bytes;
    *effects = bytes_of(p, (size_t)(rest - key_bytes - object_bytes));
    *out_effect = e;
    return STATUS_OK;
}

enum status effects_check(struct bytes effects)
{
    struct effect e;
    enum status status = STATUS_OK;
    while (effects.size > 0 && status == STATUS_OK) {
        status = effect_take(&effects, &e);
    }
    return status;
}

bool effects_are_plain(struct bytes effects)
{
    struct effect e;
    while (effect_take(&effects, &e) == STATUS_OK) {
        if (e.kind == EFFECT_PAGE || (e.kind == EFFECT_PUT && !object_is_plain(&e.object))) {
            return false;
        }
    }
    return true;
}

/* Effects come in the order of their keys, so a renamed object may go before it is put again. */
static void spare_extents(struct bytes effects, struct view *view)
{
    struct effect e;
    while (effect_take(&effects, &e) == STATUS_OK) {
        if (e.kind == EFFECT_PUT && object_has_pages(&e.object)) {
            view_spare(view, &e.object.extent);
        }
    }
}

/* The pages of effects are copied first, because that may pause (STEP-1). */
struct copies {
    struct blob **pages;
    size_t count;
    size_t capacity;
    size_t taken;
};

static bool copy_pages(struct bytes effects, struct view *view, struct copies *c)
{
    struct effect e;
    while (effect_take(&effects, &e) == STATUS_OK) {
        if (e.kind != EFFECT_PAGE) {
            continue;
        }
        struct blob *page = view_spend(view, WORK_PAGE) ? view_copy_blob(view, e.page) : NULL;
        if (page == NULL) {
            return false;
        }
        if (c->count == c->capacity) {
            c->capacity = c->capacity > 0 ? 2 * c->capacity : 4;
            c->pages = mem_realloc(c->pages, c->capacity * sizeof(struct blob *));
        }
        c->pages[c->count++] = page;
    }
    return true;
}

static enum status apply_one(const struct effect *e, struct view *view, struct copies *c)
{
    view_select(view, e->database);
    enum status status = STATUS_OK;
    switch (e->kind) {
    case EFFECT_PUT:
        return view_put(view, e->key, &e->object);
    case EFFECT_DELETE:
        status = view_delete(view, e->key);
        /* The key may have expired since the transaction was prepared. */
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    case EFFECT_FLUSH:
        view_flush(view);
        return STATUS_OK;
    case EFFECT_PAGE:
        ensure(c->taken < c->count);
        view->ops->put_page(view, &e->name, c->pages[c->taken++]);
        return STATUS_OK;
    case EFFECT_EVENT:
        return STATUS_OK;
    }
    unreachable("every kind of effect is applied");
}

enum status effects_apply(struct bytes effects, struct view *view)
{
    struct copies copies = {0};
    enum status status = copy_pages(effects, view, &copies) ? STATUS_OK : STATUS_BUSY;
    spare_extents(effects, view);
    while (effects.size > 0 && status == STATUS_OK) {
        struct effect e;
        status = effect_take(&effects, &e);
        ensure(status == STATUS_OK); /* effects are checked on arrival */
        status = apply_one(&e, view, &copies);
    }
    while (copies.taken < copies.count) {
        blob_unref(copies.pages[copies.taken++]);
    }
    mem_free(copies.pages);
    return status;
}
