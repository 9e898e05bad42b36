/* This file connects the indexes (model/index) to the store, the groups and the disk. */
#include "base/env/shares.h"
#include "node/node_internal.h"

#define DERIVED_BYTES_MAX (128u * MIB)
#define WASTED_DOCUMENTS_MIN 4096u
#define TIDY_AFTER_US (60u * SECOND_US)

static void list_groups(void *owner, struct buf *out)
{
    const struct node *node = owner;
    group_set_each(g, &node->held) {
        shard_list_for_indexes(node->groups[g].shard, out);
    }
}

enum status node_open_indexes(struct node *node, struct error *error)
{
    uint64_t step = node->options.step_work;
    struct indexes_options options = {
        .env = node->env,
        .store = &node->store,
        .stats = &node->stats,
        .step_bytes = step > 0 ? step : WORK_STEP,
        .derived_bytes_max =
            step > 0 ? step : MIN(memory_share(node->env, SHARE_INDEXING), DERIVED_BYTES_MAX),
        .wasted_documents_min = step > 0 ? 1 : WASTED_DOCUMENTS_MIN,
        .tidy_after_us = step > 0 ? SECOND_US : TIDY_AFTER_US,
        .list_groups = list_groups,
        .owner = node,
    };
    enum status s = indexes_open(&options, &node->indexes);
    return s == STATUS_OK
               ? s
               : node_add_hint(
                     node,
                     error_set(error, s, "%s: the indexes cannot be read", node->store_dir),
                     error);
}

bool node_will_derive(void *owner)
{
    return indexes_will_derive(((struct node *)owner)->indexes);
}

enum status node_derive(void *owner, struct store_derivation *d)
{
    return indexes_derive(((struct node *)owner)->indexes, d);
}

void node_indexes_flush(struct node *node)
{
    if (node->cluster.state == NODE_STATE_RUNNING) {
        timeseries_flush(&node->services.timeseries);
    }
    if (indexes_are_any(node->indexes)) {
        search_flush(&node->services.search);
        indexes_flush(node->indexes,
                      disk_has_spare(&node->disk) && node->cluster.state == NODE_STATE_RUNNING);
        node->cluster.indexes_lacking = 1000 - indexes_built_per_mille(node->indexes);
        node->cluster.have_indexes_met_damage = indexes_have_met_damage(node->indexes);
    } else {
        node->cluster.indexes_lacking = 0;
    }
}
