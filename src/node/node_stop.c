/*
 * This file stops a node so that the clients of the others hardly notice (NODE-18, NODE-19).
 *
 *   the stopping node                               each other node
 *   takes no more input, says that it stops   ───►  gives it no leadership any more
 *   answers its clients
 *   hands its groups over (cluster/hand_over.c)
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

#include "base/assert.h"
#include "node/node_internal.h"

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
    env_timer_stop(node->env, &node->bootstrap_timer);
    env_timer_stop(node->env, &node->announcement.timer);
    node_status_stop(node);
    node_lead_stop(node);
    disk_watch_stop(&node->disk.watch);
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].replica != NULL) {
            replica_stop(node->groups[g].replica);
            shard_stop(node->groups[g].shard);
        }
    }
    if (node->snapshots != NULL) {
        snapshots_stop(node->snapshots);
    }
    txn_stop(node->txn);
    catalog_stop(node->catalog);
    pubsub_stop(node->pubsub);
    locker_stop(node->locker);
    waits_stop(node->waits);
    notify_stop(node->notify);
    router_stop(node->router);
    front_close_all(&node->front);
    peers_close(node->peers, on_peers_closed, node);
    log_close(&node->log, on_log_closed);
}

/* The final sync is skipped if it is useless or the disk is full; the log has everything anyway. */
static void begin_last_sync(struct node *node)
{
    node_move(node, NODE_STATE_SYNCING);
    node->stop.skips_sync =
        !node_store_lasts(node) || !node->has_started_groups || node_is_out_of_space(node);
    if (!node->stop.skips_sync) {
        store_sync_soon(&node->store);
        store_flush(&node->store);
    }
}

static bool is_sync_over(const struct node *node)
{
    return node->is_synced || node->stop.skips_sync || node_is_out_of_space(node);
}

static bool is_disk_at_rest(const struct node *node)
{
    return !store_is_busy(&node->store) && !disk_watch_is_busy(&node->disk.watch) &&
           !node->identity_write.is_under_way && !node->users_mark.is_under_way &&
           (node->snapshots == NULL || !snapshots_is_busy(node->snapshots));
}

/* ---- the other nodes ------------------------------------------------------------------------- */

static bool knows_stops(const struct node *node, uint32_t number)
{
    return peers_level(node->peers, number) >= LEVEL_STOPS &&
           node_level_newest(node) >= LEVEL_STOPS;
}

size_t node_stop_describe(const struct node *node, uint32_t number, struct node_message *m)
{
    m->is_stopping = node_is_stopping(node);
    m->asks_to_close = node->stop.has_asked;
    m->permits_to_close = node->facts[number - 1].is_permitted;
    if (knows_stops(node, number)) {
        return NODE_MESSAGE_BYTES;
    }
    if (m->is_stopping) {
        m->pace_us = 0; /* An older build gives no leadership to a node without a pace. */
    }
    return NODE_MESSAGE_BYTES_MIN;
}

/* Returns true if there is something to send. */
static bool permit_others(struct node *node)
{
    bool is_busy = node->state == NODE_STATE_DRAINING && !node->stop.has_asked;
    bool has_news = false;
    for (uint32_t n = 1; n <= node->map->node_count && !is_busy; n++) {
        struct node_fact *f = &node->facts[n - 1];
        if (f->asks_to_close && !f->is_permitted && !node_lead_needs(node, n)) {
            f->is_permitted = true;
            node_status_send(node, n);
            has_news = true;
        }
    }
    return has_news;
}

/* A node that needs this one keeps talking to it, so a silent one is not waited for. */
static bool awaits_permission(const struct node *node)
{
    uint64_t patience_us = (uint64_t)node->options.election_timeout_ms * 1000;
    for (uint32_t n = 1; n <= node->map->node_count; n++) {
        uint64_t heard_us = peers_heard_us(node->peers, n);
        uint64_t since_us = heard_us > node->stop.asked_us ? heard_us : node->stop.asked_us;
        if (knows_stops(node, n) && !node->facts[n - 1].permits_to_close &&
            env_now_us(node->env) <= since_us + patience_us) {
            return true;
        }
    }
    return false;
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
        if (node_reaches_majority(node, g)) {
            return true;
        }
    }
    return false;
}

bool node_has_time_to_hand_over(const struct node *node)
{
    return node_is_stopping(node) && node->has_started_groups &&
           env_now_us(node->env) < node->stop.began_us + (uint64_t)NODE_HAND_OVER_MS * 1000;
}

/* A late handover can still make this node a leader, so this is asked again before each step. */
static bool has_work_left(const struct node *node)
{
    return node_has_time_to_hand_over(node) &&
           (node_lead_awaits_heirs(node) || awaits_requests(node));
}

/* ---- the steps ------------------------------------------------------------------------------- */

static void go_on_draining(struct node *node)
{
    if (!front_is_stopped(&node->front) || has_work_left(node)) {
        return;
    }
    if (!node->stop.has_asked && node->has_started_groups) {
        node->stop.has_asked = true;
        node->stop.asked_us = env_now_us(node->env);
        node_status_broadcast(node);
        peers_flush(node->peers);
    }
    if (!node_has_time_to_hand_over(node) || !awaits_permission(node)) {
        begin_last_sync(node);
    }
}

void node_stop_end(struct node *node)
{
    uint64_t took_ms = (env_now_us(node->env) - node->stop.began_us) / 1000;
    env_log(node->env, ENV_LEVEL_INFO, "stopped took_ms=%" PRIu64, took_ms);
    node_move(node, NODE_STATE_STOPPED);
    node->stopped(node->stopped_owner);
}

/* The node's periodic timers run until it closes, so a turn comes soon after each time limit. */
void node_stop_flush(struct node *node)
{
    if (node->state == NODE_STATE_DRAINING) {
        go_on_draining(node);
    }
    if (node->state < NODE_STATE_CLOSING && permit_others(node)) {
        peers_flush(node->peers);
    }
    if (node->state == NODE_STATE_SYNCING && is_sync_over(node) && !has_work_left(node)) {
        close_all(node);
    }
    if (node->state == NODE_STATE_CLOSING && node->is_log_closed && node->is_peers_closed &&
        front_is_closed(&node->front) && is_disk_at_rest(node)) {
        node_stop_end(node);
    }
}

void node_stop(struct node *node, void (*stopped)(void *owner), void *owner)
{
    if (node->state != NODE_STATE_RUNNING && node->state != NODE_STATE_JOINING) {
        return; /* The node is already stopping, or never started. */
    }
    node->stopped = stopped;
    node->stopped_owner = owner;
    node->stop.began_us = env_now_us(node->env);
    env_log(node->env, ENV_LEVEL_INFO, "stopping node=%" PRIu32, node->identity.number);
    if (node->state == NODE_STATE_JOINING) {
        node_move(node, NODE_STATE_CLOSING);
        env_timer_stop(node->env, &node->joining.timer);
        peers_close(node->peers, on_peers_closed, node);
        return;
    }
    front_stop(&node->front);
    node_move(node, NODE_STATE_DRAINING); /* node_stop_flush continues at the end of this turn. */
    if (node->has_started_groups) {
        node_status_broadcast(node);
    }
}
