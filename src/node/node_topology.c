/* This file keeps the topologies of the ports for Cluster clients up to date. */
#include "base/level.h"
#include "base/mem.h"
#include "data/topology.h"
#include "node/node_internal.h"
#include "node/readiness.h"

/* Redirects and key events go by a topology of at most this age. Questions renew it. */
#define UPDATE_US ((uint64_t)100 * MS_US)
/* All nodes hear of a new leader or map within so many round trips. */
#define NEWS_TRIPS 2u

_Static_assert(ADDRESS_BYTES == MAP_WORD_BYTES, "an endpoint fits");

static void list_nodes(const struct node *node, struct topology *t)
{
    const struct cluster *c = &node->cluster;
    enum endpoint kind = endpoint_of(true, t == node->topologies[true]);
    t->node_count = c->map->node_count;
    for (uint32_t n = 1; n <= t->node_count; n++) {
        struct topology_node *row = &t->nodes[n];
        const struct map_node *mapped = map_node(c->map, n);
        bool has_port = cluster_endpoint(c, n, kind, row->address);
        row->is_listed = n == t->self || (has_port && cluster_serves(c, n));
        if (n == t->self && !has_port) {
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
    t->now_us = env_now_us(node->env);
    t->news_us = env_patience_ms(node->env, 0, NEWS_TRIPS) * MS_US;
    t->epoch = node->cluster.map->epoch;
    t->why_down = node_why_not_ready(node);
    t->is_spread = node->slots.group_count == 1 && node->cluster.level >= LEVEL_PIPELINES;
    list_nodes(node, t);
    for (uint32_t g = NODE_GROUP_METADATA + 1; g <= node->slots.group_count; g++) {
        place(node, t, g);
    }
    topology_finish(t);
}

struct front_cluster_ports node_topology_create(struct node *node, bool is_tls)
{
    const char *const *listen =
        is_tls ? node->options.listen_cluster_tls : node->options.listen_cluster;
    if (listen == NULL || *listen == NULL) {
        return (struct front_cluster_ports){0};
    }
    struct topology *t = mem_alloc_zero(sizeof *t);
    t->slots = &node->slots;
    t->self = node->cluster.identity.number;
    t->start_number = node->cluster.identity.start_number;
    t->update = update;
    t->owner = node;
    node->topologies[is_tls] = t;
    return (struct front_cluster_ports){.listen = listen, .topology = t};
}

void node_topology_flush(struct node *node)
{
    for (size_t i = 0; i < COUNT_OF(node->topologies); i++) {
        struct topology *t = node->topologies[i];
        if (t != NULL && node->cluster.state < NODE_STATE_CLOSING &&
            env_now_us(node->env) >= t->now_us + UPDATE_US) {
            update(t);
        }
    }
}

void node_topology_destroy(struct node *node)
{
    mem_free(node->topologies[false]);
    mem_free(node->topologies[true]);
}
