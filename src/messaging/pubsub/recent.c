/*
 * This file keeps the latest messages of this process, which its introductions repeat. They lie in
 * two batches, so that the older ones can be forgotten without moving the others.
 */
#include "messaging/pubsub/pubsub_internal.h"

void recent_init(struct recent *r)
{
    *r = (struct recent){.batch_us = PUBSUB_GRACE_MS * MS_US};
    buf_init(&r->older.records, BUF_UNBOUNDED);
    buf_init(&r->newer.records, BUF_UNBOUNDED);
}

void recent_deinit(struct recent *r)
{
    buf_deinit(&r->older.records);
    buf_deinit(&r->newer.records);
}

static void begin_batch(struct recent *r, uint64_t now_us)
{
    struct buf spare = r->older.records;
    bool is_busy = r->newer.records.size > PUBSUB_BYTES_KEPT;
    buf_clear(&spare, is_busy ? 2 * PUBSUB_RECENT_BYTES : PUBSUB_BYTES_KEPT);
    r->older = r->newer;
    r->newer = (struct recent_batch){.records = spare, .begun_us = now_us};
}

void recent_add(struct recent *r, struct bytes record, uint64_t now_us)
{
    if (record.size > PUBSUB_RECENT_BYTES) {
        /* What an introduction repeats must reach up to the last message without a gap. */
        recent_deinit(r);
        recent_init(r);
        return;
    }
    if (r->newer.count == 0 || now_us - r->newer.begun_us >= r->batch_us ||
        r->newer.records.size + record.size > PUBSUB_RECENT_BYTES) {
        begin_batch(r, now_us);
    }
    buf_append_bytes(&r->newer.records, record);
    r->newer.count++;
}

uint64_t recent_append(const struct recent *r, uint64_t now_us, uint64_t most, struct buf *out)
{
    const struct recent_batch *batches[] = {&r->older, &r->newer};
    uint64_t left = r->older.count + r->newer.count;
    uint64_t count = 0;
    for (size_t i = 0; i < COUNT_OF(batches); i++) {
        struct bytes records = buf_bytes(&batches[i]->records);
        uint64_t kept = batches[i]->count;
        for (struct pubsub_record sent; left > most && pubsub_record_take(&records, &sent);) {
            left--;
            kept--;
        }
        if (now_us - batches[i]->begun_us < 2 * r->batch_us) {
            buf_append_bytes(out, records);
            count += kept;
        }
    }
    return count;
}
