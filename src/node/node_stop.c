/*
 * This file stops a node so that the clients of the others hardly notice (NODE-18, NODE-19).
 *
 *   the stopping node                               each other node
 *   takes no more input, says that it stops   ───►  gives it no leadership any more
 *   answers its clients
 *   hands its groups over (cluster/members/hand_over.c)
 *   passes the times of leases on, gives
 *   back claims, ends its transactions
 *   asks to close                             ───►  ends its handovers, lets its followers catch up
 *                                             ◄───  permits that
 *   syncs the store, closes
 *
 * The node votes and acknowledges entries until it closes. One that stops too permits nothing
 * before it has asked itself, so nodes that stop together keep their majority while it is of use.
 * Nothing here is needed for safety: when the time is up, the others recover as from a crash.
 */
#include <inttypes.h>

#include "model/evict/recency.h"
#include "node/node_internal.h"
#include "node/zookeeper/ensemble.h"
#include "ports/sentinel/sentinel.h"

/* ---- closing --------------------------------------------------------------------------------- */

static void on_log_closed(void *owner)
{
    struct node *node = owner;
    node->is_log_closed = true;
}

static void on_peers_closed(void *owner)
{
    struct node *node = owner;
    node->is_peers_closed = true;
}

static void close_all(struct node *node)
{
    node_move(node, NODE_STATE_CLOSING);
    cluster_stop(&node->cluster);
    disk_stop(&node->disk);
    group_set_each(g, &node->held) {
        replica_stop(node->groups[g].replica);
        shard_stop(node->groups[g].shard);
    }
    if (node->snapshots != NULL) {
        snapshots_stop(node->snapshots);
    }
    indexes_stop(node->indexes);
    store_stop_fetching(&node->store);
    cuts_stop(node->cuts);
    census_channel_stop(node->census_channel);
    txn_stop(node->txn);
    routines_stop(&node->routines);
    pubsub_stop(node->pubsub);
    locker_stop(node->locker);
    change_feed_stop(node->change_feed);
    waits_stop(node->waits);
    notify_stop(node->notify);
    notify_stop(node->znode_feed);
    recency_stop(node->recency);
    ensemble_stop(node->ensemble);
    router_stop(node->router);
    front_close_all(&node->front);
    sentinel_close_port(node->sentinel);
    peers_close(node->peers, on_peers_closed, node);
    log_close(&node->log, on_log_closed);
}

/* The final sync is skipped if it is useless or the disk is full; the log has everything anyway. */
static void begin_last_sync(struct node *node)
{
    node_move(node, NODE_STATE_SYNCING);
    node->disk.is_stopping = true;
    node->skips_sync = !node_store_lasts(node) || !node->cluster.has_started_groups ||
                       node_is_out_of_space(node) || node_wants_rebuild(node);
    if (!node->skips_sync) {
        store_sync_soon(&node->store);
        store_flush(&node->store);
    }
}

static bool is_sync_over(const struct node *node)
{
    return node->is_synced || node->skips_sync || node_is_out_of_space(node);
}

static bool is_disk_at_rest(const struct node *node)
{
    return !store_is_busy(&node->store) && !disk_watch_is_busy(&node->disk.watch) &&
           !node->cluster.identity_write.is_under_way && !node->users_marker.is_under_way &&
           !node->scrub.marker.is_under_way &&
           (node->snapshots == NULL || !snapshots_is_busy(node->snapshots));
}

/* ---- this node's own work -------------------------------------------------------------------- */

static void note_attempt(void *ctx, const struct txn_shown *shown)
{
    (void)shown;
    *(bool *)ctx = true;
}

/*
 * Requests that no client waits for still matter to others: an unfinished transaction keeps its
 * keys locked until it is recovered, and a claim holds up its queue until it lapses.
 */
static bool awaits_requests(const struct node *node)
{
    bool is_busy = locker_is_busy(node->locker);
    txn_each_own(node->txn, note_attempt, &is_busy);
    for (uint32_t g = NODE_GROUP_METADATA + 1; is_busy && g < node_groups(node); g++) {
        if (cluster_reaches_majority(&node->cluster, g)) {
            return true;
        }
    }
    return false;
}

/* A late handover can still make this node a leader, so this is asked again before each step. */
static bool has_work_left(const struct node *node)
{
    return cluster_has_time_to_hand_over(&node->cluster) &&
           (cluster_lead_awaits_heirs(&node->cluster) || awaits_requests(node));
}

/* ---- the steps ------------------------------------------------------------------------------- */

void node_stop_end(struct node *node)
{
    uint64_t took_ms = (env_now_us(node->env) - node->cluster.stop.began_us) / 1000;
    env_log(node->env, ENV_LEVEL_INFO, "stopped took_ms=%" PRIu64, took_ms);
    node_move(node, NODE_STATE_STOPPED);
    node->stopped(node->stopped_owner);
}

/* The node's periodic timers run until it closes, so a turn comes soon after each time limit. */
void node_stop_flush(struct node *node)
{
    if (node->cluster.state == NODE_STATE_DRAINING && front_is_stopped(&node->front) &&
        !has_work_left(node) && cluster_ask_to_close(&node->cluster)) {
        begin_last_sync(node);
    }
    if (node->cluster.state < NODE_STATE_CLOSING && cluster_permit_others(&node->cluster)) {
        peers_flush(node->peers);
    }
    if (node->cluster.state == NODE_STATE_SYNCING && is_sync_over(node) && !has_work_left(node)) {
        close_all(node);
    }
    if (node->cluster.state == NODE_STATE_CLOSING && node->is_log_closed && node->is_peers_closed &&
        front_is_closed(&node->front) && is_disk_at_rest(node)) {
        node_stop_end(node);
    }
}

bool node_starts_over(const struct node *node)
{
    return node->cluster.ban.starts_over || node_wants_rebuild(node);
}

void node_stop(struct node *node, void (*stopped)(void *owner), void *owner)
{
    if (node->cluster.state != NODE_STATE_RUNNING && node->cluster.state != NODE_STATE_JOINING) {
        return; /* The node is already stopping, or never started. */
    }
    node->stopped = stopped;
    node->stopped_owner = owner;
    node->cluster.stop.began_us = env_now_us(node->env);
    env_log(node->env, ENV_LEVEL_INFO, "stopping node=%" PRIu32, node->cluster.identity.number);
    if (node->cluster.state == NODE_STATE_JOINING) {
        node_move(node, NODE_STATE_CLOSING);
        env_timer_stop(node->env, &node->cluster.joining.timer);
        peers_close(node->peers, on_peers_closed, node);
        return;
    }
    node->server.sends_clients_away = sentinel_can_move_clients(node->sentinel);
    front_stop(&node->front);
    node_move(node, NODE_STATE_DRAINING); /* node_stop_flush continues at the end of this turn. */
    if (node->cluster.has_started_groups) {
        cluster_status_broadcast(&node->cluster);
    }
}
