/* This file tells evict/recency.h which nodes need to know of a key's uses. */
#include "model/evict/recency.h"
#include "node/node_internal.h"

/* Learners are among them, because they answer OBJECT and may soon lead. */
static uint32_t holders(void *owner, uint16_t slot, const uint32_t **out_nodes)
{
    const struct node *node = owner;
    const struct router_group *group = &node->groups[node->slots.owners[slot]];
    *out_nodes = group->nodes;
    return group->node_count;
}

void node_recency_create(struct node *node)
{
    struct recency_options options = {
        .env = node->env,
        .channels = &node->channels,
        .node = node->cluster.identity.number,
        .table_bytes = node->options.config.cache_memory / RECENCY_CACHE_PART,
        .holders = holders,
        .owner = node,
    };
    node->recency = recency_create(&options);
}

static bool has_node(const struct router_group *group, uint32_t number)
{
    for (uint32_t i = 0; i < group->node_count; i++) {
        if (group->nodes[i] == number) {
            return true;
        }
    }
    return false;
}

/* The child of a split starts on the nodes of its parent, which know its keys already. */
void node_recency_share(struct node *node, uint32_t number)
{
    const struct map_group *row = &node->cluster.map->groups[number];
    const struct router_group *group = &node->groups[number];
    if (number == NODE_GROUP_METADATA || !has_node(group, node->cluster.identity.number)) {
        return;
    }
    for (uint32_t i = 0; i < row->count; i++) {
        if (!has_node(group, row->replicas[i].node)) {
            recency_share(node->recency, row->replicas[i].node);
        }
    }
}
