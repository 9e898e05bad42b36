/*
 * This file connects the store, the log and the disk watch. It tells the groups about write-backs
 * and syncs, and frees the log after a sync. It also stops accepting entries when the disk has no
 * space, or when the log grows faster than it can be freed.
 */
#include <inttypes.h>

#include "base/assert.h"
#include "node/node_internal.h"

/* ---- all replicas ---------------------------------------------------------------------------- */

uint64_t node_entries_bytes(const struct node *node)
{
    uint64_t bytes = 0;
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].replica != NULL) {
            bytes += replica_memory(node->groups[g].replica);
        }
    }
    return bytes;
}

/*
 * Decides whether a replica accepts entries on a full disk. If this node leads the group, or most
 * of its disks are full, only deletions arrive. Other groups keep growing and must leave half of
 * the reserve, or no space would remain for deletions (NODE-14).
 */
static bool takes_entries(struct node *node, uint32_t group)
{
    const struct replica *r = node->groups[group].replica;
    if (node->is_behind || node_is_spent(node)) {
        return false;
    }
    return node->disk.free > node->disk.reserve / NODE_GROWTH_RESERVE_PART ||
           replica_is_leader(r) || node_are_most_full(node, group);
}

/* Tells followers whether to accept entries. Leaders wait in flush_shards or refuse writes. */
static void tell_replicas(struct node *node)
{
    bool is_full = disk_watch_is_full(&node->disk) || node->is_behind;
    if (!is_full && !node->is_full_told) {
        return;
    }
    node->is_full_told = is_full;
    log_garbage_set_short(&node->garbage, is_full);
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].replica != NULL) {
            replica_set_full(node->groups[g].replica, is_full && !takes_entries(node, g));
        }
    }
}

/*
 * A follower that catches up gets many entries at once. If they did not fit on the disk, its log
 * could write nothing more, not even the deletions that would make space (NODE-9).
 */
static void limit_appends(struct node *node)
{
    if (node->disk.total == 0) {
        return; /* The size of the disk is unknown. */
    }
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].replica != NULL) {
            replica_limit_appends(node->groups[g].replica, node->disk.free / NODE_APPEND_FREE_PART);
        }
    }
}

/* ---- from the store -------------------------------------------------------------------------- */

void node_write_back_starts(void *owner, bool is_sync)
{
    struct node *node = owner;
    bool is_lasting = is_sync && node_store_lasts(node);
    node->is_store_settling = node->is_store_settling || (is_sync && node->has_started_groups);
    if (node->snapshots != NULL) {
        snapshots_write_back_starts(node->snapshots, is_lasting);
    }
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].shard != NULL &&
            replica_applied(node->groups[g].replica) >= ENGINE_SNAPSHOT_INDEX_MIN) {
            shard_write_back_starts(node->groups[g].shard, is_lasting);
        } /* Otherwise the group's few entries just stay in the log. */
    }
    if (is_lasting) {
        log_garbage_sync_began(&node->garbage);
        node->is_last_sync = node->state == NODE_STATE_SYNCING;
    }
}

void node_written_back(void *owner)
{
    struct node *node = owner;
    if (!node_store_lasts(node)) {
        return; /* Entries stay in memory, because no snapshot can replace them. */
    }
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].shard != NULL) {
            shard_written_back(node->groups[g].shard);
        }
    }
    node->entries_bytes = node_entries_bytes(node);
}

void node_synced(void *owner)
{
    struct node *node = owner;
    node->is_store_settled = node->is_store_settling;
    if (!node_store_lasts(node)) {
        return; /* A volatile store does not survive a restart. */
    }
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].shard != NULL) {
            shard_synced(node->groups[g].shard);
        }
    }
    snapshots_synced(node->snapshots);
    if (node->state != NODE_STATE_CLOSING) {
        log_garbage_synced(&node->garbage);
    }
    node->is_synced = node->is_last_sync;
}

/* ---- freeing the log ------------------------------------------------------------------------- */

static uint64_t garbage_newest(void *owner)
{
    struct node *node = owner;
    return log_segment_newest(&node->log);
}

static uint64_t garbage_oldest(void *owner)
{
    struct node *node = owner;
    return log_segment_oldest(&node->log);
}

static bool garbage_is_covered(void *owner, uint64_t segment)
{
    struct node *node = owner;
    for (uint32_t g = 0; g < node_groups(node); g++) {
        const struct replica *r = node->groups[g].replica;
        if (r != NULL &&
            log_segment_top(&node->log, segment, (uint16_t)g) > replica_synced_index(r)) {
            return false;
        }
    }
    return true;
}

static bool garbage_copy(void *owner, uint64_t segment)
{
    struct node *node = owner;
    uint64_t batch_last = log_segment_batch_last(&node->log, segment);
    bool is_complete = true;
    for (uint32_t g = 0; g < node_groups(node) && is_complete; g++) {
        struct replica *r = node->groups[g].replica;
        if (r != NULL &&
            log_segment_top(&node->log, segment, (uint16_t)g) > replica_synced_index(r)) {
            is_complete = replica_relocate(r, batch_last);
        }
    }
    return is_complete;
}

static uint64_t garbage_batch(void *owner)
{
    struct node *node = owner;
    return log_is_gathering(&node->log) ? log_batch_gathering(&node->log) : 0;
}

static void garbage_sync(void *owner)
{
    struct node *node = owner;
    store_sync_soon(&node->store);
}

static void garbage_release(void *owner, uint64_t segment)
{
    struct node *node = owner;
    log_release(&node->log, segment);
}

static const struct log_garbage_port garbage_port = {
    .newest = garbage_newest,
    .oldest = garbage_oldest,
    .is_covered = garbage_is_covered,
    .copy = garbage_copy,
    .batch = garbage_batch,
    .sync = garbage_sync,
    .release = garbage_release,
};

/*
 * Writes each group's record and all sightings into a new segment. Before the groups have started
 * there is nothing to write; the log calls again with each batch until the newest segment has these
 * records.
 */
void node_segment_starts(void *owner)
{
    struct node *node = owner;
    if (!node->has_started_groups) {
        return;
    }
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].replica != NULL) {
            replica_log_group(node->groups[g].replica);
        }
    }
    node_sightings_repeat(node);
}

/* ---- the disk -------------------------------------------------------------------------------- */

static void on_disk_changed(void *owner)
{
    struct node *node = owner;
    if (node->snapshots != NULL) {
        snapshots_set_full(node->snapshots, disk_watch_is_full(&node->disk));
    }
    tell_replicas(node);
    node_status_broadcast(node);
    node_lead_update(node);
}

/* Returns how many closed segments to keep: the configured number, or fewer on a small disk. */
static uint64_t segments_max(const struct node *node)
{
    uint64_t asked =
        node->options.log_segments > 0 ? node->options.log_segments : NODE_LOG_SEGMENTS_DEFAULT;
    if (node->disk.total == 0) {
        return asked; /* The size of the disk is unknown. */
    }
    uint64_t room = node->disk.total / NODE_LOG_DISK_PART / node->options.log_segment_bytes;
    room = room > 0 ? room : 1;
    return asked < room ? asked : room;
}

uint64_t node_disk_room(const struct node *node)
{
    uint64_t usual = disk_reserve(0, node->disk.total);
    return node->disk.reserve > usual ? node->disk.reserve : usual;
}

/* Shrinks segments on a small disk, so that a preallocated one cannot use up the freed reserve. */
static void limit_segment_bytes(struct node *node)
{
    uint64_t of_disk = node->disk.total / NODE_LOG_SEGMENT_DISK_PART;
    uint64_t of_reserve = node_disk_room(node) / NODE_LOG_SEGMENT_RESERVE_PART;
    uint64_t most = of_disk < of_reserve ? of_disk : of_reserve;
    most = most / LOG_SEGMENT_BYTES_MIN * LOG_SEGMENT_BYTES_MIN;
    most = most > NODE_LOG_SEGMENT_BYTES_SMALL ? most : NODE_LOG_SEGMENT_BYTES_SMALL;
    if (node->disk.total > 0 && node->options.log_segment_bytes > most) {
        node->options.log_segment_bytes = most;
    }
}

uint64_t node_log_bytes_max(const struct node *node)
{
    uint64_t segment = node->options.log_segment_bytes;
    uint64_t most = node->disk.reserve / NODE_LOG_BYTES_RESERVE_PART;
    most = most > segment ? most : segment; /* Even a tiny reserve must allow writes. */
    return node->disk.total > 0 && most < NODE_LOG_BYTES_MAX ? most : NODE_LOG_BYTES_MAX;
}

static bool is_too_full_to_start(const struct disk_watch *disk)
{
    return disk->total > 0 &&
           disk->free + disk->released < disk_start_bytes(disk->reserve, disk->total);
}

enum status node_disk_init(struct node *node, struct error *error)
{
    const struct node_options *o = &node->options;
    disk_watch_init(&node->disk, node->env, o->data_dir, o->disk_reserve, on_disk_changed, node);
    disk_watch_look(&node->disk);
    if (is_too_full_to_start(&node->disk) && o->open_engine == NULL &&
        store_engine_rocks_remove_orphans(node->env, node->store_dir) == STATUS_OK) {
        disk_watch_look(&node->disk);
    }
    node_reclaim_init(node);
    limit_segment_bytes(node);
    log_garbage_init(&node->garbage, segments_max(node), o->log_segment_bytes, &garbage_port, node);
    if (is_too_full_to_start(&node->disk)) {
        return error_set(error,
                         STATUS_NO_SPACE,
                         "%s: the disk is full; free at least %" PRIu64 " bytes on it",
                         o->data_dir,
                         disk_start_bytes(node->disk.reserve, node->disk.total));
    }
    return STATUS_OK;
}

void node_disk_start(struct node *node)
{
    if (node->snapshots != NULL) {
        snapshots_set_full(node->snapshots, disk_watch_is_full(&node->disk));
    }
    tell_replicas(node);
    disk_watch_start(&node->disk);
}

/* Returns the log bytes that no sync can free: entries that wait for a majority or for rows. */
static uint64_t pending_bytes(const struct node *node)
{
    uint64_t bytes = 0;
    for (uint32_t g = 0; g < node_groups(node); g++) {
        const struct replica *r = node->groups[g].replica;
        if (r != NULL) {
            bytes += replica_pending_bytes(r) + replica_pending_count(r) * log_record_size(0);
        }
    }
    return bytes;
}

static bool is_log_long(const struct node *node)
{
    return log_garbage_is_long(&node->garbage, log_disk_bytes(&node->log), node->is_behind);
}

/* Even at half the limit a write-back is already due, so a large write buffer always shrinks. */
static bool is_write_buffer_large(const struct node *node)
{
    const struct store *s = &node->store;
    uint64_t times = node->is_behind ? NODE_WRITE_BUFFER_LONG / 2 : NODE_WRITE_BUFFER_LONG;
    return store_waiting_bytes(s) > s->options.write_back_bytes * times ||
           store_waiting_rows(s) > s->options.write_back_rows * times;
}

/* Both conditions have hysteresis, so that is_behind does not flap. */
static void check_behind(struct node *node)
{
    bool is_behind = node_store_lasts(node) && (is_log_long(node) || is_write_buffer_large(node));
    if (is_behind && !node->is_behind) {
        reached("node: entries wait for the disk");
    }
    node->is_behind = is_behind;
}

/* A quota, which the free space does not show, may stop the store while the log still has room. */
static bool is_store_over_quota(const struct node *node)
{
    return node->is_behind && store_lacks_space(&node->store) &&
           node->disk.free > node->disk.reserve;
}

void node_disk_before_flush(struct node *node)
{
    log_garbage_set_pending(&node->garbage, pending_bytes(node));
    check_behind(node);
    disk_watch_set_failing(&node->disk, log_is_full(&node->log) || is_store_over_quota(node));
    limit_appends(node);
    tell_replicas(node);
}

/*
 * A sync needs disk space. On a full disk it starts only right after a check, once NODE_SYNC_LOOKS
 * checks in a row have found enough. The log keeps growing meanwhile, so the wait ends early when
 * half of the space is gone; deletions could otherwise leave none for the sync that frees them.
 */
static bool has_room_to_sync(struct node *node)
{
    bool is_full = disk_watch_is_full(&node->disk);
    bool is_fresh = node->disk.looks != node->disk_looks_seen;
    bool has_room = node->disk.free > node->disk.reserve / NODE_SYNC_RESERVE_PART;
    node->disk_looks_seen = node->disk.looks;
    if (!is_full || !has_room) {
        node->looks_with_room = 0;
    } else if (is_fresh) {
        if (node->looks_with_room++ == 0) {
            node->first_room = node->disk.free + node->disk.released;
        } else if (node->disk.free < node->first_room / 2) {
            node->looks_with_room = NODE_SYNC_LOOKS;
        }
    }
    return !is_full || (is_fresh && node->looks_with_room >= NODE_SYNC_LOOKS);
}

/* Returns by how many bytes the entries in memory may grow between two write-backs. */
static uint64_t entries_growth(const struct node *node)
{
    uint64_t share = node->options.buffer_memory / NODE_ENTRIES_PART;
    share = share > NODE_ENTRIES_GROWTH_MIN ? share : NODE_ENTRIES_GROWTH_MIN;
    return share < NODE_ENTRIES_GROWTH_MAX ? share : NODE_ENTRIES_GROWTH_MAX;
}

void node_disk_flush(struct node *node)
{
    if (!node_store_lasts(node) || node->state == NODE_STATE_CLOSING) {
        return;
    }
    uint64_t bytes = node_entries_bytes(node);
    node->entries_bytes = bytes < node->entries_bytes ? bytes : node->entries_bytes;
    if (bytes - node->entries_bytes > entries_growth(node)) {
        store_write_back_soon(&node->store);
    }
    if (has_room_to_sync(node)) {
        log_garbage_flush(&node->garbage);
        node_reclaim(node);
    } else {
        reached("node: no space to make the state durable");
    }
}

void node_disk_durable(struct node *node, uint64_t batch)
{
    log_garbage_durable(&node->garbage, batch);
    disk_watch_wrote(&node->disk, node->log.stats.bytes - node->log_bytes_seen);
    node->log_bytes_seen = node->log.stats.bytes;
}

void node_disk_stop(struct node *node)
{
    disk_watch_stop(&node->disk);
}

bool node_disk_is_busy(const struct node *node)
{
    return disk_watch_is_busy(&node->disk);
}

bool node_is_out_of_space(const struct node *node)
{
    return disk_watch_is_full(&node->disk);
}

bool node_is_spent(const struct node *node)
{
    return disk_watch_is_spent(&node->disk);
}

/* ---- statistics ------------------------------------------------------------------------------ */

uint64_t node_log_segments(const struct node *node)
{
    return node->log.stats.segments;
}

uint64_t node_snapshots_taken(const struct node *node)
{
    return node->snapshots != NULL ? snapshots_stats(node->snapshots)->taken : 0;
}

void node_disk_stats(const struct node *node, struct node_disk_stats *out_stats)
{
    *out_stats = (struct node_disk_stats){
        .segments = node->log.stats.segments,
        .segments_released = node->log.stats.released,
    };
    if (node->snapshots != NULL) {
        const struct snapshots_stats *s = snapshots_stats(node->snapshots);
        out_stats->snapshots_sent = s->sent;
        out_stats->snapshots_taken = s->taken;
        out_stats->snapshots_failed = s->failed;
        out_stats->snapshots_sending = s->sending;
        out_stats->snapshots_taking = s->receiving;
    }
}
