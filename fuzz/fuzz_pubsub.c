/*
 * Fuzzes what a node makes of the pub/sub messages of another. The input is a series of messages,
 * each after a byte with its size. When that node is gone, none of its topics may be left.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/mem.h"
#include "protocol/resp_reply.h"
#include "pubsub/pubsub.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool on_deliver(struct subscriber *s, struct buf *frame)
{
    size_t size = 0;
    (void)s;
    ensure(resp_reply_size(buf_bytes(frame), &size) == STATUS_OK && size == frame->size);
    return true;
}

static void on_drop(struct subscriber *s)
{
    (void)s;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct pubsub_events events = {.deliver = on_deliver, .drop = on_drop};
    struct pubsub *p =
        pubsub_create(&(struct pubsub_options){.events = &events, .node = 1, .node_count = 3});
    struct subscriber s = {0};
    pubsub_subscribe(p, &s, (struct topic_name){TOPIC_PATTERN, bytes_of_text("*")});
    for (size_t at = 0; at < size && data[at] < size - at; at += 1 + (size_t)data[at]) {
        /* The allocation has the exact size, so that AddressSanitizer catches any overread. */
        uint8_t *copy = memcpy(mem_alloc(data[at] > 0 ? data[at] : 1), data + at + 1, data[at]);
        enum status status = pubsub_received(p, 2, bytes_of(copy, data[at]));
        ensure(status == STATUS_OK || status == STATUS_MALFORMED);
        mem_free(copy);
    }
    pubsub_disconnected(p, 2);
    pubsub_leave(p, &s);
    for (enum topic_kind kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
        ensure(pubsub_topic_count(p, kind) == 0);
    }
    pubsub_destroy(p);
    return 0;
}
