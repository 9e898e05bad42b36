/*
 * This file runs the node status exchange (MESSAGE_NODE) and acts on it. A leader accepts only
 * writes that free space if its own disk, or at least half of its voters' disks, are full. A leader
 * also makes its group's members those of the map, with the replica epochs that the nodes report.
 */
#include <inttypes.h>

#include "base/assert.h"
#include "cluster/levels.h"
#include "cluster/members.h"
#include "node/node_internal.h"

/* ---- sending and receiving ------------------------------------------------------------------- */

void node_status_send(struct node *node, uint32_t number)
{
    uint32_t level_newest = node->facts[number - 1].level_newest;
    struct node_message m = {
        .is_full = node_is_out_of_space(node),
        .is_spent = node_is_spent(node) && level_newest >= LEVEL_DELETIONS,
        .is_slow = node->disk.pace.is_slow && level_newest >= LEVEL_READS,
        .pace_us = level_newest >= LEVEL_READS ? node_lead_pace_us(node) : 0,
        .replica_epoch = node->identity.replica_epoch,
        .level = node->identity.level,
        .is_confirmed = node->level >= node->identity.level && level_newest >= LEVEL_PAGES,
    };
    uint8_t bytes[NODE_MESSAGE_BYTES];
    size_t size = node_stop_describe(node, number, &m);
    node_message_encode(&m, bytes);
    struct bytes part = bytes_of(bytes, size);
    if (peers_is_connected(node->peers, number) &&
        !peers_send(node->peers, number, PEER_URGENT, &part, 1)) {
        reached("node: own facts dropped"); /* The timer resends the status. */
    }
    node_map_tell(node, number);
}

void node_status_broadcast(struct node *node)
{
    node->pace_told_us = node_lead_pace_us(node);
    for (uint32_t n = 1; n <= peers_last(node->peers); n++) {
        if (n != node->identity.number) {
            node_status_send(node, n);
        }
    }
}

enum status node_status_receive(struct node *node, uint32_t from, struct bytes message)
{
    struct node_message m;
    enum status s = node_message_decode(message, &m);
    if (s == STATUS_OK) {
        uint32_t level = node->facts[from - 1].level;
        node_fact_update(&node->facts[from - 1], &m);
        if (node->facts[from - 1].heard_since_us == 0) {
            node->facts[from - 1].heard_since_us = env_now_us(node->env);
        }
        /* While a node is away, one without replicas has no other way to learn the level. */
        bool is_news = m.is_confirmed && m.level > node->level;
        if (is_news) {
            levels_reached(node->facts, node->map->node_count, m.level);
        }
        if (is_news || node->facts[from - 1].level > level) {
            node_level_update(node);
        }
    }
    return s;
}

static void status_due(struct env_timer *timer)
{
    struct node *node = container_of(timer, struct node, status_timer);
    env_timer_start(node->env, timer, NODE_MESSAGE_EVERY_MS);
    node_status_broadcast(node);
    node_load_tick(node);
    node_stalls_tick(node);
}

/* ---- disk space of a group ------------------------------------------------------------------- */

bool node_is_disk_full(const struct node *node, uint32_t number)
{
    return number == node->identity.number ? node_is_out_of_space(node)
                                           : node->facts[number - 1].is_full;
}

/* Returns true if at least half of the group's voters have full (or, if is_spent, spent) disks. */
static bool are_most(const struct node *node, uint32_t group, bool is_spent)
{
    bool is_full[LIMIT_NODES];
    struct engine_config config;
    for (uint32_t n = 0; n < node->map->node_count; n++) {
        is_full[n] = is_spent ? node->facts[n].is_spent : node->facts[n].is_full;
    }
    is_full[node->identity.number - 1] =
        is_spent ? node_is_spent(node) : node_is_out_of_space(node);
    replica_config(node->groups[group].replica, &config);
    return !node_members_have_space(&config, is_full, node->map->node_count);
}

bool node_are_most_full(const struct node *node, uint32_t group)
{
    return are_most(node, group, false);
}

static bool is_any_full(const struct node *node)
{
    bool is_full = node_is_out_of_space(node);
    for (uint32_t n = 0; n < node->map->node_count; n++) {
        is_full = is_full || node->facts[n].is_full;
    }
    return is_full;
}

enum shard_space node_group_space(void *owner, uint32_t group)
{
    const struct node *node = owner;
    if (!is_any_full(node)) {
        return SHARD_SPACE_ENOUGH; /* This fast path runs for every write. */
    }
    if (node_is_spent(node) || are_most(node, group, true)) {
        /* Refuse even during a handover: if that failed, the write would have waited in vain. */
        return SHARD_SPACE_NONE;
    }
    if (replica_is_transferring(node->groups[group].replica)) {
        return SHARD_SPACE_ENOUGH; /* The write waits here and goes to the next leader. */
    }
    return node_is_out_of_space(node) || are_most(node, group, false) ? SHARD_SPACE_TO_FREE
                                                                      : SHARD_SPACE_ENOUGH;
}

/* ---- members --------------------------------------------------------------------------------- */

static void warn_once(struct node *node, uint32_t group)
{
    if (node->is_members_warned) {
        return;
    }
    node->is_members_warned = true;
    env_log(node->env,
            ENV_LEVEL_WARNING,
            "members group=%" PRIu32 ": a replica cannot be replaced or dropped safely with so few "
            "nodes; join another node",
            group);
}

/* A leader with a stale map would undo what its predecessor has done, so it waits for the new. */
void node_update_members(struct node *node)
{
    struct node_fact facts[LIMIT_NODES];
    if (node_map_is_stale(node)) {
        return;
    }
    node_all_facts(node, facts);
    for (uint32_t g = 0; g < node_group_count(node) && !node->env->is_halted; g++) {
        struct replica *r = node->groups[g].replica;
        struct engine_config now;
        struct members_wish wish;
        if (r != NULL && replica_settled_config(r, &now) &&
            !node_members_are_newer(&now, node->map->epoch) &&
            node_members_wished(&now,
                                &node->map->groups[g],
                                map_is_forced(node->map, g),
                                facts,
                                &wish) &&
            replica_set_members(r, &wish) == MEMBERS_BLOCKED) {
            warn_once(node, g);
        }
    }
}

static void members_due(struct env_timer *timer)
{
    struct node *node = container_of(timer, struct node, members_timer);
    env_timer_start(node->env, timer, NODE_MEMBERS_MS);
    if (node->state == NODE_STATE_RUNNING) {
        node_update_replicas(node);
        node_update_members(node);
        node_keeper_tick(node);
        node_outages_tick(node);
    }
    node_level_update(node);
    log_garbage_tick(&node->disk.garbage);
    node_sightings_tick(node);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void node_status_init(struct node *node)
{
    node->status_timer.cb = status_due;
    node->members_timer.cb = members_due;
}

void node_status_start(struct node *node)
{
    env_timer_start(node->env, &node->members_timer, NODE_MEMBERS_MS);
    env_timer_start(node->env, &node->status_timer, NODE_MESSAGE_EVERY_MS);
    node_level_update(node);
    node_status_mind_company(node);
}

void node_status_mind_company(struct node *node)
{
    if (node->map->node_count > 1 && !node->has_company) {
        node->has_company = true;
        node_status_broadcast(node);
        node_lead_start(node);
    }
}

void node_status_stop(struct node *node)
{
    env_timer_stop(node->env, &node->status_timer);
    env_timer_stop(node->env, &node->members_timer);
    node_sightings_stop(node);
}
