/* This file keeps the topologies of the ports for Cluster clients up to date. */
#include "base/codec.h"
#include "base/level.h"
#include "base/mem.h"
#include "model/data/topology.h"
#include "node/node_internal.h"
#include "node/readiness.h"

/* Redirects and key events go by a topology of at most this age. Questions renew it. */
#define UPDATE_US ((uint64_t)100 * MS_US)
/* A subscriber of a shard channel should lose it here before it can find the new master. */
#define UPDATE_SHARDED_US ((uint64_t)5 * MS_US)
/* All nodes hear of a new leader or map within so many round trips. */
#define NEWS_TRIPS 2u
#define EPOCHS_BYTES 18u
/* Word of a node that has just stopped is out of date for less than this, and the news. */
#define HEARSAY_US ((uint64_t)500 * MS_US)

_Static_assert(ADDRESS_BYTES == MAP_WORD_BYTES, "an endpoint fits");

/* This has a bit for each node from 1 on that serves, as one node knows at first hand. */
struct serving {
    uint8_t bits[LIMIT_NODES / 8];
};

struct epoch_channel {
    struct channel channel;
    struct node *node;
    /* This is the sum of `changes` and both epochs as a node was last told, at [is_tls][node]. */
    uint64_t told[2][LIMIT_NODES + 1];
    struct serving serving[LIMIT_NODES + 1]; /* by the node that says so */
    uint64_t changes;                        /* of what this node says */
    uint64_t hearsay_us[LIMIT_NODES + 1];    /* since when only others reach a node, or 0 */
    bool is_urgent[2]; /* A node may have failed since that topology's last update. */
};

/* ---- epochs (SLOTS-8) ------------------------------------------------------------------------ */

static enum status on_epochs(struct channel *channel, uint32_t sender, struct bytes message)
{
    struct epoch_channel *e = container_of(channel, struct epoch_channel, channel);
    struct decoder d = decoder_of(message);
    (void)decode_u8(&d);
    struct topology *t = e->node->topologies[decode_bool(&d)];
    uint64_t theirs = decode_u64(&d);
    uint64_t ours = decode_u64(&d);
    struct serving serving;
    for (size_t i = 0; i < sizeof serving.bits; i++) {
        serving.bits[i] = decode_u8(&d);
    }
    if (!decoder_is_done(&d) || !channel_is_up(channel, sender)) {
        return STATUS_MALFORMED;
    }
    if (memcmp(&serving, &e->serving[sender], sizeof serving) != 0) {
        e->serving[sender] = serving;
        e->is_urgent[false] = e->is_urgent[true] = true;
    }
    bool is_valid = t == NULL || (topology_merge_epoch(t, sender, theirs) &&
                                  topology_merge_own_epoch(t, sender, ours));
    return is_valid ? STATUS_OK : STATUS_MALFORMED;
}

static void on_link_changed(struct channel *channel, uint32_t node)
{
    struct epoch_channel *e = container_of(channel, struct epoch_channel, channel);
    e->told[false][node] = e->told[true][node] = 0;
    e->serving[node] = (struct serving){{0}};
    e->is_urgent[false] = e->is_urgent[true] = true;
}

static void tell_epochs(struct epoch_channel *e, const struct topology *t, bool is_tls)
{
    struct bytes serving = bytes_of(&e->serving[t->self], sizeof e->serving[0]);
    for (uint32_t n = 1; n <= e->channel.last; n++) {
        uint64_t sum = e->changes + t->nodes[t->self].epoch + t->nodes[n].epoch;
        if (sum == e->told[is_tls][n]) {
            continue;
        }
        uint8_t message[EPOCHS_BYTES] = {MESSAGE_EPOCHS, is_tls};
        put_u64_le(message + 2, t->nodes[t->self].epoch);
        put_u64_le(message + 2 + sizeof(uint64_t), t->nodes[n].epoch);
        if (channel_send(&e->channel, n, bytes_of(message, sizeof message), serving)) {
            e->told[is_tls][n] = sum;
        }
    }
}

/* ---- nodes behind a cut link (SLOTS-1) ------------------------------------------------------- */

static bool is_vouched_for(const struct epoch_channel *e, uint32_t node)
{
    for (uint32_t n = 1; n <= e->channel.last; n++) {
        if ((e->serving[n].bits[(node - 1) / 8] >> (node - 1) % 8 & 1) != 0 &&
            channel_is_up(&e->channel, n) && cluster_serves(&e->node->cluster, n)) {
            return true;
        }
    }
    return false;
}

/* Hearsay goes on after the link is back, until the node's own status has come. */
static void note_serving(struct epoch_channel *e, const struct topology *t)
{
    const struct cluster *c = &e->node->cluster;
    struct serving own = {{0}};
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        bool serves = cluster_serves(c, n);
        own.bits[(n - 1) / 8] |= (uint8_t)((serves ? 1u : 0u) << (n - 1) % 8);
        if (serves || !is_vouched_for(e, n)) {
            e->hearsay_us[n] = 0;
        } else if (e->hearsay_us[n] == 0 && cluster_misses(c, n)) {
            e->hearsay_us[n] = t->now_us;
        }
    }
    e->changes += memcmp(&own, &e->serving[t->self], sizeof own) != 0 ? 1 : 0;
    e->serving[t->self] = own;
}

static bool serves_by_hearsay(const struct epoch_channel *e,
                              const struct topology *t,
                              uint32_t node)
{
    uint64_t since_us = e->hearsay_us[node];
    return since_us != 0 &&
           (t->nodes[node].is_listed || t->now_us >= since_us + HEARSAY_US + t->news_us);
}

/* ---- updates --------------------------------------------------------------------------------- */

static void list_nodes(const struct node *node, struct topology *t)
{
    const struct cluster *c = &node->cluster;
    enum endpoint kind = endpoint_of(true, t == node->topologies[true]);
    t->node_count = c->map->node_count;
    for (uint32_t n = 1; n <= t->node_count; n++) {
        struct topology_node *row = &t->nodes[n];
        const struct map_node *mapped = map_node(c->map, n);
        row->has_port = cluster_endpoint(c, n, kind, row->address);
        bool serves = cluster_serves(c, n) || serves_by_hearsay(node->epoch_channel, t, n);
        row->is_listed = n == t->self || (row->has_port && serves);
        if (n == t->self && !row->has_port) {
            t->why_down = "the node has been removed";
        }
        row->is_leaving = mapped->state != MAP_MEMBER;
        row->id = redis_id(n == t->self ? c->identity.node : mapped->profile.id);
    }
}

/* A remote replica is a master only if it leads, or if clients can use no other one (NEAR-7). */
static void place(const struct node *node, struct topology *t, uint32_t group)
{
    const struct router_group *where = &node->groups[group];
    uint32_t leader = router_leader_of(node->router, group);
    uint32_t near[MAP_REPLICAS_MAX];
    uint32_t count = 0;
    bool has_listed = false;
    for (const uint32_t *n = where->nodes; n < where->nodes + where->node_count; n++) {
        if (!cluster_is_remote(&node->cluster, *n)) {
            near[count++] = *n;
            has_listed = has_listed || t->nodes[*n].is_listed;
        }
    }
    if (has_listed) {
        topology_place(t, group, leader, near, count);
    } else {
        topology_place(t, group, leader, where->nodes, where->node_count);
    }
}

static void update(struct topology *t)
{
    const struct node *node = t->owner;
    uint64_t now_us = env_now_us(node->env);
    if (t->now_us != 0 && now_us >= t->now_us + TOPOLOGY_SETTLED_US) {
        t->woke_us = now_us;
    }
    t->now_us = MAX(now_us, t->now_us + 1);
    t->time_ms = env_time_ms(node->env);
    t->news_us = env_patience_ms(node->env, 0, NEWS_TRIPS) * MS_US;
    t->has_homes = node->cluster.level >= LEVEL_HOSTS;
    t->why_down = node_why_not_ready(node);
    t->is_spread = node->slots.group_count == 1 && node->cluster.level >= LEVEL_PIPELINES;
    note_serving(node->epoch_channel, t);
    list_nodes(node, t);
    for (uint32_t g = NODE_GROUP_METADATA + 1; g <= node->slots.group_count; g++) {
        place(node, t, g);
    }
    topology_finish(t);
    if (node->cluster.state < NODE_STATE_CLOSING) {
        tell_epochs(node->epoch_channel, t, t == node->topologies[true]);
    }
}

static struct topology *create_topology(struct node *node, enum listen_kind kind)
{
    if (node->options.listen.at[kind][0] == NULL) {
        return NULL;
    }
    struct topology *t = mem_alloc_zero(sizeof *t);
    t->slots = &node->slots;
    t->self = node->cluster.identity.number;
    t->start_number = node->cluster.identity.start_number;
    t->has_restarted = t->start_number % MAP_TENANCY_STARTS > 1;
    t->founder_count = identity_initial_member_count(&node->cluster.identity);
    t->update = update;
    t->owner = node;
    node->topologies[listen_table[kind].is_tls] = t;
    return t;
}

void node_topology_create(struct node *node, struct front_options *ports)
{
    static const struct channel_protocol protocol = {
        .kind = MESSAGE_EPOCHS,
        .class = PEER_NEWS,
        .level = LEVEL_HOSTS,
        .connected = on_link_changed,
        .disconnected = on_link_changed,
        .received = on_epochs,
    };
    node->epoch_channel = mem_alloc_zero(sizeof *node->epoch_channel);
    node->epoch_channel->node = node;
    channel_init(&node->epoch_channel->channel, &node->channels, &protocol);
    ports->topologies[LISTEN_CLUSTER] = create_topology(node, LISTEN_CLUSTER);
    ports->topologies[LISTEN_CLUSTER_TLS] = create_topology(node, LISTEN_CLUSTER_TLS);
}

void node_topology_flush(struct node *node)
{
    for (size_t i = 0; i < COUNT_OF(node->topologies); i++) {
        struct topology *t = node->topologies[i];
        if (t == NULL || node->cluster.state >= NODE_STATE_CLOSING) {
            continue;
        }
        bool is_sharded = pubsub_topic_count(node->pubsub, TOPIC_SHARD_CHANNEL) > 0;
        if (node->epoch_channel->is_urgent[i] ||
            env_now_us(node->env) >= t->now_us + (is_sharded ? UPDATE_SHARDED_US : UPDATE_US)) {
            node->epoch_channel->is_urgent[i] = false;
            update(t);
        }
        if (t->has_departed) {
            pubsub_evict(node->pubsub, &t->announced, &t->departed);
            t->departed = (struct slot_set){{0}};
            t->has_departed = false;
        }
    }
}

void node_topology_destroy(struct node *node)
{
    if (node->epoch_channel != NULL) {
        channel_deinit(&node->epoch_channel->channel);
        mem_free(node->epoch_channel);
    }
    mem_free(node->topologies[false]);
    mem_free(node->topologies[true]);
}
