/* This file shows whether the cluster loads, and sees to it that no load stays between phases. */
#include "base/level.h"
#include "format/loading.h"
#include "node/node_internal.h"

struct bytes node_loading(const struct node *node)
{
    group_set_each(g, &node->held) {
        const struct loading_state *load = shard_loading_state(node->groups[g].shard);
        if (loading_is_closed(load)) {
            return loading_id(&load->order);
        }
    }
    return bytes_of_text("");
}

void node_loading_flush(struct node *node)
{
    const struct shard *shard = node->groups[NODE_GROUP_METADATA].shard;
    if (shard != NULL && loading_is_unsettled(shard_loading_state(shard)) &&
        node->cluster.state == NODE_STATE_RUNNING && node->cluster.level >= LEVEL_BACKUP &&
        replica_is_leader(node->groups[NODE_GROUP_METADATA].replica)) {
        catalog_settle_load(node->catalog);
    }
}
