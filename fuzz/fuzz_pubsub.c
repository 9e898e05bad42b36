/*
 * Fuzzes what a node makes of the pub/sub messages of another. The input is a series of messages,
 * each after a byte with its size. When that node is gone, none of its topics may be left.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "messaging/pubsub/pubsub.h"
#include "replication/peer/channel.h"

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

static void start_timer(struct env *env, struct env_timer *timer, uint64_t delay_ms)
{
    (void)env;
    (void)timer;
    (void)delay_ms;
}

static uint64_t now_us(struct env *env)
{
    (void)env;
    return 1;
}

static bool has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)class;
    (void)owner;
    (void)node;
    (void)is_late;
    return true;
}

/* Whatever this node has been told, it says only what another can read. */
static void send_to(void *owner,
                    uint32_t node,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    (void)class;
    struct pubsub_record record;
    (void)owner;
    (void)node;
    (void)head;
    while (pubsub_record_take(&body, &record)) {
    }
    ensure(body.size == 0);
}

static struct channels channels = {.has_room = has_room, .send = send_to};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct pubsub_events events = {.deliver = on_deliver, .disconnect = on_drop};
    static const struct env_ops ops = {.timer_start = start_timer, .now_us = now_us};
    static const uint32_t level = LEVEL_NEWEST;
    const struct topic_name all = {TOPIC_PATTERN, bytes_of_text("*")};
    struct env env = {.ops = &ops};
    struct pubsub *p = pubsub_create(&(struct pubsub_options){
        .env = &env,
        .events = &events,
        .node = 1,
        .node_count = 2,
        .start_number = 1,
        .nonce = 1,
        .level = &level,
        .channels = &channels,
    });
    struct subscriber s = {0};
    channels_connected(&channels, 2, level);
    pubsub_publish(p, (struct topic_name){TOPIC_CHANNEL, all.name}, all.name);
    for (size_t at = 0; at < size && data[at] < size - at; at += 1 + (size_t)data[at]) {
        /* A gap drops the subscriber, so it is renewed for each message. */
        pubsub_leave(p, &s);
        pubsub_subscribe(p, &s, all);
        /* The allocation has the exact size, so that AddressSanitizer catches any overread. */
        uint8_t *copy = memcpy(mem_alloc(data[at] > 0 ? data[at] : 1), data + at + 1, data[at]);
        enum status status =
            channels_received(&channels, MESSAGE_PUBSUB, 2, bytes_of(copy, data[at]));
        ensure(status == STATUS_OK || status == STATUS_MALFORMED);
        mem_free(copy);
        pubsub_flush(p);
    }
    channels_disconnected(&channels, 2);
    pubsub_leave(p, &s);
    while (!pubsub_has_reached(p, pubsub_ticket(p))) {
        pubsub_flush(p);
    }
    for (enum topic_kind kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
        ensure(pubsub_topic_count(p, kind) == 0);
    }
    pubsub_destroy(p);
    return 0;
}
