/* This file connects src/messaging/pubsub to the node. */
#include "base/endian.h"
#include "node/node_internal.h"

void node_pubsub_create(struct node *node)
{
    struct pubsub_options options = {
        .env = node->env,
        .channels = &node->channels,
        .events = server_pubsub_events(),
        .node = node->cluster.identity.number,
        .node_count = node->cluster.map->node_count,
        .start_number = node->cluster.identity.start_number,
        .nonce = env_random(node->env) | 1,
        .level = &node->cluster.level,
        .timeout_ms = router_request_timeout_ms(node->router),
        .excuses_full_links =
            router_request_timeout_ms(node->router) >= ROUTER_REQUEST_TIMEOUT_MS_DEFAULT,
        .hash_seed = get_u64_le(node->cluster.identity.node),
        .take_setting = remembered_take_events,
        .owner = &node->server.remembered,
        .capacity = {&node->settings.max_clients, &node->cluster.level},
    };
    node->pubsub = pubsub_create(&options);
    node->scripts.pubsub = node->pubsub;
    node->cluster.pubsub = node->pubsub;
    cluster_map_count_nodes(&node->cluster);
}
