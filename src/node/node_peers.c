/* This file decides which nodes may connect, and dispatches their messages. */
#include "base/assert.h"
#include "node/node_internal.h"

/* ---- channels -------------------------------------------------------------------------------- */

/*
 * No publisher waits for a late node, so its queue would grow until this node is over its memory
 * budget and stops all clients. All late nodes together get a quarter of that budget.
 */
static bool has_room(void *owner, uint32_t number, bool is_late)
{
    const struct node *node = owner;
    uint64_t queued = peers_queued_bytes(node->peers, number, PEER_BULK);
    uint32_t others = is_late ? map_count_nodes(node->map) - 1 : 1;
    uint64_t share = node->server.options.buffer_memory / 4 / (others > 0 ? others : 1);
    return peers_is_connected(node->peers, number) && queued < PEER_WINDOW_BYTES &&
           (!is_late || (queued < share && queued < PEER_WINDOW_BYTES / 2));
}

static void send_to(void *owner, uint32_t number, struct bytes head, struct bytes body)
{
    struct node *node = owner;
    struct bytes parts[] = {head, body};
    bool is_queued = peers_send(node->peers, number, PEER_BULK, parts, 2);
    ensure(is_queued);
}

void node_channels_init(struct node *node)
{
    node->channels = (struct channels){.has_room = has_room, .send = send_to, .owner = node};
}

/* ---- messages -------------------------------------------------------------------------------- */

/*
 * Until there is a map, placement is fixed, so messages from nodes outside the group are rejected.
 * Afterwards this node's map may be stale, and the group's log decides (MOVE-4).
 */
static bool is_known(const struct node *node, uint32_t from, const struct message_route *route)
{
    return replica_node(route->sender) == from && route->group < node_groups(node) &&
           (node->identity.level >= LEVEL_MAP ||
            map_replica(node->map, route->group, from) != NULL);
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
    if (r == NULL) {
        return STATUS_OK;
    }
    replica_receive(r, &route, &m);
    /* Between its vote and an append, a follower pairs the new term with the old leader. */
    if (m.type == ENGINE_APPEND && m.term == replica_term(r)) {
        node_outages_note_leader(node, route.group, from, m.term);
    }
    return STATUS_OK;
}

static enum status receive_piece(struct node *node, uint32_t from, struct bytes message)
{
    struct message_route route;
    struct message_piece piece;
    enum status s = message_piece_decode(message, &route, &piece);
    if (s != STATUS_OK || !is_known(node, from, &route)) {
        return STATUS_MALFORMED;
    }
    if (node->groups[route.group].replica != NULL) {
        replica_receive_piece(node->groups[route.group].replica, &route, &piece);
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
        bootstrap_received(&node->bootstrap, from, message);
        return STATUS_OK;
    }
    /* These three kinds greet only once, so they cannot wait for the cluster to form. */
    if (kind == MESSAGE_LINEAGE) {
        return node_sightings_receive(node, from, message);
    }
    if (kind == MESSAGE_PUBSUB || kind == MESSAGE_WAITS) {
        return channels_received(&node->channels, (uint8_t)kind, from, message);
    }
    if (!node->has_started_groups) {
        return STATUS_OK; /* Before the cluster is formed, the node neither replies nor votes. */
    }
    switch (kind) {
    case MESSAGE_RAFT:
        return receive_raft(node, from, message);
    case MESSAGE_PIECE:
        return receive_piece(node, from, message);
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
        return node_status_receive(node, from, message);
    case MESSAGE_SNAPSHOT:
        return receive_snapshot(node, from, message);
    case MESSAGE_SCRIPTS:
    case MESSAGE_CHANGES:
        return channels_received(&node->channels, (uint8_t)kind, from, message);
    case MESSAGE_MAP:
        return node_map_receive(node, from, message);
    case MESSAGE_LOCKS:
        return node_locks_receive(node, message);
    case MESSAGE_BOOTSTRAP:
    case MESSAGE_LINEAGE:
    case MESSAGE_PUBSUB:
    case MESSAGE_WAITS:
        break;
    }
    return STATUS_MALFORMED;
}

static void on_received(void *owner, uint32_t from, enum peer_class class, struct bytes message)
{
    struct node *node = owner;
    (void)class;
    if (node->state == NODE_STATE_CREATED || node->state >= NODE_STATE_CLOSING) {
        return;
    }
    if (node->state == NODE_STATE_JOINING) {
        node_join_receive(node, message);
    } else if (receive(node, from, message) != STATUS_OK) {
        reached("node: malformed message");
        node->stats.messages_malformed++;
    }
}

/* ---- connections ----------------------------------------------------------------------------- */

/*
 * Of two nodes, the one with the newer map judges the other. So a node that was away admits those
 * that have joined meanwhile, and a removed node is refused by all that know of it.
 */
static const char *objection(struct node *node, const struct peer_hello *hello)
{
    const struct map *map = node->map;
    if (hello->number == 0) {
        return map->epoch > 0 ? NULL : NODE_TOO_EARLY;
    }
    if (!identity_id_is_set(hello->cluster_id)) {
        return BOOTSTRAP_TOO_LATE;
    }
    if (memcmp(hello->cluster_id, map->cluster, MAP_ID_BYTES) != 0) {
        return "this is another cluster: the cluster ids differ";
    }
    bool is_member =
        map_has_node(map, hello->number) && map_find_id(map, hello->node_id) == hello->number;
    return is_member || hello->map_epoch > map->epoch ? NULL : "this node " NODE_REMOVED;
}

static bool is_welcome(struct node *node, const struct peer_hello *hello, const char **out_reason)
{
    bool has_map = node->identity.is_formed && (node->map->epoch > 0 || hello->map_epoch > 0);
    if (has_map || hello->number == 0) {
        *out_reason = objection(node, hello);
        return *out_reason == NULL && node_level_judge(node, hello, out_reason);
    }
    return bootstrap_judge(&node->bootstrap, hello, out_reason) &&
           node_level_judge(node, hello, out_reason);
}

static enum peer_verdict on_judge(void *owner,
                                  const struct peer_hello *hello,
                                  const char **out_reason)
{
    struct node *node = owner;
    if (node->state == NODE_STATE_JOINING) {
        return PEER_ADMIT;
    }
    return is_welcome(node, hello, out_reason) ? node_copies_judge(node, hello, out_reason)
                                               : PEER_REFUSE;
}

static void on_refused(void *owner, uint32_t number, const char *reason)
{
    struct node *node = owner;
    if (node->state == NODE_STATE_JOINING) {
        node_join_refused(node, reason);
    } else if (strcmp(reason, "this node " NODE_REMOVED) == 0) {
        env_halt(node->env, "%s", reason);
    } else {
        bootstrap_refused(&node->bootstrap, number, reason);
    }
}

static void on_connected(void *owner, const struct peer_hello *hello)
{
    struct node *node = owner;
    if (node->state == NODE_STATE_JOINING) {
        node_join_ask(node, hello->number);
        return;
    }
    node->presences[hello->number - 1].map_epoch = hello->map_epoch;
    node->presences[hello->number - 1].start_number = hello->start_number;
    node_copies_connected(node, hello);
    node_sightings_connected(node, hello->number);
    bootstrap_connected(&node->bootstrap, hello->number);
    read_rounds_connected(node->rounds, hello->number);
    router_connected(node->router, hello->number);
    uint32_t own = node_level_newest(node);
    uint32_t level = hello->level_newest < own ? hello->level_newest : own;
    channels_connected(&node->channels, hello->number, level);
    node_locks_connected(node, hello);
    node_fact_connect(&node->facts[hello->number - 1], hello->level_newest);
    if (node->has_started_groups) {
        node_status_send(node, hello->number);
        node_level_update(node);
    }
}

static void on_disconnected(void *owner, uint32_t number)
{
    struct node *node = owner;
    if (node->router == NULL) {
        return; /* This node was a guest there. */
    }
    node->presences[number - 1].map_epoch = 0;
    node->presences[number - 1].start_number = 0;
    node->presences[number - 1].has_stopped = node->facts[number - 1].is_stopping;
    buf_clear(&node->presences[number - 1].progress, 0);
    node_load_forget(node, number);
    node_copies_disconnected(node, number);
    node_sightings_disconnected(node, number);
    read_index_disconnected(node->read_index, number);
    router_disconnected(node->router, number);
    channels_disconnected(&node->channels, number);
    node_fact_disconnect(&node->facts[number - 1]);
    if (node->snapshots != NULL) {
        snapshots_disconnected(node->snapshots, number);
    }
}

bool node_is_connected(const struct node *node, uint32_t number)
{
    return peers_is_connected(node->peers, number);
}

const struct peer_events *node_peer_events(void)
{
    static const struct peer_events events = {
        .judge = on_judge,
        .introduce = node_copies_introduce,
        .mistaken = node_copies_mistaken,
        .refused = on_refused,
        .connected = on_connected,
        .disconnected = on_disconnected,
        .received = on_received,
        .guest = node_join_answer,
    };
    return &events;
}
