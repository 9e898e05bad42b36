/*
 * A check makes the rows that a group's keys should have in a partition, and adds up their hashes.
 * It then subtracts those of the rows that are there. Both passes read one snapshot, in steps.
 */
#include "base/yield.h"
#include "model/index/internal.h"

/* In a step, each row counts this much beyond its bytes. */
#define ROW_BYTES 256u

struct checking {
    struct row_maker maker;
    struct index_job *job;
    uint64_t bytes;
};

static uint64_t hash_row(struct checking *c, struct bytes key, struct bytes value)
{
    c->bytes += ROW_BYTES + key.size + value.size;
    yield_after_row(NULL, NULL);
    return omap_hash(value, omap_hash(key, 0));
}

static void expect(struct row_maker *m, struct bytes row_key, const struct bytes *value)
{
    struct checking *c = container_of(m, struct checking, maker);
    c->job->check.sum += hash_row(c, row_key, *value);
}

static void add_expected(struct checking *c, struct store_cursor *cursor, uint64_t end)
{
    struct index_job *job = c->job;
    struct buf key = buf_empty(BUF_UNBOUNDED);
    struct omap_item row;
    struct object object;
    uint64_t last = job->check.place;
    index_seek_objects(&job->reader, cursor, job->check.place, end);
    job->check.place = end;
    while (index_next_object(&job->reader, cursor, &row, &key, &object)) {
        if (c->bytes >= job->ix->options.step_bytes && row_key_place(row.key) != last) {
            job->check.place = row_key_place(row.key);
            break;
        }
        last = row_key_place(row.key);
        c->bytes += ROW_BYTES + row.value->size;
        bool is_covered = schema_covers(job->schema, buf_bytes(&key));
        struct bytes extract = row_maker_extract(&c->maker,
                                                 &job->reader.view,
                                                 buf_bytes(&key),
                                                 is_covered ? &object : NULL);
        if (extract.size > 0) {
            row_maker_change(&c->maker, buf_bytes(&key), (struct bytes){0}, extract);
        }
    }
    buf_deinit(&key);
}

/* Returns false if rows are left. The state is read only to meet damage before a start does. */
static bool subtract_stored(struct checking *c, struct store_cursor *cursor)
{
    struct index_job *job = c->job;
    struct omap_item row;
    (void)index_row_begin(&cursor->from, job->number, INDEX_ROW_EXTRACT, (struct bytes){0});
    (void)index_row_begin(&cursor->to, job->number, INDEX_ROW_STATE, bytes_of("", 1));
    if (job->check.next.size > 0) {
        buf_move(&cursor->from, &job->check.next);
    }
    store_cursor_seek(cursor);
    while (index_cursor_next(&job->reader, cursor, &row) &&
           row.key.data[INDEX_ROW_PREFIX_BYTES - 1] != INDEX_ROW_STATE) {
        if (c->bytes >= job->ix->options.step_bytes) {
            buf_append_bytes(&job->check.next, row.key);
            return false;
        }
        uint64_t hash = hash_row(c, row.key, blob_bytes(row.value));
        job->check.sum -= job_has_key(job, index_row_client_key(row)) ? hash : 0;
    }
    return true;
}

bool job_check_step(struct index_job *job)
{
    struct checking c = {.maker = {.number = job->number, .put = expect}, .job = job};
    struct store_cursor cursor;
    uint64_t end = (uint64_t)job->question.home.bounds.end << 32;
    index_cursor_init(&job->reader, &cursor);
    row_maker_init(&c.maker, job->schema);
    if (job->check.place < end) {
        add_expected(&c, &cursor, end);
    }
    bool are_keys_read = job->check.place == end && job->reader.status == STATUS_OK;
    bool is_done = are_keys_read && subtract_stored(&c, &cursor);
    job->check.has_met_damage = are_keys_read && job->reader.status != STATUS_OK;
    row_maker_deinit(&c.maker);
    store_cursor_deinit(&cursor);
    return is_done;
}
