/*
 * The callbacks of events only gather work. A *turn* follows each batch of events and passes that
 * work on, so that many commands share one entry, one sync and one write to each socket.
 */
#include "node/node_internal.h"
#include "node/report/key_counts.h"
#include "ports/sentinel/sentinel.h"

/* A turn writes to this many peers. That is enough for a majority of five voters (PEER-15). */
#define TURN_PEER_WRITES 3u

static uint64_t memory_below_router(const struct node *node)
{
    uint64_t held = log_pending_bytes(&node->log) + peers_message_memory(node->peers) +
                    locker_memory(node->locker) + change_feed_memory(node->change_feed);
    group_set_each(g, &node->held) {
        held += shard_memory(node->groups[g].shard);
    }
    return held;
}

/*
 * The answer holds for all groups: in a cluster of one, a connection's writes to several groups
 * rely on landing in the same log batch (gateway/router/round.c). Whatever ends one of these holds
 * is an event, and so brings another turn.
 */
static enum hold find_hold(const struct node *node)
{
    if (node->cluster.clock.is_in_doubt) {
        return HOLD_CLOCK_DOUBT;
    }
    if (node->disk.is_behind && !disk_has_allowance(&node->disk)) {
        return HOLD_STORE_BACKLOG;
    }
    if (log_pending_bytes(&node->log) >= disk_log_bytes_max(&node->disk)) {
        return HOLD_LOG_BACKLOG;
    }
    return disk_gathers_writes(&node->disk) ? HOLD_LOG_SYNC : HOLD_NONE;
}

static void flush_shards(struct node *node)
{
    enum hold hold = find_hold(node);
    bool is_cut_overdue = cuts_are_overdue(node->cuts);
    group_set_each(g, &node->held) {
        struct shard *shard = node->groups[g].shard;
        if (is_cut_overdue) {
            shard_limit_backlog(shard);
        }
        if (hold == HOLD_NONE) {
            shard_flush(shard);
        } else {
            shard_flush_reads(shard, hold);
        }
    }
}

/*
 * Brings commands to their groups. Time, slots, leaders and settings change first, because no room
 * is in a call now, and all commands of the turn go by them. Then come all who make commands, and
 * the router last, so that it carries their commands in the same turn.
 */
static void take_input(struct node *node)
{
    cluster_time_flush(&node->cluster);
    cluster_split_flush(&node->cluster);
    node_births_flush(node);
    cluster_lead_flush(&node->cluster);
    cuts_flush(node->cuts, disk_is_full(&node->disk));
    node_limit_flush(node);
    node_topology_flush(node);
    change_feed_flush(node->change_feed);
    front_resume(&node->front);
    node_waits_flush(node);
    node_eviction_flush(node);
    txn_flush(node->txn);
    router_flush(node->router);
}

/*
 * Makes an entry of the writes that each group has got from the router. The disk must first decide
 * whether entries have to wait. Read rounds come last, so that they travel with those entries.
 */
static void propose(struct node *node)
{
    disk_before_flush(&node->disk);
    flush_shards(node);
    read_index_flush(node->read_index);
    read_rounds_flush(node->rounds);
}

/*
 * Hands the disk its work, once all records of the turn are in the log's batch. The log goes first,
 * because clients wait for it. The store goes last, as `disk_flush` may ask it for a write-back.
 */
static void write_to_disk(struct node *node)
{
    cluster_sightings_flush(&node->cluster);
    log_flush(&node->log);
    if (node->cluster.state != NODE_STATE_CLOSING) {
        disk_flush(&node->disk);
    }
    if (node->cluster.has_started_groups && node->cluster.state != NODE_STATE_CLOSING) {
        node_indexes_flush(node);
        store_flush(&node->store);
    }
}

/*
 * Sends while a worker syncs the log. All rooms queue their messages before any socket is written.
 * Peers go before clients, because their answers are what the next commit waits for.
 */
static void send_output(struct node *node)
{
    uint64_t now_us = env_now_us(node->env);
    router_flush_replies(node->router);
    notify_flush(node->notify);
    notify_flush(node->znode_feed);
    sentinel_flush(node->sentinel);
    node_pubsub_flush(node, now_us);
    key_counts_flush(node->key_counts, now_us);
    server_figures_flush(node->server_figures, now_us);
    server_flush_links(&node->server);
    cluster_sightings_tell(&node->cluster);
    peers_flush_some(node->peers, TURN_PEER_WRITES);
    server_set_memory_below(&node->server, memory_below_router(node));
    front_flush(&node->front);
    notify_end_turn(node->notify);
}

/* Reads the rows of new entries while the log, the peers and the clients are at work (NEED-1). */
static void read_ahead(struct node *node)
{
    group_set_each(g, &node->held) {
        replica_tell_arrivals(node->groups[g].replica);
    }
    store_start_fetches(&node->store);
}

/*
 * Does what no reply of this turn waits for, and so comes after the output. The last two calls may
 * halt or stop the node, so nothing may follow them.
 */
static void tidy_up(struct node *node)
{
    router_warm_riders(node->router);
    waits_end_turn(node->waits);
    scripts_end_turn(&node->scripts);
    shard_turn_end(&node->shard_turn);
    node_memory_flush(node);
    node_note_rates(node);
    node_admin_flush(node);
    node_users_flush(node);
    node_loading_flush(node);
    node_last_backup_flush(node);
    node_scrub_flush(node);
    cluster_copies_flush(&node->cluster);
    node_stop_flush(node);
}

void node_turn(void *owner)
{
    struct node *node = owner;
    take_input(node);
    propose(node);
    if (node->env->is_halted) {
        return;
    }
    write_to_disk(node);
    send_output(node);
    read_ahead(node);
    if (!node->env->is_halted) {
        tidy_up(node);
    }
}

void node_turn_of_guest(void *owner)
{
    struct node *node = owner;
    peers_flush(node->peers);
    if (node->cluster.state == NODE_STATE_CLOSING && node->is_peers_closed) {
        node_stop_end(node);
    }
}

void node_check(const struct node *node)
{
    if (node->env->turn != node_turn) {
        return; /* A guest has none of these parts. */
    }
    server_check(&node->server);
    router_check(node->router);
    txn_check(node->txn);
    combiner_check(node->combiner);
    group_set_each(g, &node->held) {
        shard_check(node->groups[g].shard);
    }
}
