/* This file gives commands access to the node: settings, clock, statistics and shutdown. */
#include "base/units.h"
#include "node/node_internal.h"

static uint64_t wall_us(void *owner)
{
    struct node *node = owner;
    return timestamps_next(&node->scripts.timestamps, node->env);
}

/* An acknowledged write is on a majority of voters. Returns that number minus the leader. */
static uint32_t acknowledged_replicas(void *owner)
{
    const struct node *node = owner;
    uint32_t fewest = UINT32_MAX;
    for (uint32_t g = NODE_GROUP_METADATA + 1; g < node->cluster.map->group_count; g++) {
        uint32_t voters = map_count_voters(&node->cluster.map->groups[g]);
        fewest = MIN(fewest, voters);
    }
    return fewest / 2;
}

static uint32_t copies(void *owner)
{
    const struct node *node = owner;
    return map_copies(node->cluster.map);
}

/* A library may send the same at each connect, so most such lines are only for debugging. */
static void note_ignored(void *owner, const char *name, const char *reason)
{
    struct node *node = owner;
    uint64_t bit = UINT64_C(1) << omap_hash(bytes_of_text(name), 0) % 64;
    env_log(node->env,
            (node->ignored_settings & bit) == 0 ? ENV_LEVEL_WARNING : ENV_LEVEL_DEBUG,
            "config_ignored name=%s: %s",
            name,
            reason);
    node->ignored_settings |= bit;
}

static void note_save(void *owner)
{
    struct node *node = owner;
    node->last_save_ms = env_time_ms(node->env);
}

uint64_t node_applied_entries(void *owner)
{
    const struct node *node = owner;
    uint64_t applied = 0;
    for (uint32_t g = 0; g < node_group_count(node); g++) {
        struct node_group group;
        node_group(node, g, &group);
        applied += group.applied_index;
    }
    return applied;
}

void node_note_rates(struct node *node)
{
    const uint64_t totals[RATE_COUNT] = {
        [RATE_COMMANDS] = node->stats.commands_processed,
        [RATE_INPUT_BYTES] = node->stats.input_bytes,
        [RATE_OUTPUT_BYTES] = node->stats.output_bytes,
        [RATE_KEYED_REQUESTS] = node->server.keyed_requests,
        [RATE_CROSSING_REQUESTS] = node->server.crossing_requests,
        [RATE_FETCHES] = node->store.stats.fetches - node->fetches_at_reset,
    };
    rates_note(&node->rates, env_now_us(node->env), totals);
}

static void reset_stats(void *owner)
{
    struct node *node = owner;
    disk_reclaim_recount(&node->disk);
    node->stats = (struct stats){0};
    node->rates = (struct rates){0};
    node->fetches_at_reset = node->store.stats.fetches;
    node->env->io_threads.reads = 0;
    node->env->io_threads.writes = 0;
    node->server.keyed_requests = 0;
    node->server.crossing_requests = 0;
    node->server.errors = (struct error_counts){0};
    memset(node->server.acl.denials.totals, 0, sizeof node->server.acl.denials.totals);
    command_stats_reset(&node->server.command_stats);
    server_figures_reset(node->server_figures);
}

/* SHUTDOWN runs inside the server, which cannot stop itself there, so the stop is deferred. */
bool node_want_stop(void *owner)
{
    struct node *node = owner;
    node->is_stop_wanted = node->options.stop_wanted != NULL;
    return node->is_stop_wanted;
}

static uint32_t clients_max(void *owner)
{
    const struct node *node = owner;
    return env_clients_max(node->env);
}

/* A client beyond maxclients gets an error, whereas one without a descriptor would only hang. */
void node_admin_fit_clients(struct node *node)
{
    uint32_t wanted = node->options.config.max_clients;
    uint32_t most = clients_max(node);
    if (wanted > most) {
        env_log(node->env,
                ENV_LEVEL_WARNING,
                "maxclients_lowered wanted=%u maxclients=%u hint=too few files may be open; raise "
                "`ulimit -Hn`, or LimitNOFILE in the unit",
                (unsigned)wanted,
                (unsigned)most);
        node->settings.max_clients = most;
    }
}

void node_admin_init(struct node *node)
{
    node->admin = (struct command_admin){
        .settings = &node->settings,
        .acl = &node->server.acl,
        .maxmemory = &node->maxmemory_shown,
        .listen = &node->options.listen,
        .peer_listen = node->options.peer_listen,
        .config = &node->options.config,
        .data_dir = node->options.config.data_dir,
        .has_config_file = node->options.config_file != NULL,
        .log_level = node->options.config.log_level,
        .wall_us = wall_us,
        .acknowledged_replicas = acknowledged_replicas,
        .copies = copies,
        .applied_entries = node_applied_entries,
        .role = node_role,
        .clients_max = clients_max,
        .note_ignored = note_ignored,
        .note_save = note_save,
        .reset_stats = reset_stats,
        .stop = node_want_stop,
        .owner = node,
    };
}

static bool is_member(void *owner, uint32_t number)
{
    const struct node *node = owner;
    return map_has_node(node->cluster.map, number);
}

static bool is_sibling(void *owner, uint32_t number)
{
    const struct node *node = owner;
    const struct cluster *c = &node->cluster;
    if (node->options.siblings == NULL || number == c->identity.number ||
        !map_has_node(c->map, number)) {
        return false;
    }
    const struct map_profile *other = &map_node(c->map, number)->profile;
    return strcmp(other->host, c->profile.host) == 0 &&
           strcmp(other->client, c->profile.client) == 0;
}

static bool is_upgraded(void *owner)
{
    const struct node *node = owner;
    return node->cluster.has_started_groups && !cluster_lacks_level(&node->cluster, LEVEL_HOSTS);
}

struct server_cluster node_server_cluster(struct node *node)
{
    return (struct server_cluster){
        .node = node->cluster.identity.number,
        .start_number = node->cluster.identity.start_number,
        .channels = &node->channels,
        .edits = &node->cluster.identity.edits,
        .is_member = is_member,
        .is_sibling = is_sibling,
        .is_upgraded = is_upgraded,
        .owner = node,
    };
}

void node_admin_flush(struct node *node)
{
    if (node->is_stop_wanted) {
        node->is_stop_wanted = false;
        node->options.stop_wanted(node->options.owner);
    }
}
