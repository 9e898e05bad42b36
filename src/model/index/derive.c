/*
 * This file runs on the worker of a write-back. It adds to the batch what its keys change in the
 * partitions, and takes one step of those that are being built.
 */
#include "base/yield.h"
#include "model/index/internal.h"

/* In a step of the builds, each row counts this much beyond its bytes, and a seek as so many rows.
 */
#define BUILD_SEEK_ROWS 16u
#define BUILD_ROW_BYTES 256u

struct deriving {
    struct row_maker maker;
    struct index_reader reader;
    struct store_derivation *batch;
    struct partition *partition;
    struct buf key;
    const struct indexes *ix;
    uint64_t built_bytes;
    uint64_t spilled_at; /* So many derived bytes were left after the last spill. */
};

static void put(struct row_maker *m, struct bytes row_key, const struct bytes *value)
{
    struct deriving *d = container_of(m, struct deriving, maker);
    if (row_key.data[ROW_GENERATION_BYTES] == INDEX_ROW_VECTORS) {
        unsigned block = get_u16_be(row_key.data + INDEX_ROW_PREFIX_BYTES) / BLOCK_SLOTS;
        d->partition->changed_blocks[block / 64] |= UINT64_C(1) << block % 64;
    }
    omap_put_later(d->batch->derived, row_key, value != NULL ? blob_copy(*value) : NULL);
}

static void count(struct partition_state *state,
                  struct bytes key,
                  struct bytes extract,
                  uint64_t step)
{
    enum extract_state kind = extract_of(extract).state;
    if (kind != EXTRACT_OTHER) {
        (kind == EXTRACT_DOCUMENT ? state->documents
                                  : state->failed)[slot_of_key(key) / BAND_SLOTS] += step;
    }
}

/* The key is in d->key. */
static void change(struct deriving *d, struct bytes old, const struct object *object)
{
    struct bytes key = buf_bytes(&d->key);
    struct bytes new = row_maker_extract(&d->maker, &d->reader.view, key, object);
    if (!bytes_equal(old, new)) {
        row_maker_change(&d->maker, key, old, new);
        count(&d->partition->next, key, old, UINT64_MAX);
        count(&d->partition->next, key, new, 1);
        d->partition->is_changed = true;
    }
    yield_after_row(NULL, NULL);
}

static uint64_t derived_bytes(const struct deriving *d)
{
    return omap_memory(d->batch->derived);
}

/* The keys of the batch are left to take_changes. A step ends only between two places. */
static void build(struct deriving *d, uint64_t step_bytes)
{
    struct partition_state *state = &d->partition->next;
    struct store_cursor c;
    struct omap_item row;
    struct object object;
    uint64_t last = PLACE_END;
    yield_begin(YIELD_COPY);
    index_cursor_init(&d->reader, &c);
    index_seek_objects(&d->reader, &c, state->built_to, PLACE_END);
    d->built_bytes += (uint64_t)BUILD_SEEK_ROWS * BUILD_ROW_BYTES;
    state->built_to = PLACE_END;
    while (index_next_object(&d->reader, &c, &row, &d->key, &object)) {
        if (d->built_bytes >= step_bytes && last != PLACE_END && row_key_place(row.key) != last) {
            reached("index: a build takes a further step");
            state->built_to = row_key_place(row.key);
            break;
        }
        last = row_key_place(row.key);
        uint64_t before = derived_bytes(d);
        if (schema_covers(d->maker.extractor.schema, buf_bytes(&d->key)) &&
            store_derivation_find(d->batch, row.key) == NULL) {
            change(d, (struct bytes){0}, &object);
            d->built_bytes += object.item_bytes;
        }
        d->built_bytes += BUILD_ROW_BYTES + row.value->size + 2 * (derived_bytes(d) - before);
    }
    store_cursor_deinit(&c);
    d->partition->is_changed = true;
    yield_begin(YIELD_WRITE);
}

static void put_states(struct deriving *d, bool are_torn)
{
    struct buf key = buf_empty(BUF_UNBOUNDED);
    struct buf value = buf_empty(BUF_UNBOUNDED);
    index_each(index, d->ix)
    {
        list_each(link, &index->partitions) {
            const struct partition *p = partition_of(link);
            if (index->is_derived && p->is_changed) {
                struct partition_state state = p->next;
                state.is_lost |= are_torn;
                buf_clear(&value, SIZE_MAX);
                partition_state_append(&value, &state);
                omap_put_later(d->batch->derived,
                               index_row_begin(&key, p->number, INDEX_ROW_STATE, (struct bytes){0}),
                               blob_copy(buf_bytes(&value)));
            }
        }
    }
    buf_deinit(&key);
    buf_deinit(&value);
}

/*
 * Rows that do not fit into memory go ahead of their keys. Until the batch follows, the stored
 * states call their partitions lost, and no job takes a snapshot for a changed index (INDEX-1).
 * Returns false if the disk has no room for them.
 */
static bool make_room(struct deriving *d)
{
    if (derived_bytes(d) <= d->spilled_at + d->ix->options.derived_bytes_max) {
        return true;
    }
    reached("index: rows are stored ahead of their keys");
    put_states(d, true);
    enum status s = store_derivation_spill(d->batch);
    d->spilled_at = s == STATUS_OK ? derived_bytes(d) : d->spilled_at;
    d->reader.status = s == STATUS_OK || s == STATUS_NO_SPACE ? d->reader.status : s;
    return s == STATUS_OK;
}

static void take_changes(struct deriving *d)
{
    struct partition *p = d->partition;
    struct keyspace space;
    struct object object;
    buf_clear(&d->key, SIZE_MAX);
    row_key_append_space(&d->key, &p->home, ROW_KIND_OBJECT);
    size_t first = store_derivation_seek(d->batch, buf_bytes(&d->key));
    buf_clear(&d->key, SIZE_MAX);
    row_key_append_prefix(&d->key,
                          &p->home,
                          place_slot(p->next.built_to),
                          (uint32_t)p->next.built_to);
    size_t end = store_derivation_seek(d->batch, buf_bytes(&d->key));
    for (const struct omap_item *row = d->batch->rows + first; row < d->batch->rows + end; row++) {
        buf_clear(&d->key, SIZE_MAX);
        if (row_key_decode(row->key, &space, &d->key) != STATUS_OK ||
            !schema_covers(d->maker.extractor.schema, buf_bytes(&d->key))) {
            continue;
        }
        if (!make_room(d)) {
            p->next.is_lost = p->is_changed = true;
            return;
        }
        bool is_there = row->value != NULL && object_of_row(row->value, &object) == STATUS_OK;
        struct blob *old = index_read_extract(&d->reader, p->number, buf_bytes(&d->key));
        change(d, old != NULL ? blob_bytes(old) : (struct bytes){0}, is_there ? &object : NULL);
        blob_unref(old);
    }
}

static void derive_partition(struct deriving *d, struct partition *p)
{
    d->partition = p;
    d->maker.number = p->number;
    d->reader.home = p->home;
    uint64_t step_bytes = d->ix->options.step_bytes;
    if (p->next.built_to < PLACE_END && d->ix->builds_now && d->built_bytes < step_bytes &&
        d->reader.status == STATUS_OK) {
        build(d, step_bytes);
        /* A build goes on after a start, so a halt for the damage would repeat without end. */
        if (d->reader.status != STATUS_OK) {
            d->reader.status = STATUS_OK;
            p->next.is_lost = p->has_met_damage = true;
            return;
        }
    }
    take_changes(d);
}

enum status indexes_derive(struct indexes *ix, struct store_derivation *batch)
{
    struct deriving d = {.maker.put = put,
                         .batch = batch,
                         .ix = ix,
                         .key = buf_empty(BUF_UNBOUNDED)};
    index_reader_init(&d.reader, ix->options.store, batch->before, &(struct keyspace){0});
    d.reader.newer = batch;
    index_each(index, ix)
    {
        if (!index->is_derived) {
            continue;
        }
        row_maker_init(&d.maker, index->schema);
        list_each(link, &index->partitions) {
            if (!partition_of(link)->next.is_lost) {
                derive_partition(&d, partition_of(link));
            }
        }
        row_maker_deinit(&d.maker);
    }
    put_states(&d, false);
    buf_deinit(&d.key);
    index_reader_deinit(&d.reader);
    return d.reader.status;
}
