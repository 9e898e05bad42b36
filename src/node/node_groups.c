/* This file creates the replicas that the map places on this node, and retires them. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/endian.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "node/node_internal.h"
#include "planning/placement/moves.h"
#include "planning/placement/space.h"

/* ---- creating -------------------------------------------------------------------------------- */

static void on_leader_changed(void *owner, uint32_t group)
{
    struct node *node = owner;
    const struct replica *replica = node->groups[group].replica;
    node->stats.leader_changes += replica != NULL && replica_leader(replica) != 0 ? 1 : 0;
    if (node->router != NULL && group < node_groups(node)) {
        router_leader_changed(node->router, group);
    }
}

static void on_applied_early(void *owner, uint32_t group)
{
    struct node *node = owner;
    if (node->router != NULL && group < node_groups(node)) {
        router_applied_early(node->router, group);
    }
}

static uint32_t round_trip_ms(const void *network, uint32_t number)
{
    const struct node *node = network;
    return (uint32_t)(peers_link(node->peers, number)->round_trip_us / MS_US);
}

static enum shard_space space_of(void *owner, uint32_t group)
{
    const struct node *node = owner;
    return cluster_group_space(&node->cluster, group);
}

/* Limits a group's applied entries in memory. The replicas here share a fraction of buffer_memory.
 */
static uint64_t payload_bytes(const struct node *node, uint32_t sharers)
{
    if (node->options.payload_bytes > 0) {
        return node->options.payload_bytes;
    }
    uint64_t share = node->options.config.buffer_memory / NODE_ENTRIES_PART / sharers;
    if (node->options.config.buffer_memory == 0 || share > REPLICA_PAYLOAD_BYTES_DEFAULT) {
        return REPLICA_PAYLOAD_BYTES_DEFAULT;
    }
    return MAX(share, NODE_ENTRIES_BYTES_MIN);
}

/* Limits the entries that a group pins while it sends a snapshot. */
static uint64_t pinned_bytes(const struct node *node, uint32_t sharers)
{
    if (node->options.pinned_bytes > 0) {
        return node->options.pinned_bytes;
    }
    uint64_t share = node->options.config.buffer_memory / NODE_PINNED_PART / sharers;
    return MIN(MAX(share, REPLICA_PINNED_BYTES_DEFAULT),
               memory_share(node->env, SHARE_PINNED_ENTRIES));
}

static uint64_t trailing_bytes(const struct node *node, uint32_t sharers)
{
    if (node->options.trailing_bytes > 0) {
        return node->options.trailing_bytes;
    }
    uint64_t most = payload_bytes(node, sharers);
    return MIN(most, REPLICA_TRAILING_BYTES_DEFAULT);
}

/* An explicit tail is all that a group keeps, unless more is asked for as well. */
static uint64_t missed_bytes(const struct node *node, uint32_t sharers)
{
    const struct node_options *o = &node->options;
    if (o->missed_bytes > 0 || o->trailing_bytes > 0) {
        return o->missed_bytes;
    }
    uint64_t budget = MIN(o->config.buffer_memory, LIMIT_BUFFER_MEMORY_BYTES);
    return budget / NODE_ENTRIES_PART / sharers;
}

/* The metadata group needs little, so it gets a share without being counted. */
static void share_budgets(struct node *node)
{
    uint32_t sharers = 0;
    group_set_each(g, &node->held) {
        sharers += g != NODE_GROUP_METADATA ? 1 : 0;
    }
    sharers = sharers > 0 ? sharers : 1;
    struct replica_options budgets = {
        .trailing_bytes = trailing_bytes(node, sharers),
        .payload_bytes = payload_bytes(node, sharers),
        .pinned_bytes = pinned_bytes(node, sharers),
        .missed_bytes = missed_bytes(node, sharers),
    };
    group_set_each(g, &node->held) {
        replica_set_budgets(node->groups[g].replica, &budgets);
        shard_limit_expiry_scans(node->groups[g].shard, NODE_EXPIRY_SCANS_US / sharers);
    }
}

void node_create_group(struct node *node, uint16_t number, uint32_t placed)
{
    struct router_group *group = &node->groups[number];
    struct slot_range range = slot_table_founding_range(node->cluster.identity.groups, number);
    struct shard_options shard_options = {
        .group = number,
        .slot_first = range.first,
        .slot_end = range.end,
        .leader_changed = on_leader_changed,
        .applied_early = on_applied_early,
        .space = space_of,
        .key_changed = node_key_changed,
        .waiters_of = node_waiters_of,
        .lock_notice = node_lock_notice,
        .grant_expected = node_wake_claim,
        .lock_seen = node->options.lock_seen,
        .eviction_seen = node->options.eviction_seen,
        .zk_applied = node->options.zk_applied,
        .leases_passed = node_leases_passed,
        .expects_level = node_expects_locks,
        .awaits_floor = node_awaits_floor,
        .owner = node,
        .hash_seed = get_u64_le(node->cluster.identity.node),
        .snapshots = node->snapshots,
        .cuts = node->cuts,
        .census = number != NODE_GROUP_METADATA ? node->census : NULL,
        .loans = &node->loans,
        .outbox = &node->outbox,
        .indexes = node->indexes,
        .scripts = &node->scripts,
        .recency = node->recency,
        .turn = &node->shard_turn,
        .level_newest = node->cluster.options.level_newest,
        .may_have_lost = &node->cluster.may_have_lost,
        .level_confirmed = &node->cluster.level,
        .step_work = node->options.step_work,
        .is_expiring = &node->settings.is_expiring,
        .is_paused = &node->server.is_pausing,
    };
    uint32_t election_ms = node->options.config.election_timeout_ms;
    struct replica_options replica_options = {
        .group = number,
        .id = replica_id_placed(node->cluster.identity.number,
                                node->cluster.identity.replica_epoch,
                                placed),
        .election_timeout_ms = election_ms,
        .heartbeat_ms = election_ms / NODE_HEARTBEATS,
        .log_bytes_max = 2 * disk_log_bytes_max(&node->disk), /* Followers lag, so they get more. */
        .round_trip_ms = round_trip_ms,
        .has_memory = memory_is_small(node->env) ? node_has_memory_for_entries : NULL,
        .network = node,
    };
    group->shard = shard_create(node->env, &node->store, &node->stats, &shard_options);
    group->replica = replica_create(node->env,
                                    &node->log,
                                    node->peers,
                                    node->rounds,
                                    node->read_index,
                                    &replica_options,
                                    shard_replica_events(),
                                    group->shard);
    shard_attach(group->shard, group->replica);
    group_set_put(&node->held, number, true);
    if (node->snapshots != NULL) {
        snapshots_add(node->snapshots, number, group->replica);
    }
}

/* The map counts a child's first replicas as members even before they have a state. */
static bool is_passing(const struct node *node, uint32_t number)
{
    const struct map_replica *own =
        map_replica(node->cluster.map, number, node->cluster.identity.number);
    const struct replica *r = node->groups[number].replica;
    return own == NULL || own->role == MAP_NONE || own->wish == MAP_NONE ||
           (number > node->cluster.identity.groups && (r == NULL || replica_applied(r) == 0));
}

void node_update_route(void *owner, uint32_t number)
{
    struct node *node = owner;
    const struct map_group *row = &node->cluster.map->groups[number];
    struct router_group *group = &node->groups[number];
    node_recency_share(node, number);
    group->node_count = row->count;
    for (uint32_t i = 0; i < row->count; i++) {
        group->nodes[i] = row->replicas[i].node;
    }
    group->is_passing = is_passing(node, number);
    if (number >= node_groups(node)) {
        return; /* The rooms are told when the slot table gets the group. */
    }
    if (node->router != NULL) {
        router_group_changed(node->router, number);
    }
    if (node->notify != NULL && number != NODE_GROUP_METADATA) {
        notify_group_changed(node->notify, number);
    }
    if (node->znode_feed != NULL && number == node->slots.owners[0]) {
        notify_group_changed(node->znode_feed, number);
    }
}

void node_create_groups(struct node *node)
{
    uint32_t count = node->slots.group_max + 1;
    node->groups = mem_alloc_zero(count * sizeof node->groups[0]);
    node->cluster.snapshots = node->snapshots;
    node->cluster.groups = node->groups;
    node->recovered = node->cluster.map->recovered;
    node->disk.snapshots = node->snapshots;
    node->disk.groups = node->groups;
    node->disk.group_count = count;
    node->retired = mem_alloc_zero(count * sizeof node->retired[0]);
    for (uint32_t g = 0; g < count && g <= node->cluster.map->group_count; g++) {
        const struct map_replica *own =
            map_replica(node->cluster.map, g, node->cluster.identity.number);
        if (own != NULL) {
            node_create_group(node, (uint16_t)g, own->placed);
        }
        node_update_route(node, g);
    }
    share_budgets(node);
}

static void destroy_group(struct router_group *group)
{
    shard_destroy(group->shard);
    replica_destroy(group->replica);
    group->shard = NULL;
    group->replica = NULL;
}

void node_destroy_groups(struct node *node)
{
    for (uint32_t g = 0; g < node_groups_max(node); g++) {
        destroy_group(&node->groups[g]);
        destroy_group(&node->retired[g]);
    }
    node->held = (struct group_set){0};
    mem_free(node->groups);
    node->groups = NULL;
    node->cluster.groups = NULL;
    node->cluster.group_count = 0;
    node->disk.groups = NULL;
    node->disk.group_count = 0;
    mem_free(node->retired);
    node->retired = NULL;
}

/* ---- moving ---------------------------------------------------------------------------------- */

static void retire(struct node *node, uint32_t number)
{
    struct router_group *group = &node->groups[number];
    uint32_t last = node->snapshots != NULL ? snapshots_remove(node->snapshots, (uint16_t)number)
                                            : replica_generation(group->replica);
    node->disk.generation_ends[number] = last + 1;
    if (node->waits != NULL && number != NODE_GROUP_METADATA && number < node_groups(node)) {
        waits_set_term(node->waits, number, 0);
    }
    shard_retire(group->shard);
    group_set_put(&node->held, number, false);
    node->retired[number] = *group;
    group->shard = NULL;
    group->replica = NULL;
    node_update_route(node, number);
}

void node_drop_unbegun(struct node *node)
{
    for (uint32_t g = 0; g < node_groups_max(node); g++) {
        if (node->groups[g].replica != NULL && !replica_has_begun(node->groups[g].replica)) {
            reached("node: a replica of the map is not in the log");
            retire(node, g);
        }
    }
}

static void free_retired(struct node *node, uint32_t number)
{
    struct router_group *retired = &node->retired[number];
    if (retired->shard != NULL && shard_is_idle(retired->shard) &&
        (node->snapshots == NULL || !snapshots_has_group(node->snapshots, (uint16_t)number))) {
        shard_stop(retired->shard); /* A fetch that has ended may have started a timer. */
        destroy_group(retired);
    }
}

/*
 * A child's log has no entry 1, so its replicas have no row before they are given a state. Only a
 * recovery may have begun that log anew.
 */
static uint32_t first_generation(const struct node *node, uint32_t number, uint32_t placed)
{
    uint32_t floor = loans_generation_floor(&node->loans, number);
    uint32_t end = node->disk.generation_ends[number];
    const struct map *map = node->cluster.identity.map;
    if (number > node->cluster.identity.groups &&
        (map->recovered == 0 || placed == map->groups[number].epoch)) {
        return 0;
    }
    return MAX(end, floor);
}

/* The rows that were dropped at the start must be gone before a generation is used again. */
static void begin(struct node *node, uint32_t number, uint32_t placed)
{
    if (!node->is_store_settled) {
        if (!node->is_store_settling) {
            store_sync_soon(&node->store);
        }
        return;
    }
    uint32_t generation = first_generation(node, number, placed);
    node_create_group(node, (uint16_t)number, placed);
    shard_begin(node->groups[number].shard, generation);
    replica_begin(node->groups[number].replica, generation);
    node_update_route(node, number);
    env_log(node->env, ENV_LEVEL_INFO, "replica created group=%" PRIu32, number);
}

static bool is_given_up(const struct map *map, uint32_t group, const struct map_replica *own)
{
    const struct map_replica *newest = map_replica(map, group, own->node);
    return own->role == MAP_NONE && (newest == NULL || newest->wish == MAP_NONE);
}

/* Repairs go before other moves. */
static void begin_missing(struct node *node, const struct map *durable)
{
    const struct map *map = node->cluster.map;
    uint32_t self = node->cluster.identity.number;
    uint32_t arriving = 0;
    for (uint32_t g = 0; g < node_groups_max(node); g++) {
        arriving += node->groups[g].replica != NULL && moves_is_arriving(map, g, self) ? 1 : 0;
    }
    for (unsigned pass = 0; pass < 2; pass++) {
        for (uint32_t g = 0; g < node_groups_max(node) && !node->env->is_halted; g++) {
            if (node->groups[g].replica != NULL || node->retired[g].shard != NULL) {
                continue;
            }
            const struct map_replica *own = map_replica(durable, g, self);
            if (own == NULL || is_given_up(map, g, own) || moves_is_urgent(map, g) != (pass == 0)) {
                continue;
            }
            if (moves_is_arriving(map, g, self) &&
                (arriving++ >= NODE_ARRIVALS_MAX || space_is_awaited(map, self))) {
                reached("node: a new replica waits for its turn");
                continue;
            }
            begin(node, g, own->placed);
        }
    }
}

/*
 * A replica goes only once a durable map lacks it, so the node never makes one with that id again
 * (MOVE-1). A new one is in a durable map before it is in the log, so replay can tell them apart.
 */
void node_update_replicas(void *owner)
{
    struct node *node = owner;
    const struct map *durable = node->cluster.identity.map;
    for (uint32_t g = 0; durable != NULL && g < node_groups_max(node) && !node->env->is_halted;
         g++) {
        const struct map_replica *own = map_replica(durable, g, node->cluster.identity.number);
        const struct replica *r = node->groups[g].replica;
        if (r != NULL && (own == NULL || own->placed != replica_placed(replica_id(r)))) {
            retire(node, g);
            node->disk.reclaim.has_retired = true;
            env_log(node->env, ENV_LEVEL_INFO, "replica dropped group=%" PRIu32, g);
        } else if (r != NULL && node->groups[g].is_passing != is_passing(node, g)) {
            node_update_route(node, g);
        }
        free_retired(node, g);
    }
    node_note_recovery(node);
    if (durable != NULL && !node_is_out_of_space(node)) {
        begin_missing(node, durable);
    }
    share_budgets(node);
}

/* ---- starting -------------------------------------------------------------------------------- */

/* Builds entry 1 of the group's log. It is the same on all nodes and uses replica epoch 0. */
static void initial_members_of(const struct map_group *group, struct engine_config *out_config)
{
    *out_config = (struct engine_config){.index = 1, .count = group->count};
    for (uint32_t i = 0; i < group->count; i++) {
        uint32_t at = i;
        while (at > 0 && out_config->members[at - 1].id > group->replicas[i].node) {
            out_config->members[at] = out_config->members[at - 1];
            at--;
        }
        out_config->members[at] = (struct engine_member){
            .id = replica_id_of(group->replicas[i].node, 0),
            .is_voter = true,
        };
    }
}

static enum status start_replica(const struct node *node, struct replica *r, struct error *error)
{
    if (replica_id(r) != replica_id_of(node->cluster.identity.number, 0)) {
        return replica_start(r, NULL, error);
    }
    struct engine_config initial_members;
    struct map_group founding;
    map_found_group(identity_initial_member_count(&node->cluster.identity),
                    replica_group(r),
                    &founding);
    initial_members_of(&founding, &initial_members);
    return replica_start(r, &initial_members, error);
}

enum status node_start_groups(void *owner, struct error *error)
{
    struct node *node = owner;
    for (uint32_t g = 0; g < node_groups_max(node); g++) {
        struct replica *r = node->groups[g].replica;
        enum status s = r != NULL ? start_replica(node, r, error) : STATUS_OK;
        if (s != STATUS_OK) {
            return node_add_hint(node, s, error);
        }
    }
    enum status s = node_births_recover(node, error);
    if (s == STATUS_OK) {
        node_finish_store(node);
    }
    return node_add_hint(node, s, error);
}
