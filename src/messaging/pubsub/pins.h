/*
 * A client in Cluster mode listens to one key, or one hash tag, only at its master. Nothing tells
 * it when the slot leaves, so such a subscription is pinned to the slot (SLOTS-5).
 */
#ifndef PUBSUB_PINS_H
#define PUBSUB_PINS_H

#include "messaging/pubsub/pubsub.h"

/* Returns the slot whose key events the topic asks for, or SLOT_COUNT. */
uint16_t topic_key_slot(struct topic_name topic);
/* The subscription must exist. It gets that slot's key events whatever subscriber.slots says. */
void pubsub_pin(struct pubsub *p, struct subscriber *s, struct topic_name topic, uint16_t slot);

#endif
