/* Sessions are the subscribers of src/pubsub. */
#ifndef GATEWAY_SESSION_PUBSUB_H
#define GATEWAY_SESSION_PUBSUB_H

#include "pubsub/pubsub.h"

/* Works like pubsub_create, but supplies the events, and allows bundles. */
struct pubsub *server_create_pubsub(const struct pubsub_options *options);

#endif
