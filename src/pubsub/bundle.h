/* The messages of a turn may reach a subscriber in one piece (PUBSUB-12). */
#ifndef PUBSUB_BUNDLE_H
#define PUBSUB_BUNDLE_H

#include "pubsub/pubsub.h"

/* From now on deliver() may get several pushes at once, in the subscriber's protocol. */
void pubsub_allow_bundles(struct pubsub *p, bool (*speaks_resp2)(struct subscriber *s));
/* Delivers the messages that wait only for the end of the turn. */
void pubsub_deliver_bundle(struct pubsub *p);

#endif
