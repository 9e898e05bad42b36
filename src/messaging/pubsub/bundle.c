/*
 * Visiting a subscriber costs far more than copying a message, because its connection is seldom in
 * the CPU's cache. So consecutive messages of one topic gather in a bundle, and each subscriber is
 * visited once for all of them. The bundle is delivered before anything else happens to
 * subscribers, and at the latest when the turn ends (PUBSUB-12).
 */
#include "base/assert.h"
#include "messaging/pubsub/pubsub_internal.h"

#define BUNDLE_BYTES_MAX (16u * KIB)
#define BUNDLED_MESSAGE_BYTES_MAX (2u * KIB)

bool bundle_takes(const struct pubsub *p, const struct topic *t, size_t message_bytes)
{
    return p->options.events->speaks_resp2 != NULL && !p->is_stopped &&
           topic_count_at(t, p->options.node) > 1 &&
           t->id.name.size + message_bytes <= BUNDLED_MESSAGE_BYTES_MAX;
}

uint64_t bundle_add(struct pubsub *p, struct topic *t, struct bytes channel, struct bytes text)
{
    struct bundle *b = &p->bundle;
    if (b->topic != t || b->resp3.size >= BUNDLE_BYTES_MAX) {
        pubsub_deliver_bundle(p);
    }
    size_t before = b->resp3.size;
    subscribers_write_frame(&b->resp3, t, channel, text);
    struct bytes frame = bytes_from(buf_bytes(&b->resp3), before);
    buf_append_bytes(&b->resp2, frame);
    b->resp2.data[before] = '*';
    if (b->topic != NULL) {
        reached("pubsub: messages share a bundle");
    }
    b->topic = t;
    /* This turn may be past its pubsub_flush. */
    env_timer_start_if_idle(p->options.env, &p->again, 0);
    /* It counts in full, because steps also bound the output that a turn adds. */
    return topic_count_at(t, p->options.node) * (PUBSUB_DELIVERY_STEPS + frame.size);
}

void pubsub_deliver_bundle(struct pubsub *p)
{
    struct bundle *b = &p->bundle;
    if (b->topic != NULL) {
        subscribers_give_bundle(p, b);
        b->topic = NULL;
        b->resp2.size = b->resp3.size = 0;
    }
}
