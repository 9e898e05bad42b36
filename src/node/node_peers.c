/* This file passes the connections and messages of other nodes to the rooms. */
#include "base/assert.h"
#include "node/node_internal.h"

/* ---- channels -------------------------------------------------------------------------------- */

/*
 * No publisher waits for a late node, so its queue would grow until this node is over its memory
 * budget and stops all clients. All late nodes together get a quarter of that budget.
 */
static bool has_room(void *owner, uint32_t number, enum peer_class class, bool is_late)
{
    const struct node *node = owner;
    uint64_t queued = peers_queued_bytes(node->peers, number, class);
    uint32_t others = is_late ? map_count_nodes(node->cluster.map) - 1 : 1;
    uint64_t share = node->server.options.buffer_memory / 4 / (others > 0 ? others : 1);
    return peers_is_connected(node->peers, number) && queued < PEER_WINDOW_BYTES &&
           (!is_late || (queued < share && queued < PEER_WINDOW_BYTES / 2));
}

static void send_to(void *owner,
                    uint32_t number,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    struct node *node = owner;
    struct bytes parts[] = {head, body};
    bool is_queued = peers_send(node->peers, number, class, parts, 2);
    ensure(is_queued);
}

static const struct peer_link *measure(void *owner, uint32_t number)
{
    const struct node *node = owner;
    return peers_link(node->peers, number);
}

void node_channels_init(struct node *node)
{
    node->channels =
        (struct channels){.has_room = has_room, .send = send_to, .measure = measure, .owner = node};
}

/* ---- messages -------------------------------------------------------------------------------- */

/*
 * Until there is a map, placement is fixed, so messages from nodes outside the group are rejected.
 * Afterwards this node's map may be stale, and the group's log decides (MOVE-4).
 */
static bool is_known(const struct node *node, uint32_t from, const struct message_route *route)
{
    return replica_node(route->sender) == from && route->group < node_groups_max(node) &&
           (node->cluster.identity.level >= LEVEL_MAP ||
            map_replica(node->cluster.map, route->group, from) != NULL);
}

static enum status receive_raft(struct node *node, uint32_t from, struct bytes message)
{
    struct message_route route;
    struct engine_message m;
    enum status s = message_decode(message, &route, &m, &node->entries);
    if (s != STATUS_OK || !is_known(node, from, &route)) {
        return STATUS_MALFORMED;
    }
    struct replica *r = node->groups[route.group].replica;
    if (r == NULL || (m.type == ENGINE_APPEND && node_awaits_birth(node, route.group))) {
        return STATUS_OK;
    }
    if (m.type == ENGINE_VOTE_RESULT && node->env->time.is_unknown) {
        return STATUS_OK; /* A leader has to know the time (CLOCK-2). */
    }
    replica_receive(r, &route, &m);
    /* Between its vote and an append, a follower pairs the new term with the old leader. */
    if (m.type == ENGINE_APPEND && m.term == replica_term(r)) {
        cluster_outages_note_leader(&node->cluster, route.group, from, m.term);
        cluster_note_commit(&node->cluster, route.group, m.append.commit);
    }
    return STATUS_OK;
}

static enum status receive_fragment(struct node *node, uint32_t from, struct bytes message)
{
    struct message_route route;
    struct message_fragment fragment;
    enum status s = message_fragment_decode(message, &route, &fragment);
    if (s != STATUS_OK || !is_known(node, from, &route)) {
        return STATUS_MALFORMED;
    }
    if (node->groups[route.group].replica != NULL) {
        replica_receive_fragment(node->groups[route.group].replica, &route, &fragment);
    }
    return STATUS_OK;
}

static enum status receive_sync(struct node *node, uint32_t from, struct bytes message)
{
    struct message_route route;
    struct message_sync m;
    if (message_sync_decode(message, &route, &m) != STATUS_OK || !is_known(node, from, &route)) {
        return STATUS_MALFORMED;
    }
    if (node->groups[route.group].replica != NULL) {
        replica_receive_sync(node->groups[route.group].replica, &route, &m);
    }
    return STATUS_OK;
}

static enum status receive_snapshot(struct node *node, uint32_t from, struct bytes message)
{
    if (node->snapshots == NULL) {
        return STATUS_OK; /* A volatile store takes no snapshots. */
    }
    return snapshots_received(node->snapshots, from, message);
}

static enum status receive(struct node *node, uint32_t from, struct bytes message)
{
    if (message.size == 0) {
        return STATUS_MALFORMED;
    }
    enum message_kind kind = (enum message_kind)message.data[0];
    if (kind == MESSAGE_BOOTSTRAP) {
        bootstrap_received(&node->cluster.bootstrap, from, message);
        return STATUS_OK;
    }
    if (kind == MESSAGE_CLOCK) {
        return clock_received(&node->cluster.clock, from, message);
    }
    /* These kinds greet only once, so they cannot wait for the cluster to form. */
    if (kind == MESSAGE_LINEAGE) {
        return cluster_sightings_receive(&node->cluster, from, message);
    }
    if (kind == MESSAGE_PUBSUB || kind == MESSAGE_WAITS || kind == MESSAGE_CENSUS ||
        kind == MESSAGE_USES || kind == MESSAGE_CLIENTS || kind == MESSAGE_EPOCHS ||
        kind == MESSAGE_ENSEMBLE || kind == MESSAGE_KEY_COUNTS) {
        return channels_received(&node->channels, (uint8_t)kind, from, message);
    }
    if (!node->cluster.has_started_groups) {
        return STATUS_OK; /* Before the cluster is formed, the node neither replies nor votes. */
    }
    switch (kind) {
    case MESSAGE_RAFT:
        return receive_raft(node, from, message);
    case MESSAGE_FRAGMENT:
        return receive_fragment(node, from, message);
    case MESSAGE_SYNC:
        return receive_sync(node, from, message);
    case MESSAGE_READ_ROUND:
    case MESSAGE_READ_ROUND_RESULT:
        return read_rounds_received(node->rounds, from, message);
    case MESSAGE_READ_INDEX:
    case MESSAGE_READ_INDEX_RESULT:
        return read_index_received(node->read_index, from, message);
    case MESSAGE_REQUESTS:
    case MESSAGE_REPLIES:
        return router_received(node->router, from, message);
    case MESSAGE_NODE:
        return cluster_status_receive(&node->cluster, from, message);
    case MESSAGE_SNAPSHOT:
        return receive_snapshot(node, from, message);
    case MESSAGE_QUESTION:
    case MESSAGE_CHANGES:
    case MESSAGE_ZNODE_CHANGES:
        return channels_received(&node->channels, (uint8_t)kind, from, message);
    case MESSAGE_MAP:
        return cluster_map_receive(&node->cluster, from, message);
    case MESSAGE_LOCKS:
        return node_locks_receive(node, message);
    case MESSAGE_BOOTSTRAP:
    case MESSAGE_CLOCK:
    case MESSAGE_LINEAGE:
    case MESSAGE_PUBSUB:
    case MESSAGE_WAITS:
    case MESSAGE_CENSUS:
    case MESSAGE_USES:
    case MESSAGE_CLIENTS:
    case MESSAGE_EPOCHS:
    case MESSAGE_ENSEMBLE:
    case MESSAGE_KEY_COUNTS:
        break;
    }
    return STATUS_MALFORMED;
}

static void on_received(void *owner, uint32_t from, enum peer_class class, struct bytes message)
{
    struct node *node = container_of(owner, struct node, cluster);
    (void)class;
    if (node->cluster.state == NODE_STATE_CREATED || node->cluster.state >= NODE_STATE_CLOSING) {
        return;
    }
    if (node->cluster.state == NODE_STATE_JOINING) {
        cluster_join_receive(&node->cluster, message);
    } else if (receive(node, from, message) != STATUS_OK) {
        reached("node: malformed message");
        node->stats.messages_malformed++;
    }
}

/* ---- connections ----------------------------------------------------------------------------- */

static void on_connected(void *owner, const struct peer_hello *hello)
{
    struct node *node = container_of(owner, struct node, cluster);
    if (node->cluster.state == NODE_STATE_JOINING) {
        cluster_join_ask(&node->cluster, hello->number);
        return;
    }
    cluster_connected(&node->cluster, hello);
    read_rounds_connected(node->rounds, hello->number);
    router_connected(node->router, hello->number);
    uint32_t own = node->cluster.options.level_newest;
    uint32_t level = MIN(hello->level_newest, own);
    channels_connected(&node->channels, hello->number, level);
    cluster_greet(&node->cluster, hello);
}

static void on_disconnected(void *owner, uint32_t number)
{
    struct node *node = container_of(owner, struct node, cluster);
    if (node->router == NULL) {
        return; /* This node was a guest there. */
    }
    cluster_disconnected(&node->cluster, number);
    read_index_disconnected(node->read_index, number);
    router_disconnected(node->router, number);
    channels_disconnected(&node->channels, number);
    node_fact_disconnect(&node->cluster.facts[number - 1]);
    if (node->snapshots != NULL) {
        snapshots_disconnected(node->snapshots, number);
    }
}

const struct peer_events node_peer_events = {
    .judge = cluster_judge,
    .introduce = cluster_copies_introduce,
    .mistaken = cluster_mistaken,
    .refused = cluster_refused,
    .probed = cluster_probed,
    .connected = on_connected,
    .disconnected = on_disconnected,
    .received = on_received,
    .guest = cluster_join_answer,
};
