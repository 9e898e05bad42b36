#include "shard/snapshot/records.h"

#define SERIES_OBJECTS 1u
#define SERIES_PAGES 2u
/* A seek counts as so many bytes, so that a chunk of small keys keeps no worker for long. */
#define SEEK_BYTES 128

static struct keyspace keyspace_of(const struct frozen_group *group, uint8_t database)
{
    struct keyspace space = group->home;
    space.database = database;
    space.epoch = group->epochs[database];
    return space;
}

struct frozen_group frozen_group_open(struct store *store,
                                      struct keyspace home,
                                      const struct database *databases)
{
    static const enum row_kind kinds[] = {ROW_KIND_OBJECT, ROW_KIND_PAGE};
    struct frozen_group group = {store, store_snapshot_open(store), .home = home};
    struct buf from = buf_empty(BUF_UNBOUNDED);
    struct buf to = buf_empty(BUF_UNBOUNDED);
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        group.epochs[i] = databases[i].epoch;
        struct keyspace space = keyspace_of(&group, i);
        for (size_t k = 0; k < COUNT_OF(kinds); k++) {
            row_key_range(&space, kinds[k], &from, &to);
            store_freeze(store, group.snapshot, buf_bytes(&from), buf_bytes(&to));
        }
    }
    buf_deinit(&from);
    buf_deinit(&to);
    return group;
}

void frozen_group_add_history(struct frozen_group *group, const struct history *history)
{
    struct buf from = buf_empty(BUF_UNBOUNDED);
    struct buf to = buf_empty(BUF_UNBOUNDED);
    group->history = *history;
    if (history_rows(history) > 0) {
        row_key_append_history(&from, &group->home, history_row_of(history->start));
        row_key_append_history(&to, &group->home, history_row_of(history->end));
        store_freeze(group->store, group->snapshot, buf_bytes(&from), buf_bytes(&to));
    }
    buf_deinit(&from);
    buf_deinit(&to);
}

void record_chunk_init(struct record_chunk *chunk)
{
    *chunk = (struct record_chunk){0};
    buf_init(&chunk->records, BUF_UNBOUNDED);
    buf_init(&chunk->key, BUF_UNBOUNDED);
}

void record_chunk_deinit(struct record_chunk *chunk)
{
    buf_deinit(&chunk->records);
    buf_deinit(&chunk->key);
}

struct reading {
    struct keyspace space;
    struct store_cursor objects;
    struct store_cursor pages;
    struct record_chunk *chunk;
    uint64_t unchanged;
    int64_t room;    /* bytes of rows that may still be visited */
    uint32_t record; /* the next one of the key in chunk->key */
};

/* Adds pages up to before `end`, which all lie under one slot, while there is room. */
static enum status add_pages(struct reading *r, const struct extent *extent, uint32_t end)
{
    struct page_name name = extent_page(extent, r->record - 1);
    if (name.number >= end) {
        return STATUS_OK;
    }
    buf_clear(&r->pages.from, SIZE_MAX);
    buf_clear(&r->pages.to, SIZE_MAX);
    row_key_append_page(&r->pages.from, &r->space, &name);
    name.number = end;
    row_key_append_page(&r->pages.to, &r->space, &name);
    store_cursor_seek(&r->pages);
    for (; r->record <= end && r->room > 0; r->record++) {
        struct omap_item row;
        enum status status = store_cursor_next(&r->pages, &row);
        if (status != STATUS_OK) {
            return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
        }
        if (row.key.size != ROW_KEY_SPACE_BYTES + PAGE_NAME_BYTES ||
            page_name_decode(row.key.data + ROW_KEY_SPACE_BYTES).number != r->record - 1) {
            return STATUS_CORRUPT;
        }
        struct backup_record page = {BACKUP_PAGE, .bytes = blob_bytes(row.value)};
        backup_record_append(&r->chunk->records, &page);
        r->room -= (int64_t)row.key.size + row.value->size;
    }
    return STATUS_OK;
}

/* Returns INCOMPLETE if a record of the key has found no room. */
static enum status add_object(struct reading *r, struct omap_item row)
{
    struct backup_record record = {.key.database = r->space.database};
    struct keyspace space;
    buf_clear(&r->chunk->key, SIZE_MAX);
    if (row_key_decode(row.key, &space, &r->chunk->key) != STATUS_OK ||
        object_of_row(row.value, &record.object) != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    if (r->room <= 0) {
        return STATUS_INCOMPLETE;
    }
    record.key.name = buf_bytes(&r->chunk->key);
    record.kind = record.object.version <= r->unchanged ? BACKUP_UNCHANGED : BACKUP_OBJECT;
    if (r->record == 0) {
        backup_record_append(&r->chunk->records, &record);
        r->chunk->reply.keys++;
        r->room -= (int64_t)row.key.size + row.value->size;
        r->record++;
    }
    if (record.kind == BACKUP_UNCHANGED) {
        return STATUS_OK;
    }
    const struct extent *extent = &record.object.extent;
    enum status status = add_pages(r, extent, extent->unmoved);
    status = status == STATUS_OK ? add_pages(r, extent, extent->count) : status;
    return status == STATUS_OK && r->record <= extent->count ? STATUS_INCOMPLETE : status;
}

/* A position is a client's input, and must not lead out of the rows that are frozen. */
static void seek_objects(struct reading *r, const struct cut_position *at)
{
    row_key_range(&r->space, ROW_KIND_OBJECT, &r->objects.from, &r->objects.to);
    if (at->has_key && slot_of_key(at->key) >= r->space.bounds.first) {
        buf_clear(&r->objects.from, SIZE_MAX);
        row_key_append(&r->objects.from, &r->space, at->key);
        r->record = at->record;
    }
    store_cursor_seek(&r->objects);
}

static enum status add_database(struct reading *r, const struct cut_request *request)
{
    struct omap_item row;
    enum status status;
    seek_objects(r, &request->at);
    while ((status = store_cursor_next(&r->objects, &row)) == STATUS_OK &&
           (status = add_object(r, row)) == STATUS_OK) {
        r->record = 0;
    }
    return status;
}

/* ---- deltas ---------------------------------------------------------------------------------- */

/* Looks up the row whose key is in c->from. */
static enum status find_row(struct store_cursor *c, struct omap_item *out_row)
{
    buf_clear(&c->to, SIZE_MAX);
    buf_append_bytes(&c->to, buf_bytes(&c->from));
    buf_append_u8(&c->to, 0);
    store_cursor_seek(c);
    return store_cursor_next(c, out_row);
}

static void add_record(struct reading *r, const struct backup_record *record)
{
    size_t before = r->chunk->records.size;
    backup_record_append(&r->chunk->records, record);
    r->chunk->reply.keys += backup_has_key(record->kind);
    r->room -= (int64_t)(r->chunk->records.size - before);
    r->record++;
}

static uint32_t page_at(const struct cut_key *key, uint32_t index)
{
    return get_u32_le(key->pages.data + index * sizeof(uint32_t));
}

static enum status add_patch(struct reading *r,
                             const struct cut_key *key,
                             const struct object *object)
{
    struct backup_record patch = {BACKUP_PATCH, {r->space.database, key->name}, .object = *object};
    while (patch.number < key->pages.size / sizeof(uint32_t) &&
           page_at(key, patch.number) < object->extent.count) {
        patch.number++;
    }
    if (r->record == 0) {
        add_record(r, &patch);
    }
    while (r->record <= patch.number && r->room > 0) {
        struct page_name name = extent_page(&object->extent, page_at(key, r->record - 1));
        struct omap_item row;
        buf_clear(&r->pages.from, SIZE_MAX);
        row_key_append_page(&r->pages.from, &r->space, &name);
        enum status status = find_row(&r->pages, &row);
        if (status != STATUS_OK) {
            return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
        }
        struct backup_record page = {BACKUP_PATCH_PAGE,
                                     .bytes = blob_bytes(row.value),
                                     .number = name.number};
        add_record(r, &page);
    }
    return r->record <= patch.number ? STATUS_INCOMPLETE : STATUS_OK;
}

static enum status add_key(struct reading *r, const struct cut_key *key)
{
    struct omap_item row;
    struct object object;
    buf_clear(&r->objects.from, SIZE_MAX);
    row_key_append(&r->objects.from, &r->space, key->name);
    if (slot_of_key(key->name) < r->space.bounds.first ||
        row_key_is_beyond(&r->space, buf_bytes(&r->objects.from))) {
        return STATUS_OK; /* It is not frozen. The asker will miss it in the count. */
    }
    enum status status = find_row(&r->objects, &row);
    if (status == STATUS_NOT_FOUND) {
        add_record(r,
                   &(struct backup_record){BACKUP_DELETED, .key = {r->space.database, key->name}});
        return STATUS_OK;
    }
    if (status != STATUS_OK) {
        return status;
    }
    bool is_patch = key->is_patch && object_of_row(row.value, &object) == STATUS_OK &&
                    object_has_pages(&object);
    return is_patch ? add_patch(r, key, &object) : add_object(r, row);
}

/* The key of a position is an offset in the selection. Invalid bytes end that. */
static enum status add_keys(struct reading *r, const struct cut_request *request)
{
    struct decoder at = decoder_of(request->at.key);
    struct decoder keys = decoder_of(request->selection);
    (void)decode_bytes(&keys, request->at.has_key ? decode_u32(&at) : 0);
    for (r->record = request->at.record;; r->record = 0) {
        size_t offset = request->selection.size - keys.rest.size;
        struct cut_key key = cut_key_decode(&keys);
        if (keys.has_failed) {
            return STATUS_OK;
        }
        enum status status = r->room > 0 ? add_key(r, &key) : STATUS_INCOMPLETE;
        if (status != STATUS_OK) {
            buf_clear(&r->chunk->key, SIZE_MAX);
            buf_append_u32(&r->chunk->key, (uint32_t)offset);
            return status;
        }
        r->room -= SEEK_BYTES;
    }
}

static enum status get_history_row(void *owner, uint64_t number, struct bytes *out_row)
{
    struct reading *r = owner;
    struct omap_item row;
    buf_clear(&r->pages.from, SIZE_MAX);
    row_key_append_history(&r->pages.from, &r->space, number);
    enum status status = find_row(&r->pages, &row);
    if (status == STATUS_OK) {
        *out_row = blob_bytes(row.value);
    }
    return status;
}

/* The key of a position is a point. */
static enum status add_history(struct reading *r,
                               const struct history *history,
                               const struct cut_request *request)
{
    struct decoder at = decoder_of(request->at.has_key ? request->at.key : request->selection);
    struct history_cursor cursor = {history, get_history_row, .owner = r};
    struct history_record record;
    enum status status = history_cursor_open(&cursor, history_point_decode(&at));
    while (status == STATUS_OK && (status = history_cursor_next(&cursor, &record)) == STATUS_OK) {
        r->room -= (int64_t)(HISTORY_HEADER_BYTES_MAX + record.key.size + record.value.size);
        record.has_value = false;
        record.value = (struct bytes){0};
        history_record_append(&r->chunk->records, &record);
        if (r->room <= 0 && history_cursor_offset(&cursor) < history->end) {
            buf_clear(&r->chunk->key, SIZE_MAX);
            history_point_append(&r->chunk->key, history_cursor_point(&cursor));
            status = STATUS_INCOMPLETE;
        }
    }
    history_cursor_deinit(&cursor);
    if (status == STATUS_MALFORMED) {
        buf_clear(&r->chunk->records, SIZE_MAX); /* The point was forged, which is no damage. */
        return STATUS_OK;
    }
    return status;
}

enum status frozen_group_read(const struct frozen_group *group,
                              const struct cut_request *request,
                              struct record_chunk *chunk)
{
    struct reading r = {
        .space = keyspace_of(group, request->database),
        .chunk = chunk,
        .unchanged = request->unchanged,
        .room = request->bytes,
    };
    enum status status;
    store_cursor_init(&r.objects, group->store, group->snapshot);
    store_cursor_init(&r.pages, group->store, group->snapshot);
    r.objects.series = SERIES_OBJECTS;
    r.pages.series = SERIES_PAGES;
    buf_clear(&chunk->records, SIZE_MAX);
    chunk->reply = (struct cut_reply){0};
    if (request->subject == CUT_HISTORY) {
        status = add_history(&r, &group->history, request);
    } else {
        status = request->subject == CUT_KEYS ? add_keys(&r, request) : add_database(&r, request);
    }
    if (status == STATUS_INCOMPLETE) {
        chunk->reply.next =
            (struct cut_position){buf_bytes(&chunk->key), r.record, .has_key = true};
    }
    store_cursor_deinit(&r.objects);
    store_cursor_deinit(&r.pages);
    return status == STATUS_INCOMPLETE || status == STATUS_NOT_FOUND ? STATUS_OK : status;
}
