/* This file connects src/pubsub to the node's peers. */
#include "base/assert.h"
#include "base/endian.h"
#include "node/node_internal.h"

/*
 * No publisher waits for a late node, so its queue would grow until this node is over its memory
 * budget and stops all clients. All late nodes together get a quarter of that budget.
 */
bool node_pubsub_has_room(void *owner, uint32_t number, bool is_late)
{
    const struct node *node = owner;
    uint64_t queued = peers_queued_bytes(node->peers, number, PEER_BULK);
    uint32_t others = is_late ? map_count_nodes(node->map) - 1 : 1;
    uint64_t share = node->server.options.buffer_memory / 4 / (others > 0 ? others : 1);
    return peers_is_connected(node->peers, number) && queued < PEER_WINDOW_BYTES &&
           (!is_late || (queued < share && queued < PEER_WINDOW_BYTES / 2));
}

static void send_to(void *owner, uint32_t number, struct bytes head, struct bytes body)
{
    struct node *node = owner;
    struct bytes parts[] = {head, body};
    bool is_queued = peers_send(node->peers, number, PEER_BULK, parts, body.size > 0 ? 2 : 1);
    ensure(is_queued);
}

void node_pubsub_create(struct node *node)
{
    struct pubsub_options options = {
        .env = node->env,
        .events = server_pubsub_events(),
        .node = node->identity.number,
        .node_count = node->map->node_count,
        .start_number = node->identity.start_number,
        .nonce = env_random(node->env) | 1,
        .level = &node->level,
        .timeout_ms = router_request_timeout_ms(node->router),
        .hash_seed = get_u64_le(node->identity.node),
        .event_flags = &node->settings.event_flags,
        .has_room = node_pubsub_has_room,
        .send = send_to,
        .owner = node,
    };
    node->pubsub = pubsub_create(&options);
    node->scripts.pubsub = node->pubsub;
    node_map_count_nodes(node);
}

void node_pubsub_connected(struct node *node, const struct peer_hello *hello)
{
    uint32_t own = node_level_newest(node);
    uint32_t level = hello->level_newest < own ? hello->level_newest : own;
    if (level >= LEVEL_PUBSUB) {
        pubsub_connected(node->pubsub, hello->number, level);
    }
}
