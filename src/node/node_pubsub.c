/* This file connects src/pubsub to the node. */
#include "base/endian.h"
#include "node/node_internal.h"

void node_pubsub_create(struct node *node)
{
    struct pubsub_options options = {
        .env = node->env,
        .channels = &node->channels,
        .events = server_pubsub_events(),
        .node = node->identity.number,
        .node_count = node->map->node_count,
        .start_number = node->identity.start_number,
        .nonce = env_random(node->env) | 1,
        .level = &node->level,
        .timeout_ms = router_request_timeout_ms(node->router),
        .hash_seed = get_u64_le(node->identity.node),
        .event_flags = &node->settings.event_flags,
    };
    node->pubsub = pubsub_create(&options);
    node->scripts.pubsub = node->pubsub;
    node_map_count_nodes(node);
}
