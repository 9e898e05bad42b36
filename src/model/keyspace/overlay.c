#include "model/keyspace/overlay.h"

#include "model/keyspace/bands.h"
#include "model/keyspace/view_local_internal.h"

/*
 * A key begins like that of a staged page, up to the slot. Then come a mark with which no extent
 * of a group begins, the kind and the database of the replaced row, and what follows its epoch.
 */
#define MARK 0xffu
#define MARK_AT (ROW_KEY_SPACE_BYTES + sizeof(uint16_t))
#define KIND_AND_DATABASE_BYTES 2u
#define PREFIX_BYTES (MARK_AT + 1u + KIND_AND_DATABASE_BYTES)
/* A version with this bit is an ordinal. */
#define ORDINAL (UINT64_C(1) << 63)
/* A deletion has these for its creation and its expiry. */
#define NEVER_CREATED (ORDINAL - 1)
#define LONG_AGO_MS 1u

_Static_assert(PREFIX_BYTES - ROW_KEY_SPACE_BYTES <
                   ROW_KEY_EXPIRY_PREFIX_BYTES - ROW_KEY_PREFIX_BYTES,
               "ROW_KEY_BYTES_MAX holds for the overlay too");

const struct overlay overlay_none;

/* ---- the state ------------------------------------------------------------------------------- */

void overlay_append(struct buf *out, const struct overlay *o)
{
    buf_append_u32(out, o->staged_pages);
    if (o->staged_pages == 0) {
        return;
    }
    buf_append_u16(out, o->slot);
    buf_append_u64(out, o->objects);
    buf_append_u64(out, o->first_version);
    for (unsigned i = 0; i < DATABASE_COUNT; i++) {
        bool has_keys = memcmp(o->keys[i], overlay_none.keys[i], sizeof o->keys[i]) != 0;
        buf_append_u8(out, has_keys);
        for (unsigned band = 0; has_keys && band < BAND_COUNT; band++) {
            buf_append_u64(out, o->keys[i][band]);
        }
    }
}

void overlay_decode(struct decoder *d, struct overlay *out)
{
    out->staged_pages = decode_u32(d);
    if (out->staged_pages == 0) {
        return;
    }
    out->slot = decode_u16(d);
    out->objects = decode_u64(d);
    out->first_version = decode_u64(d);
    decoder_require(d, out->slot < SLOT_COUNT);
    for (unsigned i = 0; i < DATABASE_COUNT; i++) {
        bool has_keys = decode_bool(d);
        uint64_t bits = 0;
        for (unsigned band = 0; has_keys && band < BAND_COUNT; band++) {
            out->keys[i][band] = decode_u64(d);
            bits |= out->keys[i][band];
        }
        decoder_require(d, has_keys == (bits != 0));
    }
}

/* ---- row keys -------------------------------------------------------------------------------- */

static void append_row_key(struct buf *out, const struct view_local *v, struct bytes row_key)
{
    struct keyspace staged = {
        .group = get_u16_be(row_key.data),
        .generation = get_u32_be(row_key.data + ROW_GROUP_BYTES),
        .database = DATABASE_STAGED,
        .epoch = v->databases[DATABASE_STAGED].epoch,
    };
    row_key_append_space(out, &staged, ROW_KIND_PAGE);
    put_u16_be(encoder_append(out, sizeof(uint16_t)).at, v->overlay->slot);
    buf_append_u8(out, MARK);
    buf_append(out, row_key.data + ROW_GENERATION_BYTES, KIND_AND_DATABASE_BYTES);
    buf_append_bytes(out, bytes_from(row_key, ROW_KEY_SPACE_BYTES));
}

struct bytes overlay_row_key(struct view_local *v, struct bytes row_key)
{
    buf_clear(&v->overlay_key, SIZE_MAX);
    append_row_key(&v->overlay_key, v, row_key);
    return buf_bytes(&v->overlay_key);
}

bool overlay_owns_row(struct bytes row_key)
{
    return row_key.size > PREFIX_BYTES && row_key.data[ROW_GENERATION_BYTES] == ROW_KIND_PAGE &&
           row_key.data[ROW_GENERATION_BYTES + 1] == DATABASE_STAGED &&
           row_key.data[MARK_AT] == MARK;
}

/* ---- filling --------------------------------------------------------------------------------- */

/* Puts what is to replace the row at v->row_key. */
static void put(struct view_local *v, struct blob *row)
{
    struct bytes key = overlay_row_key(v, buf_bytes(&v->row_key));
    ensure(v->operations != NULL && !overlay_is_visible(v->overlay));
    v->databases[DATABASE_STAGED].garbage++;
    v->stats->row_bytes_written += key.size + row->size;
    v->execution.work += WORK_PAGE + row->size;
    store_put(v->store, key, row);
}

void overlay_put_object(struct overlay *o,
                        struct view_local *v,
                        struct bytes key,
                        const struct object *old,
                        const struct object *new)
{
    struct object row = {.type = OBJECT_TYPE_STRING,
                         .created_version = NEVER_CREATED,
                         .expires_ms = LONG_AGO_MS};
    uint64_t *keys = &o->keys[v->space.database][slot_of_key(key) / BAND_SLOTS];
    uint64_t ordinal = ORDINAL | o->objects++;
    if (new != NULL) {
        row = *new;
        row.created_version = old != NULL ? old->created_version : ordinal;
        ++*keys;
    }
    if (old != NULL) {
        --*keys;
    }
    row.version = ordinal;
    row_key_append(local_new_row_key(v), &v->space, key);
    put(v, object_row(&row, NULL));
}

void overlay_put_page(struct view_local *v, const struct page_name *name, struct bytes page)
{
    row_key_append_page(local_new_row_key(v), &v->space, name);
    put(v, blob_copy(page));
}

void overlay_reveal(struct overlay *o, struct view_local *v)
{
    ensure(o->staged_pages > 0 && !overlay_is_visible(o));
    for (unsigned i = 0; i < DATABASE_COUNT; i++) {
        for (unsigned band = 0; band < BAND_COUNT && v->databases[i].keys > 0; band++) {
            o->keys[i][band] += bands_count(&v->databases[i], UINT64_C(1) << band).keys;
        }
    }
    o->first_version = *v->operations + 1;
    *v->operations += o->objects;
}

/* ---- single rows ----------------------------------------------------------------------------- */

enum status overlay_get(struct view_local *v, struct bytes row_key, struct blob **out_row)
{
    enum status status = local_row(v, overlay_row_key(v, row_key), out_row);
    if (status == STATUS_NOT_FOUND) {
        v->damage = STATUS_CORRUPT;
        return STATUS_NOT_CACHED;
    }
    return status;
}

/* A task keeps what the overlay lacks, or the two lookups could evict each other for ever. */
enum status overlay_find(struct view_local *v, struct bytes row_key, struct blob **out_row)
{
    struct bytes key = overlay_row_key(v, row_key);
    enum status status = local_row(v, key, out_row);
    if (status == STATUS_OK) {
        reached("standby: a command finds a row in the overlay");
    }
    if (!v->is_keeping) {
        return status;
    }
    if (status == STATUS_NOT_CACHED) {
        enum status below = local_row(v, row_key, &(struct blob *){NULL});
        (void)below; /* After a miss, the same fetch brings that row too. */
    } else if (status == STATUS_NOT_FOUND) {
        omap_put(&v->kept, key, NULL);
    } else if (row_key.data[ROW_GENERATION_BYTES] == ROW_KIND_OBJECT) {
        omap_put(&v->kept, key, blob_ref(*out_row));
    }
    return status;
}

static uint64_t version_of(const struct overlay *o, uint64_t stored)
{
    return stored >= ORDINAL ? o->first_version + (stored - ORDINAL) : stored;
}

void overlay_set_versions(const struct overlay *o, struct object *inout_object)
{
    ensure(overlay_is_visible(o));
    inout_object->version = version_of(o, inout_object->version);
    inout_object->created_version = version_of(o, inout_object->created_version);
}

bool overlay_is_deletion(const struct object *object)
{
    return object->created_version == NEVER_CREATED;
}

/* ---- whole databases ------------------------------------------------------------------------- */

uint64_t overlay_count(const struct view_local *v, uint8_t database, uint64_t bands)
{
    const struct database *d = &v->databases[database];
    if (!overlay_is_visible(v->overlay)) {
        return bands == UINT64_MAX ? d->keys : bands_count(d, bands).keys;
    }
    uint64_t keys = 0;
    for (unsigned band = 0; band < BAND_COUNT; band++) {
        keys += (bands >> band & 1u) != 0 ? v->overlay->keys[database][band] : 0;
    }
    return keys;
}

enum status overlay_step(struct view_local *v,
                         struct bytes from,
                         uint64_t *inout_left,
                         struct omap_item *out_item)
{
    if (!overlay_is_visible(v->overlay)) {
        return store_step(v->store, from, ROW_KEY_SPACE_BYTES, inout_left, out_item);
    }
    /* Deleted rows are not skipped, as that would begin anew for each row of the overlay. */
    enum status below = store_step(v->store, from, ROW_KEY_SPACE_BYTES, &(uint64_t){0}, out_item);
    if (below != STATUS_OK && below != STATUS_NOT_FOUND) {
        return below;
    }
    struct omap_item item;
    enum status above = store_seek(v->store, overlay_row_key(v, from), PREFIX_BYTES, &item);
    if (above != STATUS_OK) {
        return above == STATUS_NOT_FOUND ? below : above;
    }
    buf_clear(&v->overlay_key, SIZE_MAX);
    buf_append(&v->overlay_key, from.data, ROW_KEY_SPACE_BYTES);
    buf_append_bytes(&v->overlay_key, bytes_from(item.key, PREFIX_BYTES));
    item.key = buf_bytes(&v->overlay_key);
    if (below == STATUS_OK && bytes_compare(out_item->key, item.key) < 0) {
        return STATUS_OK;
    }
    struct object object;
    if (object_of_row(item.value, &object) == STATUS_OK && overlay_is_deletion(&object)) {
        item.value = NULL;
    }
    *out_item = item;
    return STATUS_OK;
}

void overlay_fetch_step(const struct view_local *v, struct bytes from, struct store_fetch *fetch)
{
    store_fetch_add(fetch, from);
    if (overlay_is_visible(v->overlay)) {
        struct buf key = buf_empty(ROW_KEY_BYTES_MAX);
        append_row_key(&key, v, from);
        store_fetch_add(fetch, buf_bytes(&key));
        buf_deinit(&key);
    }
}
