#include "snapshot/records.h"

#define SERIES_OBJECTS 1u
#define SERIES_PAGES 2u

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
    struct omap_item row;
    enum status status;
    store_cursor_init(&r.objects, group->store, group->snapshot);
    store_cursor_init(&r.pages, group->store, group->snapshot);
    r.objects.series = SERIES_OBJECTS;
    r.pages.series = SERIES_PAGES;
    seek_objects(&r, &request->at);
    buf_clear(&chunk->records, SIZE_MAX);
    chunk->reply = (struct cut_reply){0};
    while ((status = store_cursor_next(&r.objects, &row)) == STATUS_OK &&
           (status = add_object(&r, row)) == STATUS_OK) {
        r.record = 0;
    }
    if (status == STATUS_INCOMPLETE) {
        chunk->reply.next =
            (struct cut_position){buf_bytes(&chunk->key), r.record, .has_key = true};
    }
    store_cursor_deinit(&r.objects);
    store_cursor_deinit(&r.pages);
    return status == STATUS_INCOMPLETE || status == STATUS_NOT_FOUND ? STATUS_OK : status;
}
