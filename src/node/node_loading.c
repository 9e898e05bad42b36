/* This file shows whether the cluster loads, and sees to it that no load stays between phases. */
#include "node/node_loading.h"

#include "base/level.h"
#include "node/node_internal.h"

struct bytes node_loading(const struct node *node)
{
    group_set_each(g, &node->held) {
        const struct loading_state *load = shard_loading_state(node->groups[g].shard);
        if (loading_is_closed(load) && !loading_is_standby(load)) {
            return loading_id(&load->order);
        }
        if (loading_awaits(load)) {
            return bytes_of_text(LOAD_ID_AWAITED);
        }
    }
    return bytes_of_text("");
}

const struct loading_order *node_standby(const struct node *node)
{
    const struct loading_order *latest = NULL;
    if (loading_is_standby(&node->asked_load)) {
        latest = &node->asked_load.order;
    }
    group_set_each(g, &node->held) {
        const struct loading_state *load = shard_loading_state(node->groups[g].shard);
        if (loading_is_standby(load) &&
            (latest == NULL || load->order.delta.decided > latest->delta.decided)) {
            latest = &load->order;
        }
    }
    return latest;
}

enum replication_role node_role(const void *owner)
{
    const struct node *node = owner;
    bool takes_deltas = loading_takes_deltas(&node->asked_load);
    group_set_each(g, &node->held) {
        takes_deltas |= loading_takes_deltas(shard_loading_state(node->groups[g].shard));
    }
    if (!takes_deltas) {
        return REPLICATION_MASTER;
    }
    return node_standby(node) != NULL ? REPLICATION_REPLICA : REPLICATION_SYNCING;
}

const struct loading_state *node_led_loading(const struct node *node,
                                             uint32_t group,
                                             struct slot_range *out_slots)
{
    const struct router_group *g = &node->groups[group];
    if (g->replica == NULL || g->shard == NULL || !replica_is_leader(g->replica)) {
        return NULL;
    }
    *out_slots = shard_range(g->shard);
    return shard_loading_state(g->shard);
}

/* With this, the option costs a later start nothing, even while other groups are down. */
static bool has_served(const struct node *node)
{
    group_set_each(g, &node->held) {
        const struct shard *shard = node->groups[g].shard;
        if (g != NODE_GROUP_METADATA && shard_is_used(shard) &&
            !loading_shuts_out(shard_loading_state(shard))) {
            return true;
        }
    }
    return false;
}

/* Clients that wait for the first leaders would otherwise write before the groups have closed. */
static void update_hold(struct node *node)
{
    if (cluster_level_possible(&node->cluster) < LEVEL_RESTORED_SETTINGS) {
        env_log(node->env,
                ENV_LEVEL_WARNING,
                "--await-restore has no effect beside an older build");
        server_release_clients(&node->server);
    } else if (has_served(node) || (node->cluster.level >= LEVEL_RESTORED_SETTINGS &&
                                    load_close_if_new(&node->services.backups))) {
        server_release_clients(&node->server);
    }
}

static bool needs_help(const struct node *node, const struct loading_state *load)
{
    return loading_is_unsettled(load) ||
           (loading_takes_deltas(load) && map_planned(node->cluster.map) != NULL);
}

static bool has_any_state(const struct node *node)
{
    group_set_each(g, &node->held) {
        if (replica_applied(node->groups[g].replica) > 0) {
            return true;
        }
    }
    return false;
}

/* A node without replicas serves clients too, so it must know its role (STANDBY-10). */
static void update_asked_load(struct node *node)
{
    if (has_any_state(node)) {
        if (node->asked_load.order.number > 0) {
            node->asked_load = (struct loading_state){0};
        }
    } else if (node->cluster.state == NODE_STATE_RUNNING && node->cluster.has_started_groups &&
               node->cluster.level >= LEVEL_HISTORY) {
        load_keep_asking(&node->services.backups);
    }
}

void node_loading_flush(struct node *node)
{
    update_asked_load(node);
    if (node->server.holds_clients && node->cluster.state == NODE_STATE_RUNNING &&
        node->cluster.has_started_groups) {
        update_hold(node);
    }
    const struct shard *shard = node->groups[NODE_GROUP_METADATA].shard;
    if (shard != NULL && needs_help(node, shard_loading_state(shard)) &&
        node->cluster.state == NODE_STATE_RUNNING && node->cluster.level >= LEVEL_BACKUP &&
        replica_is_leader(node->groups[NODE_GROUP_METADATA].replica)) {
        load_settle_soon(&node->services.backups);
    }
}
