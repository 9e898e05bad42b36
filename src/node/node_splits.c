/* This file tells the rooms that a group has split. */
#include <inttypes.h>

#include "node/node_internal.h"

void node_note_split(void *owner, uint32_t parent, uint32_t child)
{
    struct node *node = owner;
    node->stats.groups_split++;
    env_log(node->env,
            ENV_LEVEL_INFO,
            "split group=%" PRIu32 " child=%" PRIu32 " slot=%u",
            parent,
            child,
            (unsigned)node->slots.ranges[child].first);
    notify_group_split(node->notify, child);
    node_update_route(node, child);
    txn_add_group(node->txn, child);
    router_group_split(node->router, parent);
    node_waits_group_split(node, child);
    locker_group_split(node->locker);
}
