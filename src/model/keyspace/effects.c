#include "model/keyspace/effects.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/limits.h"
#include "base/mem.h"
#include "model/data/slot.h"

/* The header is followed by a key or a page's name, and then by an object or the page. */
#define EFFECT_BYTES 12u
#define INTERIM_BYTES 3u

static bool names_page(const struct effect *e)
{
    return e->kind == EFFECT_PAGE || e->kind == EFFECT_STAGE;
}

uint16_t effect_slot(const struct effect *e)
{
    return names_page(e) ? e->name.slot : slot_of_key(e->key);
}

static void append_header(struct buf *out,
                          const struct effect *e,
                          size_t key_bytes,
                          size_t object_bytes)
{
    ensure(e->database <= DATABASE_MARKS && key_bytes <= LIMIT_KEY_BYTES);
    ensure(object_bytes <= UINT32_MAX);
    (void)buf_reserve(out, EFFECT_BYTES + key_bytes + object_bytes);
    struct encoder header = encoder_append(out, EFFECT_BYTES);
    encode_u8(&header, (uint8_t)e->kind);
    encode_u8(&header, e->database);
    encode_zeros(&header, sizeof(uint16_t));
    encode_u32(&header, (uint32_t)key_bytes);
    encode_u32(&header, (uint32_t)object_bytes);
}

bool effect_write(struct view *view, struct buf *out, const struct effect *e)
{
    if (e->kind == EFFECT_PAGE) {
        append_header(out, e, PAGE_NAME_BYTES, e->page.size);
        page_name_append(out, &e->name);
        return view_append(view, out, e->page);
    }
    if (e->kind == EFFECT_STAGE) {
        append_header(out, e, PAGE_NAME_BYTES, sizeof e->epoch);
        page_name_append(out, &e->name);
        buf_append_u32(out, e->epoch);
        return true;
    }
    if (e->kind == EFFECT_EVENT) {
        append_header(out, e, e->key.size, sizeof e->event);
        buf_append_bytes(out, e->key);
        buf_append(out, &e->event, sizeof e->event);
        return true;
    }
    if (e->kind == EFFECT_INTERIM) {
        append_header(out, e, e->key.size, INTERIM_BYTES + e->interim.value.size);
        buf_append_bytes(out, e->key);
        buf_append_u8(out, (uint8_t)e->interim.type);
        buf_append_u8(out, e->interim.has_value);
        buf_append_u8(out, e->interim.is_deleted);
        buf_append_bytes(out, e->interim.value);
        return true;
    }
    struct bytes key = effect_has_key(e) ? e->key : (struct bytes){0};
    struct object object = e->object;
    object.version = EFFECT_VERSION;
    object.created_version = EFFECT_VERSION;
    object.quiet_since = 0;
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
    case EFFECT_STAGE:
        return key_bytes == PAGE_NAME_BYTES && object_bytes == sizeof(uint32_t);
    case EFFECT_INTERIM:
        return key_bytes <= LIMIT_KEY_BYTES &&
               object_bytes <= INTERIM_BYTES + LIMIT_HISTORY_VALUE_BYTES;
    }
    return false;
}

static bool read_interim(struct bytes bytes, struct interim *out)
{
    struct decoder d = decoder_of(bytes);
    out->type = (enum object_type)decode_u8(&d);
    out->has_value = decode_bool(&d);
    out->is_deleted = decode_bool(&d);
    out->value = d.rest;
    return !d.has_failed && out->type < OBJECT_TYPE_END &&
           (out->has_value ? object_has_readable_value(out->type) : out->value.size == 0);
}

enum status effect_take(struct bytes *effects, struct effect *out_effect)
{
    struct decoder d = decoder_of(*effects);
    if (effects->size < EFFECT_BYTES) {
        return STATUS_MALFORMED;
    }
    struct effect e = {.kind = (enum effect_kind)decode_u8(&d)};
    e.database = decode_u8(&d);
    if (e.kind > EFFECT_INTERIM || !decode_zeros(&d, sizeof(uint16_t))) {
        return STATUS_UNSUPPORTED;
    }
    uint32_t key_bytes = decode_u32(&d);
    uint32_t object_bytes = decode_u32(&d);
    e.key = decode_bytes(&d, key_bytes);
    struct bytes object = decode_bytes(&d, object_bytes);
    if (d.has_failed || e.database > DATABASE_MARKS ||
        !is_consistent(e.kind, key_bytes, object_bytes) ||
        (e.kind == EFFECT_INTERIM && !read_interim(object, &e.interim))) {
        return STATUS_MALFORMED;
    }
    e.event = e.kind == EFFECT_EVENT ? object.data[0] : 0;
    if (e.kind == EFFECT_PUT) {
        enum status status = object_decode(object, &e.object);
        if (status != STATUS_OK) {
            return status == STATUS_UNSUPPORTED ? status : STATUS_MALFORMED;
        }
    }
    e.epoch = e.kind == EFFECT_STAGE ? get_u32_le(object.data) : 0;
    if (names_page(&e)) {
        e.name = page_name_decode(e.key.data);
        e.page = object;
        if (e.name.slot >= SLOT_COUNT) {
            return STATUS_MALFORMED;
        }
    }
    *effects = d.rest;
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
        if (names_page(&e) || (e.kind == EFFECT_PUT && !object_is_plain(&e.object))) {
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
    bool has_extents; /* Some object that is put has pages. */
};

static bool copy_pages(struct bytes effects, struct view *view, struct copies *c)
{
    struct effect e;
    while (effect_take(&effects, &e) == STATUS_OK) {
        c->has_extents = c->has_extents || (e.kind == EFFECT_PUT && object_has_pages(&e.object));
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

enum status effect_apply(const struct effect *e, struct view *view)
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
    case EFFECT_INTERIM:
        return view->ops->put_interim != NULL ? view->ops->put_interim(view, e->key, &e->interim)
                                              : STATUS_OK;
    case EFFECT_PAGE:
        unreachable("a page is put as a blob");
    case EFFECT_EVENT:
    case EFFECT_STAGE:
        return STATUS_OK;
    }
    unreachable("every kind of effect is applied");
}

static enum status apply_one(const struct effect *e, struct view *view, struct copies *c)
{
    if (e->kind != EFFECT_PAGE) {
        return effect_apply(e, view);
    }
    ensure(c->taken < c->count);
    view_select(view, e->database);
    view->ops->put_page(view, &e->name, c->pages[c->taken++]);
    return STATUS_OK;
}

enum status effects_apply(struct bytes effects, struct view *view)
{
    struct copies copies = {0};
    enum status status = copy_pages(effects, view, &copies) ? STATUS_OK : STATUS_BUSY;
    if (copies.has_extents) {
        spare_extents(effects, view);
    }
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
