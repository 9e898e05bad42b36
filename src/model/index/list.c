/* Extracts sort by the names of their keys, so the keys with a prefix are one range of them. */
#include "base/glob.h"
#include "base/protocol/resp_writer.h"
#include "model/index/internal.h"

/* A pattern that has more keys under its prefix is left to an ordinary scan, which takes steps. */
#define VISITED_MAX 262144u

void job_list(struct index_job *job)
{
    const struct index_question *q = &job->question;
    struct bytes prefix = glob_literal_prefix(q->text);
    struct buf keys = buf_empty(BUF_UNBOUNDED);
    struct store_cursor c;
    struct omap_item row;
    uint64_t count = 0;
    bool goes_on = true;
    index_cursor_init(&job->reader, &c);
    (void)index_row_begin(&c.from, job->number, INDEX_ROW_EXTRACT, prefix);
    store_append_end(&c.to, buf_bytes(&c.from));
    store_cursor_seek(&c);
    for (uint64_t visited = 0; goes_on && index_cursor_next(&job->reader, &c, &row); visited++) {
        struct bytes key = index_row_client_key(row);
        bool is_wanted = job_has_key(job, key) && glob_matches(q->text, key);
        bool is_due =
            is_wanted && expiry_has_come(extract_of(blob_bytes(row.value)).due_ms, q->due_ms);
        if (visited == VISITED_MAX || (is_due && q->hides_due) ||
            (is_wanted && (count == q->keys_max || keys.size > q->bytes_max))) {
            job->result.outcome = INDEX_FAILED;
            goes_on = false;
        } else if (is_due) {
            goes_on = job_note_due(job, key);
        } else if (is_wanted) {
            resp_write_bulk(&keys, key);
            count++;
        }
    }
    if (job->result.outcome == INDEX_DONE) {
        buf_move(&job->result.bytes, &keys);
        job->result.count = count;
    }
    store_cursor_deinit(&c);
    buf_deinit(&keys);
}
