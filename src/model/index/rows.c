/* This file names the rows of partitions (docs/internals/disk-format.md), and reads snapshots. */
#include "model/index/internal.h"
#include "model/keyspace/loans.h"

/* Most ranges of postings are short. */
#define FIRST_READ_BYTES KIB

/* ---- keys ------------------------------------------------------------------------------------ */

/* Partitions belong to no group, so their numbers stand where the generations of loans would. */
struct bytes index_row_begin(struct buf *out,
                             uint32_t number,
                             enum index_row kind,
                             struct bytes rest)
{
    buf_clear(out, SIZE_MAX);
    row_key_append_generation(out, LOANS_GROUP, number);
    buf_append_u8(out, (uint8_t)kind);
    buf_append_bytes(out, rest);
    return buf_bytes(out);
}

struct bytes index_row_of_slot(struct buf *out, uint32_t number, uint32_t slot)
{
    uint8_t bytes[sizeof(uint16_t)];
    put_u16_be(bytes, (uint16_t)slot);
    return index_row_begin(out, number, INDEX_ROW_VECTORS, bytes_of(bytes, sizeof bytes));
}

struct bytes index_row_of_vectors(struct buf *out,
                                  uint32_t number,
                                  struct bytes key,
                                  uint16_t field)
{
    (void)index_row_of_slot(out, number, slot_of_key(key));
    buf_append_bytes(out, key);
    buf_append_u16(out, field);
    return buf_bytes(out);
}

/* The value of a posting is the size of its term. */
struct bytes index_row_client_key(struct omap_item row)
{
    struct bytes rest = bytes_from(row.key, INDEX_ROW_PREFIX_BYTES);
    uint8_t kind = row.key.data[ROW_GENERATION_BYTES];
    size_t front = kind == INDEX_ROW_VECTORS ? sizeof(uint16_t) : 0;
    size_t back = front;
    if (kind == INDEX_ROW_POSTING && row.value->size > 0) {
        front = row.value->data[0];
    }
    return front + back <= rest.size ? bytes_of(rest.data + front, rest.size - front - back) : rest;
}

/* ---- reading --------------------------------------------------------------------------------- */

bool index_reader_is_good(const struct index_reader *r)
{
    return r->status == STATUS_OK && (r->is_cancelled == NULL ||
                                      !atomic_load_explicit(r->is_cancelled, memory_order_relaxed));
}

struct blob *index_read(struct index_reader *r, struct bytes row_key)
{
    struct blob *row = NULL;
    if (r->status == STATUS_OK) {
        r->status = store_snapshot_read(r->store, r->snapshot, row_key, &row);
    }
    return row;
}

struct blob *index_read_extract(struct index_reader *r, uint32_t number, struct bytes key)
{
    return index_read(r, index_row_begin(&r->key, number, INDEX_ROW_EXTRACT, key));
}

struct blob *index_read_object(struct index_reader *r, struct bytes key, struct object *out_object)
{
    buf_clear(&r->key, SIZE_MAX);
    row_key_append(&r->key, &r->home, key);
    struct blob *row = index_read(r, buf_bytes(&r->key));
    if (row != NULL && object_of_row(row, out_object) != STATUS_OK) {
        blob_unref(row);
        return NULL;
    }
    return row;
}

/* The loop goes on counting the references of the write buffer's rows, so they are copied. */
static enum status get_page(struct view *view, const struct page_name *name, struct blob **out_page)
{
    struct index_reader *r = container_of(view, struct index_reader, view);
    buf_clear(&r->key, SIZE_MAX);
    row_key_append_page(&r->key, &r->home, name);
    const struct omap_item *newer =
        r->newer != NULL ? store_derivation_find(r->newer, buf_bytes(&r->key)) : NULL;
    blob_unref(r->page);
    if (newer == NULL) {
        r->page = index_read(r, buf_bytes(&r->key));
    } else {
        r->page = newer->value != NULL ? blob_copy(blob_bytes(newer->value)) : NULL;
    }
    *out_page = r->page;
    return r->page != NULL ? STATUS_OK : STATUS_NOT_FOUND;
}

/* That fails only the document: a standby may be between the pages of a patch and its object. */
static void damaged(struct view *view)
{
    (void)view;
}

void index_reader_init(struct index_reader *r,
                       const struct store *store,
                       const struct store_snapshot *snapshot,
                       const struct keyspace *home)
{
    static const struct view_ops ops = {.get_page = get_page, .damaged = damaged};
    *r = (struct index_reader){{.ops = &ops}, store, snapshot, *home, .status = STATUS_OK};
    buf_init(&r->key, BUF_UNBOUNDED);
}

void index_reader_deinit(struct index_reader *r)
{
    buf_deinit(&r->key);
    blob_unref(r->page);
}

void index_cursor_init(const struct index_reader *r, struct store_cursor *c)
{
    store_cursor_init(c, r->store, r->snapshot);
    c->first_bytes = FIRST_READ_BYTES;
}

bool index_cursor_next(struct index_reader *r, struct store_cursor *c, struct omap_item *out_row)
{
    enum status s = index_reader_is_good(r) ? store_cursor_next(c, out_row) : STATUS_NOT_FOUND;
    r->status = s == STATUS_IO ? s : r->status;
    return s == STATUS_OK;
}

void index_seek_objects(const struct index_reader *r,
                        struct store_cursor *c,
                        uint64_t from,
                        uint64_t end)
{
    buf_clear(&c->from, SIZE_MAX);
    buf_clear(&c->to, SIZE_MAX);
    row_key_append_prefix(&c->from, &r->home, place_slot(from), (uint32_t)from);
    row_key_append_prefix(&c->to, &r->home, place_slot(end), (uint32_t)end);
    store_cursor_seek(c);
}

/* A row that makes no sense is passed, and left to the commands and the scrub that meet it. */
bool index_next_object(struct index_reader *r,
                       struct store_cursor *c,
                       struct omap_item *out_row,
                       struct buf *out_key,
                       struct object *out_object)
{
    struct keyspace space;
    while (index_cursor_next(r, c, out_row)) {
        buf_clear(out_key, SIZE_MAX);
        if (row_key_decode(out_row->key, &space, out_key) == STATUS_OK &&
            object_of_row(out_row->value, out_object) == STATUS_OK) {
            return true;
        }
    }
    return false;
}
