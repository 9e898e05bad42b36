/*
 * Fuzzes what a node with a tracking client and a subscriber makes of the changes of another node.
 * It has a replica of group 1, and gets group 2 from there. The input is a series of messages, each
 * after a byte with its size. When all have left, no replica may be watched.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/mem.h"
#include "messaging/notify/tracking.h"
#include "replication/peer/channel.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void start_timer(struct env *env, struct env_timer *timer, uint64_t delay_ms)
{
    (void)env;
    (void)timer;
    (void)delay_ms;
}

static struct notify_replica look(void *owner, uint32_t group)
{
    (void)owner;
    return (struct notify_replica){.is_here = group == 1, .has_leader = true};
}

static void watch(void *owner, uint32_t group, struct changes *out)
{
    ensure(group == 1);
    *(struct changes **)owner = out;
}

static bool is_staying(void *owner, uint32_t group, uint32_t node)
{
    (void)owner;
    (void)group;
    return node == 1;
}

static uint32_t source(void *owner, uint32_t group, uint32_t attempt)
{
    (void)owner;
    (void)attempt;
    ensure(group == 2);
    return 2;
}

static bool has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)class;
    (void)owner;
    (void)node;
    (void)is_late;
    return true;
}

static void send_to(void *owner,
                    uint32_t node,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    (void)class;
    (void)owner;
    (void)body;
    ensure(node == 2 && head.size > 1);
}

static struct channels channels = {.has_room = has_room, .send = send_to};

static bool on_deliver(struct subscriber *subscriber, struct buf *frame)
{
    (void)subscriber;
    ensure(frame->size > 0 && frame->data[frame->size - 1] == '\n');
    return true;
}

static void on_drop(struct subscriber *subscriber)
{
    (void)subscriber;
}

static const struct pubsub_events events = {.deliver = on_deliver, .disconnect = on_drop};

/* A gap drops the subscriber and voids the mark, so both are renewed for each message. */
static void take(struct notify *n, struct pubsub *p, struct tracker *t, struct bytes message)
{
    struct subscriber subscriber = {0};
    pubsub_subscribe(p, &subscriber, (struct topic_name){TOPIC_PATTERN, bytes_of_text("*")});
    uint64_t read = tracker_begin_read(t);
    tracker_mark(t, bytes_of_text("a"));
    /* The allocation has the exact size, so that AddressSanitizer catches any overread. */
    uint8_t *copy =
        memcpy(mem_alloc(message.size > 0 ? message.size : 1), message.data, message.size);
    enum status status =
        channels_received(&channels, MESSAGE_CHANGES, 2, bytes_of(copy, message.size));
    ensure(status == STATUS_OK || status == STATUS_MALFORMED);
    mem_free(copy);
    notify_flush(n);
    tracker_end_read(t, read, 1);
    pubsub_leave(p, &subscriber);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct env_ops ops = {.timer_start = start_timer};
    static const uint64_t flags = EVENTS_ALL | EVENTS_NEW | EVENTS_KEYSPACE | EVENTS_KEYEVENT;
    static const uint8_t resp = 3;
    struct env env = {.ops = &ops};
    struct changes *watched = NULL;
    struct subscriber client = {0};
    struct pubsub *p =
        pubsub_create(&(struct pubsub_options){.events = &events, .node = 1, .node_count = 1});
    static const struct slot_table slots = {.group_count = 2, .group_max = 3};
    struct notify *n = notify_create(&(struct notify_options){
        .env = &env,
        .pubsub = p,
        .events = &events,
        .event_flags = &flags,
        .slots = &slots,
        .look = look,
        .watch = watch,
        .source = source,
        .is_staying = is_staying,
        .channels = &channels,
        .owner = (void *)&watched,
    });
    /* The size of the input decides which of the two protocols the source is asked in. */
    channels_connected(&channels, 2, size % 2 != 0 ? LEVEL_FAREWELL : LEVEL_CHANGES);
    struct tracker *t = tracker_create(n, &(struct tracked_client){1, &client, &resp});
    tracker_start(t, 0, 0);
    tracker_add_prefix(t, bytes_of_text("b"));
    notify_flush(n);
    for (size_t at = 0; at < size && data[at] < size - at; at += 1 + (size_t)data[at]) {
        take(n, p, t, bytes_of(data + at + 1, data[at]));
    }
    channels_disconnected(&channels, 2);
    tracker_destroy(t);
    notify_flush(n);
    ensure(watched == NULL);
    notify_destroy(n);
    pubsub_destroy(p);
    return 0;
}
