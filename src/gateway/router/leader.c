/* This file keeps track of where a group's leader is believed to be. */
#include "base/assert.h"
#include "gateway/router/internal.h"

uint32_t router_leader_of(const struct router *r, uint32_t group)
{
    ensure(group <= r->options.slots->group_count);
    const struct route *route = &r->routes[group];
    if (route->hint != 0 || route->where->replica == NULL) {
        return route->hint;
    }
    return replica_node(replica_leader(route->where->replica));
}

bool router_hears_of_leaders(const struct route *route)
{
    return route->where->replica != NULL && !route->where->is_passing;
}

uint32_t router_target_of(struct router *r, struct route *route)
{
    uint32_t leader = router_leader_of(r, route->group);
    if (leader != 0 || router_hears_of_leaders(route)) {
        return leader;
    }
    for (uint32_t i = 0; i < route->where->node_count; i++) {
        uint32_t node = route->where->nodes[(route->member_next + i) % route->where->node_count];
        if (peers_is_connected(r->peers, node)) {
            return node;
        }
    }
    return 0;
}

/* A node without a replica learns that a leader is lost only from the batches that wait for one. */
bool router_is_steady(const struct router *r, uint32_t group)
{
    const struct route *route = &r->routes[group];
    uint32_t leader = router_leader_of(r, group);
    return leader != 0 && list_is_empty(&route->waiting) &&
           (leader == r->options.node || peers_is_connected(r->peers, leader));
}

bool router_is_heard(const struct router *r, uint32_t group)
{
    uint32_t node = router_leader_of(r, group);
    return router_is_steady(r, group) && (node == r->options.node || router_hears(r, node));
}

void router_back_off(struct router *r, struct route *route)
{
    uint64_t now_us = env_now_us(r->env);
    route->hints_followed = 0;
    if (now_us < route->retry_us) {
        return; /* already backing off: many batches fail for the same reason */
    }
    route->backoff_ms =
        MIN(MAX(2 * route->backoff_ms, ROUTER_BACKOFF_MS_MIN), ROUTER_BACKOFF_MS_MAX);
    route->retry_us = now_us + (uint64_t)route->backoff_ms * 1000;
}

void router_not_leader(struct router *r, struct route *route, uint32_t from, uint32_t hint)
{
    /* A hint that names this node is ignored, because the local replica knows better. */
    bool is_good = hint != from && hint != r->options.node && router_is_member(route, hint);
    if (is_good && hint == route->hint) {
        return;
    }
    if (is_good && route->hints_followed < ROUTER_HINTS_MAX) {
        route->hints_followed++;
        route->hint = hint;
        route->retry_us = 0;
        return;
    }
    /* A leader that has no room in one track is not forgotten, since the others need it. */
    if (route->hint == from && hint != from) {
        route->hint = 0;
    }
    route->member_next++;
    router_back_off(r, route);
}

void router_note_answer(const struct router_batch *b, uint32_t self)
{
    struct route *route = b->route;
    if (b->is_following) {
        return;
    }
    route->backoff_ms = 0;
    route->hints_followed = 0;
    if (!router_hears_of_leaders(route) && b->target != self) {
        route->hint = b->target;
    }
}

void router_leader_changed(struct router *r, uint32_t group)
{
    ensure(group <= r->options.slots->group_count);
    struct route *route = &r->routes[group];
    if (route->where->replica != NULL) {
        route->hint = 0;
        router_turn_to_leader(r, route);
    }
}

void router_note_leader(struct router *r, uint32_t group, uint32_t node, bool leads)
{
    struct route *route = &r->routes[group];
    if (router_hears_of_leaders(route)) {
        return;
    }
    if (!leads && route->hint == node) {
        route->hint = 0;
    } else if (leads && route->hint != node && router_is_member(route, node)) {
        route->hint = node;
        router_turn_to_leader(r, route);
    }
}

void router_group_changed(struct router *r, uint32_t group)
{
    struct route *route = &r->routes[group];
    if (router_hears_of_leaders(route) || !router_is_member(route, route->hint)) {
        route->hint = 0;
    }
    route->retry_us = 0;
}
