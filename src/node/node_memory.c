/* This file keeps all groups of a small node together within their shares of memory (MEM-1). */
#include "base/env/shares.h"
#include "node/node_internal.h"

bool node_has_memory_for_entries(const void *owner)
{
    const struct node *node = owner;
    uint64_t bytes = 0;
    group_set_each(g, &node->held) {
        bytes += replica_arriving_bytes(node->groups[g].replica);
    }
    return bytes <= memory_share(node->env, SHARE_UNAPPLIED);
}

/* Each group keeps its newest entry however large, and frees others only when it writes again. */
static void shed_entries(struct node *node)
{
    uint64_t most = memory_share(node->env, SHARE_KEPT_ENTRIES);
    uint64_t bytes = 0;
    group_set_each(g, &node->held) {
        const struct replica *r = node->groups[g].replica;
        bytes += replica_memory(r) - replica_pending_bytes(r);
    }
    group_set_each(g, &node->held) {
        if (bytes > most) {
            replica_shed_payloads(node->groups[g].replica);
        }
    }
}

void node_memory_flush(struct node *node)
{
    if (memory_is_small(node->env)) {
        shed_entries(node);
    }
}
