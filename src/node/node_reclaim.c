/*
 * Brings room back on a full disk. What clients delete takes as much as before until the engine
 * compacts it, and by itself it would do so only behind new writes, which are refused.
 *
 *     IDLE ─enough was deleted─► SYNCING ─the deletions are in the engine's files─► COMPACTING
 *       ▲                                                     nothing is left to give back │
 *       └─────────────────────────────────────────────────────────────────────────────────◄┘
 */
#include "base/assert.h"
#include "node/node_internal.h"

/* Less than this part of the reserve would not bring writes back: the disk stays full. */
#define DELETED_PART 8u
/* Looks at the disk: so long it goes on when writes are back, */
#define LOOKS_WITH_SPACE_MAX (60000u / DISK_WATCH_MS)
/* and so long a full disk waits for clients to delete something, should nobody know what was. */
#define LOOKS_UNKNOWN (2000u / DISK_WATCH_MS)

void node_reclaim_init(struct node *node)
{
    buf_init(&node->reclaim.drops, SIZE_MAX / 2);
    node->reclaim.is_unknown = true;
}

void node_reclaim_recount(struct node *node)
{
    node->reclaim.bytes_deleted -= node->stats.bytes_deleted;
    node->reclaim.databases_flushed -= node->stats.databases_flushed;
}

static bool was_enough_deleted(const struct node *node)
{
    const struct reclaim *r = &node->reclaim;
    return (r->is_unknown && r->looks_alike > LOOKS_UNKNOWN) ||
           node->stats.databases_flushed != r->databases_flushed ||
           node->stats.bytes_deleted - r->bytes_deleted > node->disk.reserve / DELETED_PART;
}

static void begin(struct node *node)
{
    struct reclaim *r = &node->reclaim;
    reached("node: room of what was deleted is wanted back");
    r->state = RECLAIM_SYNCING;
    r->is_unknown = false;
    r->bytes_deleted = node->stats.bytes_deleted;
    r->databases_flushed = node->stats.databases_flushed;
    /* One that is under way may have begun before the last deletion. */
    r->syncs = node->store.stats.syncs + (node->store.is_syncing ? 2 : 1);
    store_sync_soon(&node->store);
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].shard != NULL) {
            shard_flushed_rows(node->groups[g].shard, &r->drops);
        }
    }
}

/*
 * For a while also when writes are back, or the disk would soon be full again. But where clients
 * write all the time something is always left, and to have the engine take each write down at once
 * would write the whole store anew, again and again: the rest waits until the disk is full.
 */
static bool is_all_back(struct node *node)
{
    struct reclaim *r = &node->reclaim;
    return (r->is_full || r->looks_alike < LOOKS_WITH_SPACE_MAX) &&
           store_compact(&node->store, &r->drops);
}

void node_reclaim(struct node *node)
{
    struct reclaim *r = &node->reclaim;
    if (r->looks == node->disk.looks) {
        return;
    }
    r->looks = node->disk.looks;
    bool is_full = disk_watch_is_full(&node->disk);
    r->looks_alike = is_full == r->is_full ? r->looks_alike + 1 : 0;
    r->is_full = is_full;
    switch (r->state) {
    case RECLAIM_IDLE:
        if (is_full && was_enough_deleted(node)) {
            begin(node);
        }
        return;
    case RECLAIM_SYNCING:
        if (node->store.stats.syncs >= r->syncs) {
            r->state = RECLAIM_COMPACTING;
        }
        return;
    case RECLAIM_COMPACTING:
        if (is_all_back(node)) {
            reached("node: room of what was deleted is back");
            r->state = RECLAIM_IDLE;
        }
        return;
    }
}
