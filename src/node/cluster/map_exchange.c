/*
 * This file keeps the node's newest map and spreads it. Only maps that the metadata group has
 * stored are ever passed on, so a node may take one from any other: each tells its epoch with its
 * status, and asks for the map when it hears of a higher one.
 */
#include <inttypes.h>

#include "base/assert.h"
#include "base/endian.h"
#include "base/mem.h"
#include "node/node_internal.h"

/* A node asks for a map at most this often, so that it does not get one from every other. */
#define ASK_AGAIN_US (100u * 1000u)
/* The figures of a snapshot stay below this, so that computing with them cannot overflow. */
#define FIGURE_MASK (((uint64_t)1 << 48) - 1)

/* These are followed by the numbers of the groups, two bytes each, and then by the progress. */
enum epoch_field {
    AT_EPOCH = 0,
    AT_LED_COUNT = 4,
    EPOCH_BYTES = 6,
};

enum progress_field {
    AT_GROUP = 0,
    AT_BYTES = 2,
    AT_ROWS = 10,
    AT_ROWS_TOTAL = 18,
    AT_ELAPSED_MS = 26,
    PROGRESS_BYTES = 34,
};

const struct map *node_map(const struct node *node)
{
    return node->map;
}

uint32_t node_number(const struct node *node)
{
    return node->identity.number;
}

/* ---- adopting -------------------------------------------------------------------------------- */

static struct map *founding_map(const struct identity *identity)
{
    struct map *map = map_create(identity_initial_member_count(identity), identity->groups + 1);
    char list[sizeof identity->initial_members];
    char *rest = memcpy(list, identity->initial_members, sizeof list);
    memcpy(map->cluster, identity->cluster, MAP_ID_BYTES);
    for (uint32_t n = 1; n <= map->node_count; n++) {
        memcpy(map_node(map, n)->profile.id, identity->members[n - 1], MAP_ID_BYTES);
        map_set_word(map_node(map, n)->profile.peer, strsep(&rest, ","));
    }
    return map;
}

static void update_peers(struct node *node)
{
    const struct map *map = node->map;
    peers_set_epoch(node->peers, map->epoch);
    for (uint32_t n = 1; n <= map->node_count; n++) {
        const struct peer_hello *hello = peers_hello(node->peers, n);
        bool is_member = map_has_node(map, n);
        peers_set_address(node->peers, n, is_member ? map_node(map, n)->profile.peer : "");
        if (hello != NULL && hello->map_epoch < map->epoch &&
            (!is_member || map_find_id(map, hello->node_id) != n)) {
            peers_drop(node->peers, n);
        }
    }
}

void node_map_load(struct node *node)
{
    map_destroy(node->map);
    node->map =
        node->identity.map != NULL ? map_copy(node->identity.map) : founding_map(&node->identity);
    update_peers(node);
}

/*
 * Nodes that are down do not count, or a cluster that has healed could still not publish. Nor do
 * those that are still joining, or a node that was alone would lose its majority by admitting one.
 */
static bool is_counted(const struct map *map, uint32_t number)
{
    const struct map_replica *r = map_replica(map, NODE_GROUP_METADATA, number);
    return map_has_node(map, number) && map_node(map, number)->health == MAP_UP &&
           (r == NULL || r->role != MAP_NONE);
}

void node_map_count_nodes(struct node *node)
{
    for (uint32_t n = 1; n <= node->map->node_count; n++) {
        const struct map_replica *r = map_replica(node->map, NODE_GROUP_METADATA, n);
        pubsub_count_node(node->pubsub, n, is_counted(node->map, n));
        pubsub_set_voter(node->pubsub, n, r != NULL && r->role == MAP_VOTER);
    }
}

static void note_node(struct node *node, const struct map *old, uint32_t number)
{
    const struct map_node *now = map_node(node->map, number);
    const struct map_node *before = number <= old->node_count ? map_node(old, number) : NULL;
    if (before != NULL && before->tenancy != now->tenancy) {
        node->facts[number - 1] =
            (struct node_fact){.level_newest = peers_level(node->peers, number)};
        node->presences[number - 1].absent_ms = 0;
    }
    if (before == NULL || before->state != now->state || before->health != now->health) {
        env_log(node->env,
                ENV_LEVEL_INFO,
                "map epoch=%" PRIu32 " node=%" PRIu32 " state=%s health=%s",
                node->map->epoch,
                number,
                map_state_name(now->state),
                map_health_name(now->health));
    }
}

static bool is_of_cluster(const struct node *node, const struct map *map)
{
    return memcmp(map->cluster, node->map->cluster, MAP_ID_BYTES) == 0 &&
           map->group_count == node->map->group_count && map->node_count >= node->map->node_count &&
           node->identity.level >= LEVEL_MAP;
}

void node_map_adopt(struct node *node, struct map *map)
{
    uint32_t self = node->identity.number;
    struct map *old = node->map;
    if (map->epoch <= old->epoch || !is_of_cluster(node, map) ||
        node->state >= NODE_STATE_CLOSING) {
        map_destroy(map);
        return;
    }
    if (!map_has_node(map, self) || map_find_id(map, node->identity.node) != self) {
        map_destroy(map);
        env_halt(node->env, "this node " NODE_REMOVED);
        return;
    }
    node->map = map;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        note_node(node, old, n);
    }
    /* A row may have changed and changed back in maps that this node has missed (MOVE-11). */
    bool has_missed = map->epoch > old->epoch + 1;
    for (uint32_t g = 0; g < map->group_count; g++) {
        if (has_missed || !map_is_same_group(&old->groups[g], &map->groups[g])) {
            node->seats[g].round_term = 0;
            node_update_route(node, g);
        }
    }
    map_destroy(old);
    node->map_asked_us = 0;
    update_peers(node);
    node_map_count_nodes(node);
    node_status_mind_company(node);
    node_level_update(node);
    for (uint32_t n = 1; n <= peers_last(node->peers); n++) {
        node_map_tell(node, n);
    }
}

void node_map_stored(void *owner, struct bytes text)
{
    struct node *node = owner;
    struct map *map = map_epoch_of(text) > node->map->epoch ? map_parse(text) : NULL;
    if (map != NULL) {
        node_map_adopt(node, map);
    }
}

/* ---- messages -------------------------------------------------------------------------------- */

void node_map_message_start(struct buf *out, enum map_message type)
{
    const uint8_t head[MAP_MESSAGE_HEAD_BYTES] = {MESSAGE_MAP, (uint8_t)type};
    buf_append(out, head, sizeof head);
}

static void append_epoch(const struct node *node, struct buf *out)
{
    size_t at = out->size;
    uint16_t count = 0;
    put_u32_le(buf_reserve(out, EPOCH_BYTES) + AT_EPOCH, node->map->epoch);
    buf_extend(out, EPOCH_BYTES);
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].replica != NULL && replica_is_leader(node->groups[g].replica)) {
            put_u16_le(buf_reserve(out, sizeof count), (uint16_t)g);
            buf_extend(out, sizeof count);
            count++;
        }
    }
    put_u16_le(out->data + at + AT_LED_COUNT, count);
}

static void append_progress(const struct node *node, struct buf *out)
{
    for (uint32_t g = 0; node->snapshots != NULL && g < node_groups(node); g++) {
        struct snapshot_progress progress;
        if (snapshots_progress(node->snapshots, (uint16_t)g, &progress)) {
            uint8_t *at = buf_reserve(out, PROGRESS_BYTES);
            put_u16_le(at + AT_GROUP, (uint16_t)g);
            put_u64_le(at + AT_BYTES, progress.bytes);
            put_u64_le(at + AT_ROWS, progress.rows);
            put_u64_le(at + AT_ROWS_TOTAL, progress.rows_total);
            put_u64_le(at + AT_ELAPSED_MS, progress.elapsed_ms);
            buf_extend(out, PROGRESS_BYTES);
        }
    }
}

/* Each of these is repeated by a timer, so one that finds no room is simply lost. */
static void send_to(struct node *node, uint32_t number, enum map_message type)
{
    struct buf message;
    buf_init(&message, MAP_MESSAGE_HEAD_BYTES + MAP_TEXT_BYTES_MAX);
    node_map_message_start(&message, type);
    if (type == MAP_MESSAGE_EPOCH) {
        append_epoch(node, &message);
        append_progress(node, &message);
    } else if (type == MAP_MESSAGE_MAP) {
        map_print(node->map, &message);
    }
    struct bytes part = buf_bytes(&message);
    (void)peers_send(node->peers, number, PEER_URGENT, &part, 1);
    buf_deinit(&message);
}

void node_map_tell(struct node *node, uint32_t number)
{
    if (node->map->epoch > 0 && peers_is_connected(node->peers, number)) {
        send_to(node, number, MAP_MESSAGE_EPOCH);
    }
}

/* Of the nodes with a newer map it asks the one heard last, as another may be standing still. */
bool node_map_is_stale(struct node *node)
{
    uint32_t best = 0;
    for (uint32_t n = 1; n <= peers_last(node->peers); n++) {
        if (node->presences[n - 1].map_epoch > node->map->epoch &&
            peers_heard_us(node->peers, n) >= peers_heard_us(node->peers, best)) {
            best = n;
        }
    }
    uint64_t now_us = env_now_us(node->env);
    if (best != 0 && (node->map_asked_us == 0 || now_us >= node->map_asked_us + ASK_AGAIN_US)) {
        node->map_asked_us = now_us;
        send_to(node, best, MAP_MESSAGE_ASK);
    }
    return best != 0;
}

/* A node without a replica would otherwise know a group's leader only after it has asked it. */
static void note_leaders(struct node *node, uint32_t from, struct bytes led)
{
    size_t at = 0;
    for (uint32_t g = 0; g < node_groups(node); g++) {
        bool leads = at < led.size && get_u16_le(led.data + at) == g;
        at += leads ? sizeof(uint16_t) : 0;
        router_note_leader(node->router, g, from, leads);
    }
}

static enum status receive_epoch(struct node *node, uint32_t from, struct bytes body)
{
    struct presence *presence = &node->presences[from - 1];
    size_t led_bytes =
        body.size >= EPOCH_BYTES ? get_u16_le(body.data + AT_LED_COUNT) * sizeof(uint16_t) : 0;
    size_t head = EPOCH_BYTES + led_bytes;
    if (body.size < head || (body.size - head) % PROGRESS_BYTES != 0 ||
        body.size - head > (size_t)node_groups(node) * PROGRESS_BYTES) {
        return STATUS_MALFORMED;
    }
    presence->map_epoch = get_u32_le(body.data + AT_EPOCH);
    note_leaders(node, from, bytes_of(body.data + EPOCH_BYTES, led_bytes));
    buf_clear(&presence->progress, KIB);
    buf_append(&presence->progress, body.data + head, body.size - head);
    (void)node_map_is_stale(node);
    return STATUS_OK;
}

enum status node_map_receive(struct node *node, uint32_t from, struct bytes message)
{
    if (message.size < MAP_MESSAGE_HEAD_BYTES) {
        return STATUS_MALFORMED;
    }
    struct bytes body =
        bytes_of(message.data + MAP_MESSAGE_HEAD_BYTES, message.size - MAP_MESSAGE_HEAD_BYTES);
    switch (message.data[1]) {
    case MAP_MESSAGE_EPOCH:
        return receive_epoch(node, from, body);
    case MAP_MESSAGE_ASK:
        if (node->map->epoch > 0 &&
            peers_queued_bytes(node->peers, from, PEER_URGENT) < MAP_TEXT_BYTES_MAX) {
            send_to(node, from, MAP_MESSAGE_MAP);
        }
        return STATUS_OK;
    case MAP_MESSAGE_MAP:
        node_map_stored(node, body);
        (void)node_map_is_stale(node);
        return STATUS_OK;
    case MAP_MESSAGE_LOAD:
        return node_load_receive(node, from, body);
    case MAP_MESSAGE_LEAD:
        return node_spread_receive(node, body);
    case MAP_MESSAGE_STALLS:
        return stalls_receive(node->stalls, from, body);
    default:
        return STATUS_MALFORMED;
    }
}

bool node_map_progress(const struct node *node,
                       uint32_t number,
                       uint32_t group,
                       struct snapshot_progress *out)
{
    if (number == node->identity.number) {
        return node->snapshots != NULL && snapshots_progress(node->snapshots, (uint16_t)group, out);
    }
    const struct buf *told = &node->presences[number - 1].progress;
    for (size_t i = 0; i < told->size; i += PROGRESS_BYTES) {
        const uint8_t *at = told->data + i;
        if (get_u16_le(at + AT_GROUP) == group) {
            out->bytes = get_u64_le(at + AT_BYTES) & FIGURE_MASK;
            out->rows_total = get_u64_le(at + AT_ROWS_TOTAL);
            out->rows = get_u64_le(at + AT_ROWS) < out->rows_total ? get_u64_le(at + AT_ROWS)
                                                                   : out->rows_total;
            out->elapsed_ms = get_u64_le(at + AT_ELAPSED_MS) & FIGURE_MASK;
            return true;
        }
    }
    return false;
}
