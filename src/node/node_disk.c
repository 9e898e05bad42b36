/* This file tells the groups and the other rooms about write-backs, syncs and new segments. */
#include "base/assert.h"
#include "node/node_internal.h"

/* ---- from the store and the log -------------------------------------------------------------- */

void node_write_back_starts(void *owner, bool is_sync)
{
    struct node *node = owner;
    bool is_lasting = is_sync && node_store_lasts(node);
    node->is_store_settling =
        node->is_store_settling || (is_sync && node->cluster.has_started_groups);
    if (node->snapshots != NULL) {
        snapshots_write_back_starts(node->snapshots, is_lasting);
    }
    group_set_each(g, &node->held) {
        replica_write_back_starts(node->groups[g].replica);
        if (replica_applied(node->groups[g].replica) >= ENGINE_SNAPSHOT_INDEX_MIN) {
            shard_write_back_starts(node->groups[g].shard, is_lasting);
        } /* Otherwise the group's few entries just stay in the log. */
    }
    if (is_lasting) {
        log_garbage_sync_began(&node->disk.garbage);
        node->is_last_sync = node->cluster.state == NODE_STATE_SYNCING;
    }
}

bool node_holds_write_back(void *owner)
{
    const struct node *node = owner;
    group_set_each(g, &node->held) {
        if (replica_holds_write_back(node->groups[g].replica)) {
            reached("node: a write-back waits for the log");
            return true;
        }
    }
    return false;
}

void node_written_back(void *owner)
{
    struct node *node = owner;
    indexes_written_back(node->indexes);
    if (!node_store_lasts(node)) {
        return; /* Entries stay in memory, because no snapshot can replace them. */
    }
    group_set_each(g, &node->held) {
        shard_written_back(node->groups[g].shard);
    }
    disk_written_back(&node->disk);
}

void node_synced(void *owner)
{
    struct node *node = owner;
    node->is_store_settled = node->is_store_settling;
    if (!node_store_lasts(node)) {
        return; /* A volatile store does not survive a restart. */
    }
    group_set_each(g, &node->held) {
        shard_synced(node->groups[g].shard);
    }
    snapshots_synced(node->snapshots);
    if (node->cluster.state != NODE_STATE_CLOSING) {
        log_garbage_synced(&node->disk.garbage);
    }
    node->is_synced = node->is_last_sync;
}

/*
 * Writes each group's record and all sightings into a new segment. Before the groups have started
 * there is nothing to write; the log calls again with each batch until the newest segment has these
 * records.
 */
void node_segment_starts(void *owner)
{
    struct node *node = owner;
    if (!node->cluster.has_started_groups) {
        return;
    }
    group_set_each(g, &node->held) {
        replica_log_group(node->groups[g].replica);
    }
    cluster_sightings_repeat(&node->cluster);
}

/* ---- from the disk --------------------------------------------------------------------------- */

static void on_changed(void *owner)
{
    struct node *node = owner;
    cluster_status_broadcast(&node->cluster);
    cluster_lead_update(&node->cluster);
}

static bool are_most_full(void *owner, uint32_t group)
{
    const struct node *node = owner;
    return cluster_are_most_full(&node->cluster, group);
}

enum status node_open_disk(struct node *node, struct error *error)
{
    const struct node_options *o = &node->options;
    node->disk = (struct disk){
        .log = &node->log,
        .store = &node->store,
        .stats = &node->stats,
        .loans = &node->loans,
        .held = &node->held,
    };
    struct disk_options options = {
        .data_dir = o->config.data_dir,
        .rocks_dir = o->open_engine == NULL ? node->store_dir : NULL,
        .data_key = node_data_key(node),
        .reserve = o->config.disk_reserve,
        .entries_memory = o->config.buffer_memory / NODE_ENTRIES_PART,
        .log_segment_bytes = o->config.log_segment_bytes > 0 ? o->config.log_segment_bytes
                                                             : LOG_SEGMENT_BYTES_DEFAULT,
        .log_segments = o->config.log_segments,
        .is_store_volatile = o->is_store_volatile,
        .changed = on_changed,
        .are_most_full = are_most_full,
        .owner = node,
    };
    return disk_init(&node->disk, node->env, &options, error);
}
