/* This file shows the node's state to tests and tools. */
#include "base/assert.h"
#include "cluster/members/members.h"
#include "node/node_internal.h"
#include "shard/upkeep/split.h"

const struct map *node_map(const struct node *node)
{
    return node->cluster.map;
}

uint32_t node_number(const struct node *node)
{
    return node->cluster.identity.number;
}

bool node_is_proposing(const struct node *node)
{
    return node->cluster.keeper.call.is_busy && node->cluster.keeper.draft != NULL;
}

const struct peers *node_peers(const struct node *node)
{
    return node->peers;
}

bool node_is_connected(const struct node *node, uint32_t number)
{
    return peers_is_connected(node->peers, number);
}

uint32_t node_level(const struct node *node)
{
    return cluster_level(&node->cluster);
}

struct sighting node_sighting(const struct node *node, uint32_t number)
{
    return cluster_sighting(&node->cluster, number);
}

const struct slot_table *node_slots(const struct node *node)
{
    return &node->slots;
}

uint32_t node_group_count(const struct node *node)
{
    return node->cluster.has_started_groups ? node_groups(node) : 0;
}

uint64_t node_history_start(const struct node *node, uint32_t group)
{
    const struct shard *shard = node->groups[group].shard;
    return shard != NULL ? shard_history(shard)->start : 0;
}

void node_group(const struct node *node, uint32_t number, struct node_group *out_group)
{
    *out_group = (struct node_group){0};
    if (number >= node_group_count(node) || node->groups[number].replica == NULL) {
        return;
    }
    const struct replica *r = node->groups[number].replica;
    struct engine_config config;
    replica_config(r, &config);
    *out_group = (struct node_group){
        .is_here = true,
        .is_leader = replica_is_leader(r),
        .term = replica_term(r),
        .leader = replica_node(replica_leader(r)),
        .last_index = replica_last_index(r),
        .commit_index = replica_commit_index(r),
        .read_index = replica_read_index(r),
        .applied_index = replica_applied(r),
        .synced_index = replica_synced_index(r),
        .replica_id = replica_id(r),
        .is_transferring = replica_is_transferring(r),
    };
    for (unsigned i = 0; i < config.count; i++) {
        const struct engine_member *m = &config.members[i];
        out_group->voters += m->is_voter ? 1 : 0;
        out_group->learners += m->is_voter ? 0 : 1;
        out_group->is_voter = out_group->is_voter || (m->is_voter && m->id == replica_id(r));
    }
    out_group->is_settled =
        config.index <= out_group->commit_index &&
        node_members_are_placed(&config, &node->cluster.map->groups[number], replica_id(r));
    struct shard_txn_counts counts = shard_txn_counts(node->groups[number].shard);
    out_group->prepared = counts.prepared;
    out_group->txn_records = counts.records;
    out_group->level = shard_level(node->groups[number].shard);
    out_group->is_inside_entry = shard_is_inside_entry(node->groups[number].shard);
    out_group->leases = shard_lease_count(node->groups[number].shard) -
                        shard_lock_counts(node->groups[number].shard).zk_sessions;
    out_group->range = shard_range(node->groups[number].shard);
    out_group->is_splitting = shard_is_splitting(node->groups[number].shard);
    out_group->pages = shard_page_counts(node->groups[number].shard);
    out_group->bytes = shard_bytes(node->groups[number].shard);
    out_group->is_counted = shard_is_counted(node->groups[number].shard);
}

unsigned node_group_members(const struct node *node,
                            uint32_t number,
                            struct node_member out_members[ENGINE_MEMBERS_MAX])
{
    const struct replica *r = number < node_group_count(node) ? node->groups[number].replica : NULL;
    struct engine_config config;
    if (r == NULL || !replica_settled_config(r, &config)) {
        return 0;
    }
    for (unsigned i = 0; i < config.count; i++) {
        out_members[i] = (struct node_member){
            .id = config.members[i].id,
            .is_voter = config.members[i].is_voter,
            .side = config.members[i].side,
            .match = replica_match(r, config.members[i].id),
        };
    }
    return config.count;
}

struct prepared_of {
    uint32_t coordinator;
    uint64_t count;
};

static void count_prepared(void *ctx,
                           const struct txn_id *id,
                           const struct txn_record *record,
                           uint64_t since_us)
{
    struct prepared_of *p = ctx;
    (void)record;
    (void)since_us;
    p->count += id->node == p->coordinator ? 1 : 0;
}

uint64_t node_group_prepared_of(const struct node *node, uint32_t number, uint32_t coordinator)
{
    struct prepared_of p = {.coordinator = coordinator};
    if (number < node_group_count(node) && node->groups[number].shard != NULL) {
        shard_each_prepared(node->groups[number].shard, count_prepared, &p);
    }
    return p.count;
}

enum txn_state node_group_txn_state(const struct node *node,
                                    uint32_t number,
                                    const struct txn_id *id)
{
    bool is_here = number < node_group_count(node) && node->groups[number].shard != NULL;
    return is_here ? shard_txn_state(node->groups[number].shard, id) : TXN_STATE_NONE;
}

struct combiner_counts node_combiner_counts(const struct node *node)
{
    return node->combiner != NULL ? combiner_counts(node->combiner) : (struct combiner_counts){0};
}

void node_each_txn(const struct node *node,
                   void (*fn)(void *ctx, const struct txn_shown *shown),
                   void *ctx)
{
    if (node->txn != NULL) {
        txn_each_own(node->txn, fn, ctx);
    }
}

uint64_t node_group_hash(const struct node *node, uint32_t number)
{
    ensure(number < node_groups(node) && node->groups[number].shard != NULL);
    return shard_hash(node->groups[number].shard);
}

bool node_group_audit(const struct node *node, uint32_t number)
{
    ensure(number < node_groups(node) && node->groups[number].shard != NULL);
    const struct shard *shard = node->groups[number].shard;
    return shard_audit_pages(shard) && shard_audit_bands(shard);
}

bool node_group_audit_bytes(const struct node *node, uint32_t number, uint64_t *out_estimates)
{
    ensure(number < node_groups(node) && node->groups[number].shard != NULL);
    return shard_audit_bytes(node->groups[number].shard, out_estimates);
}

bool node_is_out_of_space(const struct node *node)
{
    return disk_is_full(&node->disk);
}

bool node_is_spent(const struct node *node)
{
    return disk_is_spent(&node->disk);
}

const struct stats *node_stats(const struct node *node)
{
    return &node->stats;
}

void node_disk_stats(const struct node *node, struct node_disk_stats *out_stats)
{
    *out_stats = (struct node_disk_stats){
        .segments = node->log.stats.segments,
        .segments_released = node->log.stats.released,
    };
    if (node->snapshots != NULL) {
        const struct snapshots_stats *s = snapshots_stats(node->snapshots);
        out_stats->snapshots_taken = s->taken;
        out_stats->snapshots_sending = s->sending;
        out_stats->snapshots_taking = s->receiving;
    }
}
