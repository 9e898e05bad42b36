#include "shard/snapshot/rows.h"

#include "base/assert.h"
#include "base/endian.h"
#include "base/level.h"
#include "model/data/row.h"
#include "model/keyspace/bands.h"

/* These offsets refer to a key without group and generation, which starts with the row kind. */
#define KEY_DATABASE 1u
#define KEY_EPOCH 2u
#define KEY_SPACE_BYTES (ROW_KEY_SPACE_BYTES - ROW_GENERATION_BYTES)

static unsigned part_of(unsigned kind, unsigned database)
{
    return SNAPSHOT_PART_HEAD + 1 + kind * DATABASES_STORED + database;
}

void snapshot_rows_expect(struct snapshot_rows *r, const struct state_row *row)
{
    r->missing[SNAPSHOT_PART_HEAD] = 0;
    r->missing[SNAPSHOT_PART_HISTORY] = history_rows(&row->history);
    r->history_next = history_row_of(row->history.start);
    r->heads_said = row->heads;
    r->are_heads_said = row->level >= LEVEL_DELETIONS;
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        r->epochs[i] = row->databases[i].epoch;
        r->is_counted[i] = database_is_counted(&row->databases[i]);
        r->missing_bytes[i] = row->databases[i].bytes;
        for (unsigned kind = 0; kind < DATABASE_KINDS; kind++) {
            r->missing[part_of(kind, i)] = database_rows(&row->databases[i], kind);
        }
    }
}

static void count_head(struct head_rows *heads, uint8_t kind)
{
    heads->client_sessions += kind == ROW_KIND_CLIENT_SESSION ? 1 : 0;
    heads->leases += kind == ROW_KIND_LEASE ? 1 : 0;
    heads->txn += kind == ROW_KIND_TXN ? 1 : 0;
    heads->deletions += kind == ROW_KIND_DELETIONS ? 1 : 0;
}

static bool count_history(struct snapshot_rows *r, struct bytes key)
{
    struct buf next = buf_empty(ROW_KEY_HISTORY_BYTES);
    row_key_append_history(&next, &(struct keyspace){0}, r->history_next);
    bool is_next = r->missing[SNAPSHOT_PART_HISTORY] > 0 &&
                   bytes_equal(key, bytes_from(buf_bytes(&next), ROW_GENERATION_BYTES));
    buf_deinit(&next);
    r->missing[SNAPSHOT_PART_HISTORY] -= is_next ? 1 : 0;
    r->history_next += is_next ? 1 : 0;
    return is_next;
}

bool snapshot_rows_count(struct snapshot_rows *r, struct bytes key)
{
    if (key.size == 0) {
        return false;
    }
    if (key.data[0] < ROW_KIND_OBJECT) {
        count_head(&r->heads, key.data[0]);
        return true;
    }
    if (key.data[0] == ROW_KIND_HISTORY) {
        return count_history(r, key);
    }
    unsigned kind = 0;
    while (kind < DATABASE_KINDS && database_kind(kind) != key.data[0]) {
        kind++;
    }
    if (kind == DATABASE_KINDS || key.size < KEY_SPACE_BYTES ||
        key.data[KEY_DATABASE] >= DATABASES_STORED) {
        return false;
    }
    unsigned database = key.data[KEY_DATABASE];
    uint64_t *missing = &r->missing[part_of(kind, database)];
    if (get_u32_be(key.data + KEY_EPOCH) != r->epochs[database] || *missing == 0) {
        return false;
    }
    (*missing)--;
    return true;
}

bool snapshot_rows_weigh(struct snapshot_rows *r, struct bytes row_key, const struct blob *row)
{
    const uint8_t *rest = row_key.data + ROW_GENERATION_BYTES;
    if (rest[0] != ROW_KIND_OBJECT || !r->is_counted[rest[KEY_DATABASE]]) {
        return true;
    }
    unsigned database = rest[KEY_DATABASE];
    struct keyspace space;
    struct object object;
    struct buf key;
    buf_init(&key, row_key.size);
    bool is_good = row_key_decode(row_key, &space, &key) == STATUS_OK &&
                   object_of_row(row, &object) == STATUS_OK;
    r->missing_bytes[database] -= is_good ? bands_bytes_of(buf_bytes(&key), &object) : 0;
    buf_deinit(&key);
    return is_good && (r->missing[part_of(0, database)] > 0 || r->missing_bytes[database] == 0);
}

bool snapshot_rows_has_head(const struct snapshot_rows *r)
{
    return !r->are_heads_said || head_rows_equal(&r->heads, &r->heads_said);
}

uint64_t snapshot_rows_missing(const struct snapshot_rows *r)
{
    uint64_t sum = 0;
    for (unsigned part = 0; part < SNAPSHOT_PARTS; part++) {
        sum += r->missing[part];
    }
    return sum;
}

unsigned snapshot_rows_next(const struct snapshot_rows *r, unsigned part)
{
    do {
        part++;
    } while (part < SNAPSHOT_PARTS && r->missing[part] == 0);
    return part;
}

void snapshot_rows_range(const struct snapshot_rows *r,
                         unsigned part,
                         struct keyspace home,
                         struct buf *out_from,
                         struct buf *out_to)
{
    ensure(part < SNAPSHOT_PARTS);
    buf_clear(out_from, SIZE_MAX);
    buf_clear(out_to, SIZE_MAX);
    if (part == SNAPSHOT_PART_HEAD) {
        uint16_t group = home.borrower != 0 ? home.borrower : home.group;
        uint32_t generation = home.borrower != 0 ? GENERATION_BIRTH : home.generation;
        row_key_append_generation(out_from, group, generation);
        row_key_append_head_end(out_to, group, generation);
        return;
    }
    if (part == SNAPSHOT_PART_HISTORY) {
        row_key_append_history(out_from, &home, r->history_next);
        row_key_append_history(out_to, &home, UINT64_MAX);
        return;
    }
    enum row_kind kind = database_kind((part - part_of(0, 0)) / DATABASES_STORED);
    home.database = (uint8_t)((part - part_of(0, 0)) % DATABASES_STORED);
    home.epoch = r->epochs[home.database];
    row_key_range(&home, kind, out_from, out_to);
}
