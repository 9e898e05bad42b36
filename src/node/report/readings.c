#include "node/report/readings.h"

#include "command/admin/cluster.h"
#include "model/data/history.h"
#include "model/data/topology.h"
#include "model/format/zk_message.h"
#include "node/report/key_counts.h"
#include "ports/front/zookeeper/port.h"

static struct node_process process_of(const struct node *node)
{
    struct node_process process = {0};
    if (node->options.describe_process != NULL) {
        node->options.describe_process(&process);
    }
    return process;
}

void readings_of_process(struct readings *r)
{
    r->process = process_of(r->node);
}

void readings_of_clients(struct readings *r)
{
    server_count_clients(&r->node->server, &r->clients);
}

/* The row cache's hash table counts as overhead, as in Redis. */
static uint64_t memory_of_tables(const struct node *node)
{
    return node->store.cache.count * ROW_CACHE_BUCKET_BYTES;
}

/* Returns the memory of rows and engine blocks. */
static uint64_t memory_of_data(struct node *node)
{
    return store_memory(&node->store) - memory_of_tables(node) + store_engine_memory(&node->store);
}

/* Returns all memory that the node accounts for, including buffers and entries. */
static uint64_t memory_used(struct node *node)
{
    return memory_of_data(node) + memory_of_tables(node) + server_memory(&node->server) +
           disk_entries_bytes(&node->disk) + sandbox_memory(node->scripts.sandbox) +
           scripts_cached_bytes(&node->services.scripts);
}

void readings_start(struct node *node)
{
    uint64_t resident = process_of(node).resident_bytes;
    uint64_t used = memory_used(node);
    node->startup_bytes = resident > used ? resident - used : 0;
}

/* Untouched memory does not count as used, so used_memory is capped at the resident size. */
void readings_of_memory(struct readings *r)
{
    struct node *node = r->node;
    readings_of_process(r);
    uint64_t used = node->startup_bytes + memory_used(node);
    uint64_t resident = r->process.resident_bytes > 0 ? r->process.resident_bytes : used;
    used = MIN(used, resident);
    uint64_t since_start = used - MIN(used, node->startup_bytes);
    uint64_t dataset = memory_of_data(node);
    r->memory.used = used;
    r->memory.resident = resident;
    r->memory.peak = MAX(r->process.resident_bytes_max, used);
    r->memory.since_start = since_start;
    r->memory.dataset = MIN(dataset, since_start);
    r->memory.fragmentation = used > 0 ? (double)resident / (double)used : 1.0;
}

static void read_history(struct readings *r)
{
    uint64_t start_ms = 0;
    uint64_t now_ms = env_time_ms(r->node->env);
    r->history_bytes = 0;
    group_set_each(g, &r->node->held) {
        const struct history *h = shard_history(r->node->groups[g].shard);
        r->history_bytes += h->end - h->start;
        start_ms = MAX(start_ms, h->start_ms);
    }
    r->history_age_ms = start_ms > 0 && start_ms < now_ms ? now_ms - start_ms : 0;
}

void readings_of_disk(struct readings *r)
{
    r->ages = node_delta_ages(r->node);
    r->scrub = scrub_summarize(&r->node->services.scrub);
    read_history(r);
    r->pages = disk_page_counts(&r->node->disk);
    if (r->node->snapshots != NULL) {
        r->snapshots = *snapshots_stats(r->node->snapshots);
        r->spool_bytes = snapshots_spool_bytes(r->node->snapshots);
    }
}

void readings_of_rates(struct readings *r)
{
    node_note_rates(r->node);
    for (enum rate rate = 0; rate < RATE_COUNT; rate++) {
        r->rates[rate] = rates_per_second(&r->node->rates, rate);
    }
}

void readings_of_replicas(struct readings *r)
{
    for (uint32_t g = 0; g < node_group_count(r->node); g++) {
        struct node_group group;
        node_group(r->node, g, &group);
        r->replicas.all += group.is_here ? 1 : 0;
        r->replicas.settled += group.is_settled ? 1 : 0;
        r->replicas.applied += group.applied_index;
        if (group.commit_index > group.applied_index) {
            r->replicas.unapplied += group.commit_index - group.applied_index;
        }
        if (group.is_leader) {
            struct lock_counts locks = shard_lock_counts(r->node->groups[g].shard);
            r->replicas.leading++;
            r->replicas.prepared += group.prepared;
            r->replicas.locks.holders += locks.holders;
            r->replicas.locks.waiters += locks.waiters;
            r->replicas.locks.sessions += locks.sessions;
        }
    }
}

void readings_of_transactions(struct readings *r)
{
    r->transactions = txn_counts(r->node->txn);
}

void readings_of_zookeeper(struct readings *r)
{
    const struct zk_port *port = r->node->front.zookeeper;
    if (port != NULL) {
        r->zookeeper.connections = port->connections;
        r->zookeeper.watches = watches_count(port->watches);
    }
    const struct router_group *group = &r->node->groups[ZK_GROUP];
    if (ZK_GROUP < node_groups(r->node) && group->shard != NULL &&
        replica_is_leader(group->replica)) {
        r->zookeeper.tree = shard_znode_summary(group->shard);
        r->zookeeper.sessions = shard_lock_counts(group->shard).zk_sessions;
    }
}

void readings_add_keys(struct key_readings sums[LIMIT_DATABASES],
                       const struct shard *shard,
                       uint64_t bands)
{
    for (uint8_t database = 0; database < LIMIT_DATABASES; database++) {
        struct view_counts counts = bands == UINT64_MAX ? shard_counts(shard, database)
                                                        : shard_band_counts(shard, database, bands);
        sums[database].counts.keys += counts.keys;
        sums[database].counts.expiring += counts.expiring;
        expiry_tally_add(&sums[database].tally, shard_tally(shard, database, bands), 1);
    }
}

void readings_of_keys(struct readings *r)
{
    key_counts_add_all(r->node->key_counts, r->keys);
    for (uint32_t g = NODE_GROUP_METADATA + 1; g < node_groups(r->node); g++) {
        const struct router_group *group = &r->node->groups[g];
        if (group->shard == NULL) {
            continue;
        }
        if (r->topology != NULL && r->topology->is_spread) {
            readings_add_keys(r->keys_led, group->shard, topology_own_bands(r->topology));
        } else if (replica_is_leader(group->replica)) {
            readings_add_keys(r->keys_led, group->shard, UINT64_MAX);
        }
    }
}

static void note_age(void *ctx, const struct txn_shown *shown)
{
    uint64_t *oldest_us = ctx;
    *oldest_us = MAX(*oldest_us, shown->age_us);
}

void readings_of_cluster(struct readings *r)
{
    for (uint32_t g = 0; g < node_groups(r->node); g++) {
        r->cluster.leaderless += router_leader_of(r->node->router, g) == CLUSTER_NODE_NONE ? 1 : 0;
    }
    txn_each_open(r->node->txn, note_age, &r->cluster.oldest_transaction_us);
}
