/*
 * This file decides to which nodes clients may be sent. Each node judges itself and tells the
 * others, so that all give the same advice. No decision about data depends on it.
 */
#include "base/units.h"
#include "cluster/internal.h"

/*
 * The loss of a few groups is the same at all nodes, and must not take them all out of service
 * (HTTP-4). A closed connection shows at once, and a silent one after a while.
 */
bool cluster_is_cut_off(const struct cluster *c)
{
    uint32_t unreached = 0;
    for (uint32_t g = NODE_GROUP_METADATA + 1; g < c->group_count; g++) {
        unreached += cluster_reaches_majority(c, g) ? 0 : 1;
    }
    return 2 * unreached > c->group_count - 1 || 2 * cluster_groups_lost(c) > c->group_count;
}

enum node_service cluster_service(const struct cluster *c, uint32_t number)
{
    if (!map_has_node(c->map, number)) {
        return NODE_SERVICE_NONE;
    }
    if (number == c->identity.number) {
        return c->state == NODE_STATE_RUNNING ? c->service : NODE_SERVICE_NONE;
    }
    const struct node_fact *f = &c->facts[number - 1];
    bool is_there = f->heard_since_us != 0 && !f->said.is_stopping && !cluster_misses(c, number);
    return is_there ? f->said.service : NODE_SERVICE_NONE;
}

/* Nodes that begin together must not wait, or the first to settle would get all clients. */
static enum node_service first_service(const struct cluster *c)
{
    enum node_service service = NODE_SERVICE_FRESH;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (n == c->identity.number || !map_has_node(c->map, n) || cluster_misses(c, n)) {
            continue;
        }
        if (cluster_service(c, n) == NODE_SERVICE_SETTLED) {
            return NODE_SERVICE_RETURNING;
        }
        if (c->facts[n - 1].heard_since_us == 0) {
            service = NODE_SERVICE_NONE; /* Its status is on the way. */
        }
    }
    return service;
}

void cluster_service_update(struct cluster *c)
{
    enum node_service before = c->service;
    if (cluster_is_cut_off(c)) {
        c->service = NODE_SERVICE_NONE;
    } else if (before == NODE_SERVICE_NONE) {
        c->service = first_service(c);
        c->settles_us = env_now_us(c->env) + (uint64_t)NODE_SETTLE_MS * MS_US;
    } else if (env_now_us(c->env) >= c->settles_us) {
        c->service = NODE_SERVICE_SETTLED;
    }
    /* The end of FRESH changes no advice, so it can wait for the next regular status. */
    bool is_urgent = before != NODE_SERVICE_FRESH || c->service == NODE_SERVICE_NONE;
    if (c->service != before && is_urgent) {
        cluster_status_broadcast(c);
    }
}
