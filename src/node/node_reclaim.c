/*
 * This file reclaims space on a full disk. Deleted rows take space until the engine compacts them,
 * and on its own it compacts only after new writes, which a full disk refuses.
 *
 *     IDLE ─enough was deleted─► SYNCING ─the deletions are in the engine's files─► COMPACTING
 *       ▲                                                       nothing is left to reclaim │
 *       └─────────────────────────────────────────────────────────────────────────────────◄┘
 *
 * Further deletions lead from COMPACTING back to SYNCING, as a compaction may fit only with them.
 * A write or sync of the store that finds no space leads to SYNCING, too, even if the disk watch
 * has seen nothing, because the engine then pauses its compactions until it is asked for them. So
 * does a replica that has moved away, because a drained node gets no writes at all.
 */
#include "base/assert.h"
#include "data/row.h"
#include "node/node_internal.h"

/* Reclaiming less than 1/DELETED_PART of the reserve would leave the disk full anyway. */
#define DELETED_PART 8u
/* Compaction continues for this many disk checks after writes are accepted again. */
#define LOOKS_WITH_SPACE_MAX (60000u / DISK_WATCH_MS)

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

/* Pages are removed without being read, so a few of them may have freed any amount of space. */
static void mind_removed_pages(struct node *node)
{
    struct reclaim *r = &node->reclaim;
    struct shard_page_counts counts = node_page_counts(node);
    uint64_t pages = counts.pages + counts.garbage;
    r->is_unknown = r->is_unknown || pages < r->pages;
    r->pages = pages;
}

static bool was_enough_deleted(const struct node *node)
{
    const struct reclaim *r = &node->reclaim;
    return node->stats.databases_flushed != r->databases_flushed ||
           node->stats.bytes_deleted - r->bytes_deleted > node->disk.reserve / DELETED_PART;
}

static void append_retired_rows(uint16_t group, uint32_t generation_end, struct buf *drops)
{
    struct buf from;
    struct buf to;
    buf_init(&from, ROW_GENERATION_BYTES);
    buf_init(&to, ROW_GENERATION_BYTES);
    row_key_append_generation(&from, group, 0);
    row_key_append_generation(&to, group, generation_end);
    store_drops_append(drops, buf_bytes(&from), buf_bytes(&to));
    buf_deinit(&from);
    buf_deinit(&to);
}

static void begin(struct node *node)
{
    struct reclaim *r = &node->reclaim;
    reached("node: room of what was deleted is wanted back");
    r->state = RECLAIM_SYNCING;
    r->is_unknown = false;
    r->has_retired = false;
    r->bytes_deleted = node->stats.bytes_deleted;
    r->databases_flushed = node->stats.databases_flushed;
    /* A running sync does not count, as it may have begun before the last deletion. */
    r->syncs = node->store.stats.syncs + (node->store.is_syncing ? 2 : 1);
    store_sync_soon(&node->store);
    buf_clear(&r->drops, 0);
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].shard != NULL) {
            shard_flushed_rows(node->groups[g].shard, &r->drops);
        }
        if (node->seats[g].generation_end > 0) {
            append_retired_rows((uint16_t)g, node->seats[g].generation_end, &r->drops);
        }
    }
}

/*
 * Compaction continues for a while after writes resume, or the disk would soon be full again. But
 * under constant writes it never finishes, and pushing each write to the last LSM level would
 * rewrite the store over and over. So the rest waits until the disk is full again.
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
    mind_removed_pages(node);
    if (r->state != RECLAIM_SYNCING &&
        (r->refusals != node->store.stats.refusals || r->has_retired)) {
        begin(node);
    }
    switch (r->state) {
    case RECLAIM_IDLE:
        if (is_full && (r->is_unknown || was_enough_deleted(node))) {
            begin(node);
        }
        return;
    case RECLAIM_SYNCING:
        if (node->store.stats.syncs >= r->syncs) {
            r->state = RECLAIM_COMPACTING;
            r->refusals = node->store.stats.refusals;
            r->looks_alike = 0;
        }
        return;
    case RECLAIM_COMPACTING:
        if (is_all_back(node)) {
            reached("node: room of what was deleted is back");
            r->state = RECLAIM_IDLE;
        } else if (is_full && was_enough_deleted(node)) {
            begin(node);
        }
        return;
    }
}
