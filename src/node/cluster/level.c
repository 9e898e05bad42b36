/*
 * This file raises the cluster's level (base/level.h) in two steps:
 *
 *     all nodes understand a higher level ─► each writes it to DIR/node and reports it
 *     all nodes have reported it ─► each group's leader records it in an entry
 *
 * Each step is idempotent and depends only on durable state and reported status, so any node can
 * continue where another one stopped.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "cluster/levels.h"
#include "node/node_internal.h"

void node_all_facts(const struct node *node, struct node_fact out_facts[LIMIT_NODES])
{
    memcpy(out_facts, node->facts, node->map->node_count * sizeof node->facts[0]);
    for (uint32_t n = 1; n <= node->map->node_count; n++) {
        if (!map_has_node(node->map, n)) {
            out_facts[n - 1].level = NODE_MESSAGE_LEVEL_MAX; /* It holds no level back. */
        }
    }
    levels_reached(out_facts, node->map->node_count, node->level);
    out_facts[node->identity.number - 1] = (struct node_fact){
        .is_heard = true,
        .is_full = node_is_out_of_space(node),
        .replica_epoch = node->identity.replica_epoch,
        .level = node->identity.level,
        .level_newest = node_level_newest(node),
    };
}

/* ---- DIR/node -------------------------------------------------------------------------------- */

static void write_run(struct env_work *work)
{
    struct identity_write *w = container_of(work, struct identity_write, work);
    w->status = identity_store(w->env, w->dir, &w->identity, &w->error);
}

static void note_level(struct node *node, uint32_t level)
{
    node->identity.level = level;
    log_set_level(&node->log, level);
    env_log(node->env,
            ENV_LEVEL_INFO,
            "level written level=%" PRIu32 ": an older build cannot open this directory any more",
            level);
    node_status_broadcast(node);
}

static void write_done(struct env_work *work)
{
    struct identity_write *w = container_of(work, struct identity_write, work);
    struct node *node = container_of(w, struct node, identity_write);
    w->is_under_way = false;
    if (w->status == STATUS_NO_SPACE) {
        reached("node: no space to write down the level"); /* The timer retries. */
        return;
    }
    if (w->status != STATUS_OK) {
        env_halt(node->env, "%s", w->error.text);
        return;
    }
    identity_deinit(&node->identity);
    node->identity.map = w->identity.map;
    w->identity.map = NULL;
    node_set_damage_hint(node);
    if (w->identity.level > node->identity.level) {
        note_level(node, w->identity.level);
    }
    if (node->state == NODE_STATE_RUNNING) {
        node_update_replicas(node);
    }
    node_level_update(node);
}

/* Writing a copy is safe, because nothing else changes the identity of a running, formed node. */
void node_write_identity(struct node *node,
                         const struct identity *next,
                         void (*done)(struct env_work *work))
{
    struct identity_write *w = &node->identity_write;
    ensure(!w->is_under_way);
    identity_deinit(&w->identity);
    *w = (struct identity_write){
        .work = {.run = write_run, .done = done},
        .env = node->env,
        .dir = node->options.data_dir,
        .identity = *next,
        .is_under_way = true,
    };
    w->identity.map = node->map->epoch > 0 ? map_copy(node->map) : NULL;
    env_work_submit(node->env, &w->work);
}

/* A map is written even on a full disk, because it may let the node drop replicas. */
static void update_identity(struct node *node, uint32_t level)
{
    const struct map *durable = node->identity.map;
    bool has_level = level > node->identity.level && !node_is_out_of_space(node);
    bool has_map = node->map->epoch > (durable != NULL ? durable->epoch : 0);
    if (node->identity_write.is_under_way || !(has_level || has_map)) {
        return;
    }
    struct identity next = node->identity;
    next.level = has_level ? level : next.level;
    node_write_identity(node, &next, write_done);
}

/* ---- groups ---------------------------------------------------------------------------------- */

/* A group's level proves that all nodes confirmed it, even those that are disconnected now. */
static uint32_t level_of_groups(const struct node *node)
{
    uint32_t highest = node->map->epoch > 0 ? LEVEL_MAP : LEVEL_FIRST;
    for (uint32_t g = 0; g < node_groups(node); g++) {
        const struct shard *shard = node->groups[g].shard;
        if (shard != NULL && shard_level(shard) > highest) {
            highest = shard_level(shard);
        }
    }
    return highest;
}

static void raise_groups(struct node *node)
{
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].shard != NULL) {
            shard_raise_level(node->groups[g].shard, node->level);
        }
    }
}

uint32_t node_level(const struct node *node)
{
    uint32_t lowest = node->level;
    for (uint32_t g = 0; g < node_groups(node); g++) {
        const struct shard *shard = node->groups[g].shard;
        if (shard != NULL && !node->groups[g].is_passing && shard_level(shard) < lowest) {
            lowest = shard_level(shard);
        }
    }
    return lowest;
}

bool node_level_rises(const struct node *node)
{
    struct node_fact facts[LIMIT_NODES];
    node_all_facts(node, facts);
    return node_level(node) < levels_understood(facts, node->map->node_count);
}

/* ---- raising the level ----------------------------------------------------------------------- */

/* Only connected nodes count, because one that is away may return with a newer build. */
uint32_t node_level_possible(const struct node *node)
{
    uint32_t lowest = node_level_newest(node);
    for (uint32_t n = 1; n <= node->map->node_count; n++) {
        if (n != node->identity.number && peers_is_connected(node->peers, n) &&
            peers_level(node->peers, n) < lowest) {
            lowest = peers_level(node->peers, n);
        }
    }
    return lowest;
}

void node_level_update(struct node *node)
{
    struct node_fact facts[LIMIT_NODES];
    if (!node->has_started_groups || node->state != NODE_STATE_RUNNING || node->env->is_halted ||
        node->ban.reason != IDENTITY_BAN_NONE) {
        return;
    }
    node_all_facts(node, facts);
    uint32_t confirmed = levels_confirmed(facts, node->map->node_count);
    uint32_t applied = level_of_groups(node);
    confirmed = confirmed > applied ? confirmed : applied;
    if (confirmed > node->level) {
        env_log(node->env, ENV_LEVEL_INFO, "level confirmed level=%" PRIu32, confirmed);
        node->level = confirmed;
        node_status_broadcast(node);
    }
    server_set_level(&node->server, node->level, node_level_possible(node));
    raise_groups(node);
    update_identity(node, levels_understood(facts, node->map->node_count));
}

bool node_level_judge(struct node *node, const struct peer_hello *hello, const char **out_reason)
{
    if (hello->level_newest >= node->level) {
        return true;
    }
    (void)snprintf(node->level_reason,
                   sizeof node->level_reason,
                   "the cluster is at level %" PRIu32 " and this build understands %" PRIu32
                   ": upgrade this node",
                   node->level,
                   hello->level_newest);
    *out_reason = node->level_reason;
    return false;
}

uint32_t node_level_holders(const struct node *node, uint32_t out_nodes[LIMIT_NODES])
{
    struct node_fact facts[LIMIT_NODES];
    uint32_t count = 0;
    node_all_facts(node, facts);
    for (uint32_t n = 0; n < node->map->node_count; n++) {
        if (levels_holds_back(&facts[n], node_level_newest(node))) {
            out_nodes[count++] = n + 1;
        }
    }
    return count;
}
