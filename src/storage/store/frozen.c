#include "storage/store/frozen.h"

#include "storage/store/store_internal.h"

/* A cursor reads little at first, because its user may want only one row. */
#define AHEAD_BYTES_MIN (32u * KIB)
#define AHEAD_BYTES_MAX (128u * KIB)
#define AHEAD_GROWTH 8u

/* ---- freezing -------------------------------------------------------------------------------- */

static void copy_range(struct omap *copies, struct omap *rows, struct bytes from, struct bytes to)
{
    const struct omap_node *at = NULL;
    struct omap_item row;
    size_t same = 0;
    while (same < from.size && same < to.size && from.data[same] == to.data[same]) {
        same++;
    }
    omap_order(rows, bytes_of(from.data, same));
    bool has_row = omap_seek_at(rows, from, &at, &row);
    for (; has_row && bytes_compare(row.key, to) < 0; has_row = omap_next(rows, &at, &row)) {
        omap_put(copies, row.key, row.value != NULL ? blob_ref(row.value) : NULL);
    }
}

void store_freeze(struct store *s,
                  struct store_snapshot *snapshot,
                  struct bytes from,
                  struct bytes to)
{
    ensure(snapshot->readers == 0);
    if (s->is_writing_back) {
        copy_range(&snapshot->buffered, &s->writing_back, from, to);
    }
    copy_range(&snapshot->buffered, &s->active, from, to);
}

uint64_t store_unwritten_rows(const struct store *s)
{
    return s->active.count + (s->is_writing_back ? s->writing_back.count : 0);
}

/* ---- cursors --------------------------------------------------------------------------------- */

void store_cursor_init(struct store_cursor *c,
                       const struct store *s,
                       const struct store_snapshot *snapshot)
{
    *c = (struct store_cursor){.engine = s->engine,
                               .snapshot = snapshot,
                               .first_bytes = AHEAD_BYTES_MIN};
    buf_init(&c->from, BUF_UNBOUNDED);
    buf_init(&c->to, BUF_UNBOUNDED);
}

void store_cursor_deinit(struct store_cursor *c)
{
    buf_deinit(&c->from);
    buf_deinit(&c->to);
    omap_deinit(&c->rows);
}

void store_cursor_seek(struct store_cursor *c)
{
    c->has_buffered =
        omap_seek_at(&c->snapshot->buffered, buf_bytes(&c->from), &c->buffered_at, &c->buffered);
    c->has_stored = false;
    c->is_end = false;
    c->ahead_bytes = c->first_bytes;
}

static enum status read_ahead(struct store_cursor *c)
{
    struct store_scan scan = {.snapshot = c->snapshot->frozen,
                              .to = buf_bytes(&c->to),
                              .bytes_max = c->ahead_bytes,
                              .series = c->series};
    omap_deinit(&c->rows);
    enum status status = store_scan_on(c->engine, scan, &c->from, &c->rows, &c->is_end);
    c->ahead_bytes = MIN(c->ahead_bytes * AHEAD_GROWTH, AHEAD_BYTES_MAX);
    c->stored_at = NULL;
    c->has_stored = omap_next(&c->rows, &c->stored_at, &c->stored);
    return status;
}

enum status store_cursor_next(struct store_cursor *c, struct omap_item *out_row)
{
    struct omap_item row = {0};
    while (row.value == NULL) {
        if (!c->has_stored && !c->is_end && read_ahead(c) != STATUS_OK) {
            return STATUS_IO;
        }
        c->has_buffered = c->has_buffered && bytes_compare(c->buffered.key, buf_bytes(&c->to)) < 0;
        if (!c->has_stored && !c->has_buffered) {
            return STATUS_NOT_FOUND;
        }
        int order = c->has_stored ? -1 : 1;
        if (c->has_stored && c->has_buffered) {
            order = bytes_compare(c->stored.key, c->buffered.key);
        }
        row = order < 0 ? c->stored : c->buffered;
        if (order <= 0) {
            c->has_stored = omap_next(&c->rows, &c->stored_at, &c->stored);
        }
        if (order >= 0) {
            c->has_buffered = omap_next(&c->snapshot->buffered, &c->buffered_at, &c->buffered);
        }
    }
    *out_row = row;
    return STATUS_OK;
}

enum status store_snapshot_read(const struct store *s,
                                const struct store_snapshot *snapshot,
                                struct bytes key,
                                struct blob **out_value)
{
    struct buf to = buf_empty(BUF_UNBOUNDED);
    struct omap rows = {0};
    struct omap_item row = {0};
    bool is_end = false;
    ensure(snapshot->buffered.count == 0);
    memcpy(buf_reserve(&to, key.size + 1), key.data, key.size);
    to.data[key.size] = 0;
    struct store_scan scan = {snapshot->frozen,
                              key,
                              bytes_of(to.data, key.size + 1),
                              .bytes_max = 1};
    enum status status = s->engine->ops->read_range(s->engine, &scan, &rows, &is_end);
    *out_value = status == STATUS_OK && omap_last(&rows, &row) ? blob_ref(row.value) : NULL;
    omap_deinit(&rows);
    buf_deinit(&to);
    return status == STATUS_OK ? STATUS_OK : STATUS_IO;
}
