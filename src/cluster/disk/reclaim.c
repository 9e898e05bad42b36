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
 * does a replica that has moved away, because a drained node gets no writes at all. And so does a
 * database that has lost most of its keys, because each SCAN would step over their deletions.
 */
#include "base/assert.h"
#include "cluster/disk/disk.h"
#include "model/keyspace/loans.h"

/* Reclaiming less than 1/DELETED_PART of the reserve would leave the disk full anyway. */
#define DELETED_PART 8u
/* Compaction continues for this many disk checks after writes are accepted again. */
#define LOOKS_WITH_SPACE_MAX (60000u / DISK_WATCH_MS)
/* A table that is being compacted cannot be removed, so that is tried again after so many checks.
 */
#define EARLY_LOOKS 8u
/* A seek steps over fewer deletions than this within some milliseconds. */
#define LOST_KEYS_MIN 8192u
/* Compacting may rewrite the whole store, so that must have at most so much for each lost key. */
#define LOST_KEY_BYTES (16u * KIB)
/* A queue may fill and drain all day, so compactions for lost keys take only this part of it. */
#define LOST_KEYS_TIME_PART 5u
#define REST_LOOKS_MAX ((uint64_t)LOST_KEYS_TIME_PART * LOOKS_WITH_SPACE_MAX)

void disk_reclaim_recount(struct disk *d)
{
    d->reclaim.bytes_deleted -= d->stats->bytes_deleted;
    d->reclaim.databases_flushed -= d->stats->databases_flushed;
}

void disk_reclaim_soon(struct disk *d)
{
    d->reclaim.is_wanted = true;
}

bool disk_is_reclaiming(const struct disk *d)
{
    return d->reclaim.is_wanted || d->reclaim.state != RECLAIM_IDLE;
}

/* Pages are removed without being read, so a few of them may have freed any amount of space. */
static void note_removed_pages(struct disk *d)
{
    struct reclaim *r = &d->reclaim;
    struct shard_page_counts counts = disk_page_counts(d);
    uint64_t pages = counts.pages + counts.garbage;
    r->is_unknown = r->is_unknown || pages < r->pages;
    r->pages = pages;
}

static uint64_t count_keys(const struct disk *d, uint8_t database)
{
    uint64_t keys = 0;
    group_set_each(g, d->held) {
        keys += shard_counts(d->groups[g].shard, database).keys;
    }
    return keys;
}

/*
 * Only a decline counts. Where new keys replace the deleted ones, their writes bring compactions.
 * A flush leaves one deletion for its whole range.
 */
static void note_lost_keys(struct disk *d)
{
    struct reclaim *r = &d->reclaim;
    if (r->entries == d->stats->entries_applied) {
        return;
    }
    r->entries = d->stats->entries_applied;
    bool has_flushed = r->flushes != d->stats->databases_flushed;
    r->flushes = d->stats->databases_flushed;
    for (uint8_t database = 0; database < LIMIT_DATABASES; database++) {
        uint64_t keys = count_keys(d, database);
        uint64_t *peak = &r->peak_keys[database];
        *peak = has_flushed && keys < *peak / 2 ? keys : MAX(*peak, keys);
        uint64_t lost = *peak - keys;
        if (lost >= MAX(keys, LOST_KEYS_MIN) &&
            lost >= store_disk_bytes(d->store) / LOST_KEY_BYTES) {
            r->has_lost_keys = true;
            *peak = keys;
        }
    }
}

static bool was_enough_deleted(const struct disk *d)
{
    const struct reclaim *r = &d->reclaim;
    return d->stats->databases_flushed != r->databases_flushed ||
           d->stats->bytes_deleted - r->bytes_deleted > d->watch.reserve / DELETED_PART;
}

bool disk_has_retired(const struct disk *d)
{
    const struct reclaim *r = &d->reclaim;
    return r->has_retired || (r->state != RECLAIM_IDLE && r->is_for_retired);
}

bool disk_has_deleted(const struct disk *d)
{
    const struct reclaim *r = &d->reclaim;
    return was_enough_deleted(d) || r->has_retired || r->is_wanted ||
           (r->state != RECLAIM_IDLE && r->is_for_deletions);
}

void disk_reclaim_deleted(struct disk *d)
{
    d->reclaim.is_wanted = d->reclaim.is_wanted || was_enough_deleted(d);
}

/* A birth state may yet be written, and no other generation of a child below it has rows. */
static void append_retired_rows(const struct disk *d, uint32_t group, struct buf *drops)
{
    uint32_t first = group > d->loans->founded_groups ? GENERATION_BIRTH + 1 : 0;
    loans_append_unlent(d->loans,
                        generation_order(group, first),
                        generation_order(group, d->generation_ends[group]),
                        drops);
}

/*
 * The sync may fit only once the rows of retired replicas are gone. They need not wait for it,
 * since the durable map already lacks those replicas (MOVE-1). The home of a loan must wait: after
 * a crash its child could replay entries on it.
 */
static void free_retired_early(struct disk *d)
{
    struct buf drops = buf_empty(BUF_UNBOUNDED);
    for (uint32_t g = 0; g < d->group_count; g++) {
        if (d->groups[g].replica == NULL) {
            loans_append_unlent(d->loans,
                                generation_order(g, loans_generation_floor(d->loans, g)),
                                generation_order(g, d->generation_ends[g]),
                                &drops);
        }
    }
    if (drops.size > 0) {
        (void)store_compact(d->store, &drops);
    }
    buf_deinit(&drops);
}

static void begin(struct disk *d)
{
    struct reclaim *r = &d->reclaim;
    reached("node: room of what was deleted is wanted back");
    r->is_for_deletions = disk_has_deleted(d);
    r->is_for_retired = disk_has_retired(d);
    r->state = RECLAIM_SYNCING;
    r->is_unknown = false;
    r->has_retired = false;
    r->is_wanted = false;
    r->has_lost_keys = false;
    r->bytes_deleted = d->stats->bytes_deleted;
    r->databases_flushed = d->stats->databases_flushed;
    r->syncs = store_sync_all(d->store);
    buf_clear(&r->drops, 0);
    buf_append_bytes(&r->drops, buf_bytes(&d->loans->dropped));
    for (uint32_t g = 0; g < d->group_count; g++) {
        if (d->groups[g].shard != NULL) {
            shard_flushed_rows(d->groups[g].shard, &r->drops);
        }
        if (d->generation_ends[g] > 0) {
            append_retired_rows(d, g, &r->drops);
        }
    }
}

/*
 * Compaction continues for a while after writes resume, or the disk would soon be full again. But
 * under constant writes it never finishes, and pushing each write to the last LSM level would
 * rewrite the store over and over. So the rest waits until the disk is full again.
 */
static bool is_all_back(struct disk *d)
{
    struct reclaim *r = &d->reclaim;
    if (!r->is_full && r->looks_alike >= LOOKS_WITH_SPACE_MAX) {
        r->is_for_retired = false;
        return false;
    }
    r->rest_looks = MIN(r->rest_looks + LOST_KEYS_TIME_PART, REST_LOOKS_MAX);
    return store_compact(d->store, &r->drops);
}

void disk_reclaim(struct disk *d)
{
    struct reclaim *r = &d->reclaim;
    if (r->looks == d->watch.looks) {
        return;
    }
    r->looks = d->watch.looks;
    bool is_full = disk_is_full(d);
    r->looks_alike = is_full == r->is_full ? r->looks_alike + 1 : 0;
    r->is_full = is_full;
    note_removed_pages(d);
    note_lost_keys(d);
    r->rest_looks -= MIN(r->rest_looks, 1);
    if (r->state != RECLAIM_SYNCING && (r->refusals != d->store->stats.refusals || r->has_retired ||
                                        r->is_wanted || (r->has_lost_keys && r->rest_looks == 0))) {
        begin(d);
    }
    switch (r->state) {
    case RECLAIM_IDLE:
        if (is_full && (r->is_unknown || was_enough_deleted(d))) {
            begin(d);
        }
        return;
    case RECLAIM_SYNCING:
        if (d->store->stats.syncs >= r->syncs) {
            r->state = RECLAIM_COMPACTING;
            r->refusals = d->store->stats.refusals;
            r->looks_alike = 0;
        } else if (store_lacks_space(d->store) && r->looks % EARLY_LOOKS == 0) {
            free_retired_early(d);
        }
        return;
    case RECLAIM_COMPACTING:
        if (is_all_back(d)) {
            reached("node: room of what was deleted is back");
            r->state = RECLAIM_IDLE;
        } else if (is_full && was_enough_deleted(d)) {
            begin(d);
        }
        return;
    }
}
