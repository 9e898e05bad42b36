/* This file carries maxmemory and its policy between the node's options, its copy and its groups.
 */
#include "base/level.h"
#include "model/evict/census.h"
#include "model/evict/recency.h"
#include "node/node_internal.h"
#include "shard/evict/eviction.h"

/*
 * No key may be evicted by a line that earlier builds have ignored, or that a joining node happens
 * to bring along (EVICT-5).
 */
static bool inherits_options(const struct node *node)
{
    const struct identity *identity = &node->cluster.identity;
    return node->cluster.state == NODE_STATE_JOINING ||
           (identity->is_formed && identity->start_number > 1 && identity->level < LEVEL_EVICTION &&
            !node->options.is_maxmemory_flag);
}

void node_limit_start(struct node *node)
{
    bool are_inherited = inherits_options(node);
    settings_set_options(&node->services.settings,
                         &node->options.maxmemory,
                         node->options.maxmemory_binary,
                         are_inherited);
    /* A client that connects at once shall see what the node was started with. */
    if (!are_inherited && node->options.maxmemory.named != 0) {
        node->maxmemory_shown = evict_settings_changed(&node->maxmemory, &node->options.maxmemory);
    }
}

void node_limit_flush(struct node *node)
{
    if (node->cluster.state != NODE_STATE_RUNNING) {
        return;
    }
    group_set_each(g, &node->held) {
        struct shard *shard = node->groups[g].shard;
        const struct evict_settings *own = shard_limit(shard);
        if (own->version > node->maxmemory.version) {
            settings_adopt(&node->services.settings, own);
        } else if (own->version < node->maxmemory.version &&
                   (g != NODE_GROUP_METADATA || node->cluster.may_have_lost)) {
            shard_offer_limit(shard, &node->maxmemory);
        }
    }
    if (node->maxmemory.version > 0 || (node->maxmemory_shown.version > 0 &&
                                        cluster_level_possible(&node->cluster) < LEVEL_EVICTION)) {
        node->maxmemory_shown = node->maxmemory;
    }
    if (node->maxmemory_shown.version > node->maxmemory.version &&
        cluster_level_possible(&node->cluster) < LEVEL_HISTORY) {
        node->maxmemory_shown.history = (struct history_settings){0};
    }
    recency_set_policy(node->recency, node->maxmemory.policy);
    settings_bring_options(&node->services.settings);
}

/* A child that the slot table lacks may have been born with older settings. */
bool node_has_limit(void *cluster, uint32_t group, uint64_t version)
{
    const struct node *node = container_of((struct cluster *)cluster, struct node, cluster);
    const struct shard *shard = node->groups[group].shard;
    return shard != NULL && shard_limit(shard)->version >= version &&
           shard_range_version(shard) == node->slots.versions[group];
}

bool node_is_out_of_memory(const struct node *node)
{
    return node->census != NULL && census_is_exhausted(node->census);
}

uint64_t node_limit_share(const struct node *node)
{
    uint64_t slots = 0;
    group_set_each(g, &node->held) {
        slots += (uint64_t)(node->slots.ranges[g].end - node->slots.ranges[g].first);
    }
    return node->maxmemory.max_bytes / SLOT_COUNT * slots;
}
