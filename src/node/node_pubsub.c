/* This file connects src/messaging/pubsub to the node. */
#include "base/endian.h"
#include "model/format/state_row.h"
#include "node/node_internal.h"

/* Leaders announce their counts of commits at most this often. */
#define ANNOUNCE_MS 50u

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
        .group_count = &node->slots.group_count,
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

static void announce_commits(struct node *node)
{
    group_set_each(g, &node->held) {
        if (g != 0 && replica_is_settled(node->groups[g].replica)) {
            struct commit_order order = shard_commit_order(node->groups[g].shard);
            struct group_commits commits = {g,
                                            order.count,
                                            node->slots.parents[g],
                                            order.parent_count};
            pubsub_announce_commits(node->pubsub, &commits);
        }
    }
}

void node_pubsub_flush(struct node *node, uint64_t now_us)
{
    if (now_us >= node->announce_us && node->cluster.level >= LEVEL_COMMIT_ORDER &&
        node->cluster.has_started_groups) {
        node->announce_us = now_us + (uint64_t)ANNOUNCE_MS * MS_US;
        announce_commits(node);
    }
    pubsub_flush(node->pubsub);
}
