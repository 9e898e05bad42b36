#include "cluster/disk/background.h"

#include "base/assert.h"
#include "base/numbers.h"

/* A write-back is urgent once the next one is half due. */
#define BUFFERED_PERCENT_URGENT 50u

static void count_requests(struct background *b, uint64_t requests, uint64_t now_us)
{
    bool are_many = requests >= b->requests + BACKGROUND_REQUESTS;
    if (are_many || now_us - b->counted_us >= BACKGROUND_REQUESTS_US) {
        b->has_clients = are_many;
        b->requests = requests;
        b->counted_us = now_us;
    }
}

void background_update(struct background *b, const struct background_facts *f, uint64_t now_us)
{
    count_requests(b, f->requests + f->written_bytes / BACKGROUND_REQUEST_BYTES, now_us);
    if (!f->is_writing) {
        b->rested_us = now_us;
    }
    if (!(b->has_clients || f->is_receiving) || f->is_pressed) {
        b->write_share = b->tidy_share = YIELD_SHARE_FULL;
        return;
    }
    uint64_t surplus = f->segments - MIN(f->segments, f->segments_max);
    unsigned for_log = yield_share_for(2 * surplus, f->segments_max);
    unsigned for_time = yield_share_for(now_us - b->rested_us, BACKGROUND_WRITING_US);
    unsigned for_rows = yield_share_for(f->buffered_percent, BUFFERED_PERCENT_URGENT);
    b->tidy_share = MAX(for_log, for_rows);
    unsigned least = MAX(for_time, b->has_clients ? YIELD_SHARE_MIN : BACKGROUND_RECEIVING_SHARE);
    b->write_share = f->is_awaited ? YIELD_SHARE_FULL : MAX(b->tidy_share, least);
    if (b->tidy_share == YIELD_SHARE_FULL) {
        reached("node: a debt makes background work urgent");
    }
}
