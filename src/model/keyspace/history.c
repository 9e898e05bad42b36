#include "model/keyspace/history.h"

#include "base/crc.h"
#include "model/keyspace/view_local_internal.h"

/* Up to so many rows are deleted one by one, because all reads must pass a dropped range. */
#define DELETED_ROWS_MAX 1024u

/* ---- appending ------------------------------------------------------------------------------- */

/* Stores the tail, which has just become full. */
static void put_tail(struct view_local *v)
{
    struct history *h = v->history;
    struct buf key = buf_empty(ROW_KEY_HISTORY_BYTES);
    struct blob *row = blob_create(HISTORY_ROW_HEADER_BYTES + HISTORY_ROW_BYTES);
    struct encoder e = encoder_of(row->data, row->size);
    encode_u64(&e, h->checksum);
    encode_bytes(&e, bytes_of(h->tail, HISTORY_ROW_BYTES));
    h->checksum = crc64_jones(h->checksum, h->tail, HISTORY_ROW_BYTES);
    row_key_append_history(&key, &v->space, history_row_of(h->end) - 1);
    v->stats->row_bytes_written += key.size + row->size;
    store_put(v->store, buf_bytes(&key), row);
    buf_deinit(&key);
}

static inline void append(struct view_local *v, struct bytes bytes)
{
    struct history *h = v->history;
    while (bytes.size > 0) {
        size_t used = history_tail(h).size;
        size_t size = MIN(bytes.size, HISTORY_ROW_BYTES - used);
        memmove(h->tail + used, bytes.data, size); /* gcc would inline a slow memcpy. */
        h->end += size;
        bytes = bytes_from(bytes, size);
        if (used + size == HISTORY_ROW_BYTES) {
            put_tail(v);
        }
    }
}

__attribute__((unused)) static bool is_readable(const struct history_record *record)
{
    struct history_record again;
    struct buf bytes = buf_empty(HISTORY_RECORD_BYTES_MAX);
    history_record_append(&bytes, record);
    struct decoder d = decoder_of(buf_bytes(&bytes));
    history_record_decode(&d, &again);
    buf_deinit(&bytes);
    return decoder_is_done(&d);
}

void history_add(struct view_local *v, struct history_record *record)
{
    uint8_t header[HISTORY_HEADER_BYTES_MAX];
    ensure(v->history->is_on && record->key.size <= LIMIT_KEY_BYTES);
    if (v->space.database == DATABASE_STAGED) {
        return; /* These are the changes of a delta, which get their records when they are applied.
                 */
    }
    record->database = v->space.database;
    ensure_slow(record->kind == HISTORY_SET || is_readable(record));
    append(v, bytes_of(header, history_header_encode(record, header)));
    append(v, record->key);
    append(v, record->value);
}

void history_add_put(struct view_local *v,
                     struct bytes key,
                     const struct object *old,
                     const struct object *new)
{
    static const struct history_record blank; /* A copy of it is faster than gcc's zeroing. */
    struct history_record record = blank;
    record.kind = old != NULL && old->version == new->version ? HISTORY_REWRITTEN : HISTORY_SET;
    record.type = new->type;
    record.version = new->version;
    record.key = key;
    if (object_has_pages(new)) {
        record.has_pages = true;
        record.extent = new->extent.id;
        record.is_new_extent = old == NULL || !extent_is_same(&old->extent, &new->extent);
    } else if (v->history_value_bytes > 0 && new->value.size <= v->history_value_bytes &&
               object_has_readable_value(new->type) && record.kind == HISTORY_SET &&
               v->space.database < LIMIT_DATABASES) {
        record.has_value = true;
        record.value = new->value;
    }
    history_add(v, &record);
}

void history_add_removal(struct view_local *v,
                         struct bytes key,
                         const struct object *old,
                         enum touch_kind cause)
{
    static const enum history_kind kinds[] = {
        [TOUCH_DELETED] = HISTORY_DELETED,
        [TOUCH_EXPIRED] = HISTORY_EXPIRED,
        [TOUCH_EVICTED] = HISTORY_EVICTED,
        [TOUCH_EMPTIED] = HISTORY_EXPIRED,
    };
    ensure(cause >= TOUCH_DELETED && cause <= TOUCH_EMPTIED);
    struct history_record record = {
        .kind = kinds[cause],
        .type = old->type,
        .version = *v->operations,
        .key = key,
    };
    history_add(v, &record);
}

void history_add_flush(struct view_local *v)
{
    struct history_record record = {
        .kind = HISTORY_FLUSHED,
        .version = *v->operations,
        .slots = {(uint16_t)v->base.slot_first, (uint16_t)v->base.slot_end},
    };
    history_add(v, &record);
}

/* The row goes with the first deletion, so that the effects behind it record no second one. */
enum status history_put_interim(struct view *view, struct bytes key, const struct interim *interim)
{
    struct view_local *v = container_of(view, struct view_local, base);
    struct history *history = v->history;
    if (history != NULL && interim->is_deleted) {
        v->history = interim->type == 0 ? history : NULL;
        enum status status = view_delete(view, key);
        v->history = history;
        if (status != STATUS_OK && status != STATUS_NOT_FOUND) {
            return status;
        }
    }
    if (history == NULL || interim->type == 0) {
        return STATUS_OK;
    }
    reached("history: a change is overwritten before its commit");
    struct history_record record = {
        .kind = HISTORY_SET,
        .type = interim->type,
        .version = ++*v->operations,
        .key = key,
        .value = interim->value,
        .has_value = interim->has_value,
    };
    history_add(v, &record);
    if (interim->is_deleted) {
        ++*v->operations;
        history_add_removal(v, key, &(struct object){.type = interim->type}, TOUCH_DELETED);
    }
    return STATUS_OK;
}

/* ---- beginning and trimming ------------------------------------------------------------------ */

void history_begin(struct history *h, uint64_t seed, uint64_t now_ms)
{
    ensure(!h->is_on && history_tail(h).size == 0);
    h->is_on = true;
    h->end += HISTORY_ROW_BYTES;
    h->start = h->end;
    h->start_ms = now_ms;
    h->secret = seed;
}

static void remove_rows(struct store *store,
                        const struct keyspace *home,
                        uint64_t first,
                        uint64_t end)
{
    struct buf from = buf_empty(ROW_KEY_HISTORY_BYTES);
    struct buf to = buf_empty(ROW_KEY_HISTORY_BYTES);
    if (end - first > DELETED_ROWS_MAX) {
        row_key_append_history(&from, home, first);
        row_key_append_history(&to, home, end);
        store_drop(store, buf_bytes(&from), buf_bytes(&to));
        store_write_back_soon(store);
    } else {
        for (uint64_t number = first; number < end; number++) {
            buf_clear(&from, SIZE_MAX);
            row_key_append_history(&from, home, number);
            store_delete(store, buf_bytes(&from));
        }
    }
    buf_deinit(&from);
    buf_deinit(&to);
}

uint64_t history_trim(struct history *h,
                      struct store *store,
                      const struct keyspace *home,
                      uint64_t offset)
{
    uint64_t rows = history_rows(h);
    ensure(offset >= h->start && offset <= h->end);
    remove_rows(store, home, history_row_of(h->start), history_row_of(offset));
    uint32_t passed = 0;
    for (uint64_t at = h->start; at < offset && passed < h->milestone_count;) {
        at = h->milestones[passed].offset;
        h->start_ms = h->milestones[passed].time_ms;
        passed += at <= offset ? 1 : 0;
    }
    h->milestone_count -= passed;
    memmove(h->milestones, h->milestones + passed, h->milestone_count * sizeof h->milestones[0]);
    h->start = offset;
    return (rows - history_rows(h)) * HISTORY_ROW_BYTES;
}

void history_close(struct history *h)
{
    ensure(h->start == h->end);
    uint64_t border = h->end - history_tail(h).size;
    *h = (struct history){.start = border, .end = border};
}

/* ---- reading --------------------------------------------------------------------------------- */

static enum status look_up(struct view_local *v, uint64_t number, struct blob **out_row)
{
    row_key_append_history(local_new_row_key(v), &v->space, number);
    if (!v->is_keeping) {
        return store_peek(v->store, buf_bytes(&v->row_key), out_row);
    }
    v->base.is_passing = true;
    return local_row(v, buf_bytes(&v->row_key), out_row);
}

enum status history_get_row(struct view_local *v,
                            uint64_t number,
                            uint64_t end,
                            struct bytes *out_row)
{
    struct blob *row = NULL;
    enum status status = look_up(v, number, &row);
    if (status == STATUS_OK) {
        *out_row = blob_bytes(row);
    }
    while (status == STATUS_NOT_CACHED && v->is_keeping && ++number < end) {
        (void)look_up(v, number, &row);
    }
    return status;
}
