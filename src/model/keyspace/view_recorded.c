#include "model/keyspace/view_recorded.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/list.h"
#include "model/data/slot.h"

/*
 * A gateway asks for the pages that its commands have missed, and runs them again. After this many
 * runs it may ask for a whole object; for one with more than LARGE_PAGES, after four times as many.
 */
#define RUNS_BEFORE_WHOLE 6u
#define LARGE_PAGES 16384u
#define SMALL_PAGES 16u
/* A run that misses this many pages is reading ahead through a range. */
#define SCAN_MISSES 16u
/* Each run fetches all earlier pages again, so finding them one by one must end somewhere. */
#define QUIET_RUNS_MAX 128u
/* Each transfer takes one of the ids for extents that a run has, without writing much (PAGE-2). */
#define TRANSFERS_MAX 65536u

static struct view_recorded *recorded_of(struct view *v)
{
    return container_of(v, struct view_recorded, base);
}

enum status view_recorded_find(struct view_recorded *v,
                               uint8_t database,
                               struct bytes key,
                               struct object *out_object)
{
    struct omap_item item;
    if (!omap_get(&v->rows, key_name(&v->name, database, key), &item)) {
        return STATUS_NOT_CACHED;
    }
    if (item.value == NULL) {
        return STATUS_NOT_FOUND;
    }
    struct object object;
    enum status status = object_decode(blob_bytes(item.value), &object);
    ensure(status == STATUS_OK); /* checked by txn_answer_read */
    if (!v->keeps_expired && object_is_expired(&object, v->now_ms)) {
        v->has_expired = true;
        return STATUS_NOT_FOUND;
    }
    v->has_expired = v->has_expired || object_has_due_fields(&object, v->now_ms);
    *out_object = object;
    return STATUS_OK;
}

static enum status recorded_get(struct view *view, struct bytes key, struct object *out_object)
{
    struct view_recorded *v = recorded_of(view);
    /* One command may have a million keys. It may have written, so it cannot end here. */
    bool may_fetch = v->source != NULL && view_spend(view, WORK_PAGE);
    enum status status = view_recorded_find(v, v->database, key, out_object);
    uint64_t spares = v->spares.count;
    omap_remove(&v->spares, key_name(&v->name, v->database, key));
    v->used_spares += status != STATUS_NOT_CACHED ? spares - v->spares.count : 0;
    v->sure_gets += v->has_missed ? 0 : 1;
    /* Once a run guesses it fetches no row, as a key must not change within a command. */
    if (status == STATUS_NOT_CACHED && may_fetch && !v->has_missed) {
        v->source->fetch_key(v, v->database, key);
        status = view_recorded_find(v, v->database, key, out_object);
    }
    if (status == STATUS_OK && !extent_is_settled(&out_object->extent, key)) {
        v->is_unsettled = true;
    }
    if (status == STATUS_NOT_CACHED) {
        v->has_missed = true;
        if (v->missed_keys.count <= LIMIT_COMMAND_KEYS &&
            v->missed_keys.bytes <= LIMIT_COMMAND_BYTES) {
            omap_put(&v->missed_keys, key_name(&v->name, v->database, key), NULL);
        }
    }
    if (status != STATUS_NOT_CACHED || !v->guesses) {
        return status;
    }
    bool is_alike = v->guesses_alike && v->sample != NULL && v->database < LIMIT_DATABASES;
    return is_alike ? object_decode(blob_bytes(v->sample), out_object) : STATUS_NOT_FOUND;
}

static void recorded_count(struct view *view, struct view_counts *out_counts)
{
    const struct view_recorded *v = recorded_of(view);
    *out_counts = (struct view_counts){.keys = v->counts[v->database]};
}

static void recorded_select(struct view *view, uint8_t database)
{
    recorded_of(view)->database = database;
}

/* The slot is left out, as it may change between two runs. */
static struct bytes page_key(struct view_recorded *v, const struct page_name *name)
{
    buf_clear(&v->name, SIZE_MAX);
    buf_append_bytes(&v->name, extent_id_bytes(&name->extent));
    buf_append_u32(&v->name, name->number);
    return buf_bytes(&v->name);
}

bool view_recorded_has_page(struct view_recorded *v, const struct page_name *name)
{
    return omap_has(&v->pages, page_key(v, name));
}

static enum status recorded_get_page(struct view *view,
                                     const struct page_name *name,
                                     struct blob **out_page)
{
    struct view_recorded *v = recorded_of(view);
    struct extent stored;
    struct page_name stored_name;
    if (view_recorded_origin(v, &name->extent, &stored)) {
        ensure(name->number < stored.count); /* The write set has all further pages. */
        stored_name = extent_page(&stored, name->number);
        name = &stored_name;
    }
    if (v->source != NULL && !view_recorded_has_page(v, name)) {
        v->source->fetch_page(v, name);
    }
    struct bytes key = page_key(v, name);
    struct omap_item item;
    if (omap_get(&v->pages, key, &item)) {
        *out_page = item.value;
        return STATUS_OK;
    }
    omap_put(&v->wanted, key, NULL);
    omap_put(&v->missed, extent_id_bytes(&name->extent), NULL);
    v->has_missed = true;
    return STATUS_NOT_CACHED;
}

static void recorded_damaged(struct view *view)
{
    recorded_of(view)->is_damaged = true;
}

static void recorded_expect_all(struct view *view, const struct extent *extent)
{
    struct view_recorded *v = recorded_of(view);
    uint64_t before = v->wanted.count;
    omap_put(&v->wanted, extent_id_bytes(&extent->id), NULL);
    v->whole_pages += v->wanted.count > before ? extent->count : 0;
}

bool view_recorded_origin(const struct view_recorded *v,
                          const struct extent_id *extent,
                          struct extent *out_stored)
{
    struct omap_item item;
    return omap_get(&v->transfers, extent_id_bytes(extent), &item) &&
           extent_decode(blob_bytes(item.value), out_stored) == STATUS_OK;
}

void view_recorded_forget_transfers(struct view_recorded *v)
{
    omap_deinit(&v->transfers);
    v->has_transfers = false;
    v->transfer_count = 0;
}

/* Returns false for an extent that the transaction has filled itself. */
static bool find_stored(struct view_recorded *v, const struct extent_id *id, struct extent *out)
{
    struct object object;
    struct bytes key;
    uint8_t database = 0;
    if (!view_recorded_owner(v, id, &database, &key) ||
        view_recorded_find(v, database, key, &object) != STATUS_OK) {
        return view_recorded_origin(v, id, out);
    }
    *out = object.extent;
    return true;
}

/*
 * The extent stays the same within a group. It also does in a run whose effects will be discarded:
 * one that has met moving pages (PAGE-4), or that must be repeated with a source.
 */
static bool recorded_transfer(struct view *view, struct extent_transfer *transfer)
{
    struct view_recorded *v = recorded_of(view);
    struct extent *extent = &transfer->extent;
    struct extent stored;
    if (v->is_one_group == NULL || transfer->bytes <= v->copied_bytes_max) {
        return false;
    }
    if (v->is_unsettled || v->is_one_group(v, extent->slot, transfer->slot)) {
        return true;
    }
    if (v->source != NULL) {
        if (v->transfer_count == TRANSFERS_MAX || !find_stored(v, &extent->id, &stored)) {
            return false;
        }
        struct extent_id *next = &view->execution->extent_next;
        struct blob *origin = blob_create(EXTENT_BYTES);
        extent_encode(&stored, origin->data);
        omap_remove(&v->transfers, extent_id_bytes(&extent->id));
        *extent = (struct extent){.id = *next, .count = extent->count, .slot = transfer->slot};
        next->serial++;
        v->transfer_count++;
        omap_put(&v->transfers, extent_id_bytes(&extent->id), origin);
    }
    v->has_transfers = true;
    return true;
}

static const struct view_ops recorded_ops = {
    /* The gateway lists keys by itself, and writes and flushes go to the write set. */
    .get = recorded_get,
    .count = recorded_count,
    .select = recorded_select,
    .get_page = recorded_get_page,
    .damaged = recorded_damaged,
    .expect_all = recorded_expect_all,
    .transfer = recorded_transfer,
};

void view_recorded_init(struct view_recorded *v)
{
    *v = (struct view_recorded){
        .base = {.ops = &recorded_ops, .spans_groups = true, .slot_end = SLOT_COUNT},
    };
    buf_init(&v->name, 1 + LIMIT_KEY_BYTES);
}

void view_recorded_deinit(struct view_recorded *v)
{
    omap_deinit(&v->rows);
    omap_deinit(&v->pages);
    omap_deinit(&v->wanted);
    omap_deinit(&v->missed);
    omap_deinit(&v->missed_keys);
    omap_deinit(&v->owners);
    omap_deinit(&v->transfers);
    omap_deinit(&v->spares);
    blob_unref(v->sample);
    buf_deinit(&v->name);
}

void view_recorded_empty(struct view_recorded *v)
{
    view_empty_map(&v->base, &v->rows);
    view_empty_map(&v->base, &v->pages);
    view_empty_map(&v->base, &v->missed_keys);
    view_empty_map(&v->base, &v->owners);
    view_empty_map(&v->base, &v->spares);
    v->used_spares = 0;
    omap_deinit(&v->wanted);
    v->whole_pages = 0;
}

uint64_t view_recorded_memory(const struct view_recorded *v)
{
    return omap_memory(&v->rows) + omap_memory(&v->pages) + omap_memory(&v->owners) +
           omap_memory(&v->spares);
}

bool view_recorded_spare(struct view_recorded *v, uint8_t database, struct bytes key)
{
    struct bytes name = key_name(&v->name, database, key);
    bool is_new = !omap_has(&v->rows, name) && !omap_has(&v->spares, name);
    if (is_new) {
        omap_put(&v->spares, name, NULL);
    }
    return is_new;
}

static void split_name(struct bytes name, uint8_t *out_database, struct bytes *out_key)
{
    *out_database = name.data[0];
    *out_key = bytes_from(name, 1);
}

bool view_recorded_owner(struct view_recorded *v,
                         const struct extent_id *extent,
                         uint8_t *out_database,
                         struct bytes *out_key)
{
    struct omap_item item;
    bool is_there = omap_get(&v->owners, extent_id_bytes(extent), &item);
    if (is_there) {
        split_name(blob_bytes(item.value), out_database, out_key);
    }
    return is_there;
}

bool view_recorded_next(const struct view_recorded *v,
                        const struct omap_node **at,
                        uint8_t *out_database,
                        struct bytes *out_key)
{
    struct omap_item item;
    bool is_there = omap_next(&v->rows, at, &item);
    while (is_there && omap_has(&v->spares, item.key)) {
        is_there = omap_next(&v->rows, at, &item);
    }
    if (is_there) {
        split_name(item.key, out_database, out_key);
    }
    return is_there;
}

void view_recorded_begin(struct view_recorded *v, uint64_t now_ms)
{
    omap_deinit(&v->pages);
    omap_deinit(&v->missed);
    omap_deinit(&v->missed_keys);
    v->runs = v->has_missed ? v->runs + 1 : 1;
    v->quiet_runs = v->has_missed && !v->has_changed ? v->quiet_runs + 1 : 1;
    v->wanted_before = v->wanted.count;
    v->has_missed = false;
    v->is_unsettled = false;
    v->has_changed = false;
    v->has_any_changed = false;
    v->now_ms = now_ms;
    v->has_expired = false;
}

bool view_recorded_add(struct view_recorded *v,
                       uint8_t database,
                       struct bytes key,
                       struct bytes row)
{
    struct object object;
    struct omap_item before;
    if (!view_spend(&v->base, WORK_PAGE)) {
        return false;
    }
    bool is_known = omap_get(&v->rows, key_name(&v->name, database, key), &before);
    bool is_other =
        is_known &&
        !bytes_equal(before.value != NULL ? blob_bytes(before.value) : (struct bytes){0}, row);
    v->has_any_changed = v->has_any_changed || is_other;
    if (is_known && v->source != NULL) {
        return true; /* The paused run may be using the first copy. */
    }
    bool is_object = object_decode(row, &object) == STATUS_OK;
    if (is_object) {
        v->has_changed = v->has_changed || (is_other && object_has_pages(&object));
        v->has_pages = v->has_pages || !object_is_plain(&object);
    }
    struct blob *copy = row.size > 0 ? view_copy_blob(&v->base, row) : NULL;
    omap_put(&v->rows, key_name(&v->name, database, key), copy);
    v->databases |= 1u << database;
    if (copy != NULL && is_object && v->source != NULL && object_has_pages(&object)) {
        /* Two keys have the same pages only if the object was renamed between their fetches. */
        v->has_any_changed =
            v->has_any_changed || omap_has(&v->owners, extent_id_bytes(&object.extent.id));
        omap_put(&v->owners, extent_id_bytes(&object.extent.id), blob_copy(buf_bytes(&v->name)));
    } else if (copy != NULL && is_object && v->source != NULL && database < LIMIT_DATABASES) {
        blob_unref(v->sample);
        v->sample = blob_ref(copy);
    }
    return row.size == 0 || copy != NULL;
}

bool view_recorded_add_page(struct view_recorded *v,
                            const struct page_name *name,
                            struct bytes page)
{
    if (v->source != NULL && v->has_any_changed) {
        return false; /* The page may not fit the row that the paused run has. */
    }
    struct blob *copy = view_spend(&v->base, WORK_PAGE) ? view_copy_blob(&v->base, page) : NULL;
    if (copy != NULL) {
        omap_put(&v->pages, page_key(v, name), copy);
    }
    return copy != NULL;
}

/* A few pops miss one page after another, and must work on a list that is too large to fetch. */
static bool is_better_whole(const struct view_recorded *v, const struct extent *extent)
{
    bool is_scanning = v->wanted.count - v->wanted_before >= SCAN_MISSES;
    return v->runs >= RUNS_BEFORE_WHOLE * (extent->count > LARGE_PAGES ? 4 : 1) &&
           (is_scanning || extent->count <= SMALL_PAGES || v->quiet_runs >= QUIET_RUNS_MAX);
}

bool view_recorded_wants(struct view_recorded *v,
                         uint8_t database,
                         struct bytes key,
                         struct buf *out_numbers)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    struct object object;
    if (v->wanted.count == 0 || view_recorded_find(v, database, key, &object) != STATUS_OK) {
        return false;
    }
    struct bytes id = extent_id_bytes(&object.extent.id);
    if (is_better_whole(v, &object.extent) && omap_get(&v->missed, id, &item)) {
        recorded_expect_all(&v->base, &object.extent);
    }
    if (omap_get(&v->wanted, id, &item)) {
        return true;
    }
    bool is_there = omap_seek_at(&v->wanted, id, &at, &item);
    while (is_there && memcmp(item.key.data, id.data, id.size) == 0) {
        buf_append(out_numbers, item.key.data + id.size, item.key.size - id.size);
        is_there = omap_next(&v->wanted, &at, &item);
    }
    return false;
}

uint64_t view_recorded_version(struct view_recorded *v, uint8_t database, struct bytes key)
{
    struct object object;
    enum status status = view_recorded_find(v, database, key, &object);
    ensure(status != STATUS_NOT_CACHED);
    return status == STATUS_OK ? object.version : 0;
}
