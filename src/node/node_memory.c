/* This file keeps all groups of a small node together within their shares of memory (MEM-1). */
#include "base/env/shares.h"
#include "node/node_internal.h"

/* A group may take at least this part of the room for locks before the node looks again. */
#define LOCK_ROOM_PARTS 4u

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

/*
 * Locks may crowd in one group, so no group has a fixed part. Each may grow by a part of what is
 * free, because the entries of several may be under way at once (MEM-8).
 */
static void share_lock_memory(struct node *node)
{
    uint64_t share = memory_least_share(node->env, SHARE_LOCKS);
    uint64_t used = 0;
    uint64_t parts = 0;
    group_set_each(g, &node->held) {
        used += shard_lock_memory(node->groups[g].shard);
        parts += g > 0 && parts < LOCK_ROOM_PARTS ? 1 : 0;
    }
    uint64_t more = used < share ? (share - used) / MAX(parts, 1) : 0;
    uint64_t excess = used > share ? used - share : 0;
    group_set_each(g, &node->held) {
        struct shard *s = node->groups[g].shard;
        uint64_t own = shard_lock_memory(s);
        shard_allow_locks(s, own + more - MIN(own, excess));
    }
}

void node_memory_flush(struct node *node)
{
    if (memory_is_any_small(node->env)) {
        share_lock_memory(node);
    }
    if (memory_is_small(node->env)) {
        shed_entries(node);
    }
}
