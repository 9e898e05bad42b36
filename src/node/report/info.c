/* INFO gives the Redis fields that clients read, with values true for Dougong, and our own. */
#include "node/report/info.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/redis_version.h"
#include "base/units.h"
#include "node/report/info_commands.h"
#include "node/version.h"
#include "placement/words.h"

#define DAY_SECONDS 86400u
#define ARCH_BITS (8u * (unsigned)sizeof(void *))
/* Redis ids have this many hexadecimal digits. Ours are shorter and are padded with zeros. */
#define ID_DIGITS 40u

static uint64_t uptime_s(const struct node *node)
{
    return (env_now_us(node->env) - node->server.started_us) / SECOND_US;
}

static struct node_process process_of(const struct node *node)
{
    struct node_process process = {0};
    if (node->options.describe_process != NULL) {
        node->options.describe_process(&process);
    }
    return process;
}

static void write_id(struct buf *out, const char *name, const uint8_t *id)
{
    buf_printf(out, "%s:", name);
    words_print_id(id, out);
    buf_printf(out, "%0*d\r\n", (int)(ID_DIGITS - 2 * IDENTITY_ID_BYTES), 0);
}

/* Writes a size in the form "1.48M". */
static void write_human(struct buf *out, const char *name, uint64_t bytes)
{
    static const char units[] = "BKMGTP";
    unsigned unit = 0;
    double value = (double)bytes;
    while (value >= KIB && units[unit + 1] != '\0') {
        value /= KIB;
        unit++;
    }
    buf_printf(out, "%s:%.*f%c\r\n", name, unit == 0 ? 0 : 2, value, units[unit]);
}

/* Writes the two fields NAME and NAME_human. */
static void write_bytes(struct buf *out, const char *name, uint64_t bytes)
{
    char human[64];
    (void)snprintf(human, sizeof human, "%s_human", name);
    buf_printf(out, "%s:%" PRIu64 "\r\n", name, bytes);
    write_human(out, human, bytes);
}

static void write_version(const struct node *node, struct buf *out)
{
    buf_printf(out,
               "redis_version:%s\r\n",
               redis_version(command_is_held_back(&node->server.facts)).text);
    buf_printf(out, "redis_git_sha1:00000000\r\nredis_git_dirty:0\r\n");
    buf_printf(out, "redis_build_id:0000000000000000\r\nredis_mode:standalone\r\n");
    buf_printf(out, "dougong_version:%s\r\n", DOUGONG_VERSION);
}

static void write_server(struct node *node, struct buf *out)
{
    struct node_process process = process_of(node);
    const char *colon = strrchr(node->options.listen, ':');
    write_version(node, out);
    buf_printf(out, "os:%s\r\narch_bits:%u\r\n", process.os, ARCH_BITS);
    buf_printf(out, "gcc_version:%s\r\n", __VERSION__);
    buf_printf(out, "process_id:%" PRId64 "\r\nprocess_supervised:no\r\n", process.id);
    write_id(out, "run_id", node->cluster.identity.node);
    buf_printf(out, "tcp_port:%s\r\n", colon != NULL ? colon + 1 : "0");
    buf_printf(out, "server_time_usec:%" PRIu64 "\r\n", node->admin.wall_us(node->admin.owner));
    buf_printf(out, "uptime_in_seconds:%" PRIu64 "\r\n", uptime_s(node));
    buf_printf(out, "uptime_in_days:%" PRIu64 "\r\n", uptime_s(node) / DAY_SECONDS);
    buf_printf(out, "hz:10\r\nconfigured_hz:10\r\nconfig_file:\r\nio_threads_active:0\r\n");
    buf_printf(out, "incarnation:%" PRIu32 "\r\n", node->cluster.identity.start_number);
}

static void write_clients(struct node *node, struct buf *out)
{
    struct server_client_counts counts;
    server_count_clients(&node->server, &counts);
    buf_printf(out, "connected_clients:%" PRIu64 "\r\n", counts.connected);
    buf_printf(out, "cluster_connections:0\r\n");
    buf_printf(out, "maxclients:%" PRIu64 "\r\n", node->settings.max_clients);
    buf_printf(out, "client_recent_max_input_buffer:%" PRIu64 "\r\n", counts.input_bytes_max);
    buf_printf(out, "client_recent_max_output_buffer:%" PRIu64 "\r\n", counts.output_bytes_max);
    buf_printf(out, "blocked_clients:%" PRIu64 "\r\n", counts.waiting);
    buf_printf(out, "tracking_clients:%" PRIu64 "\r\n", tracking_counts(node->notify).clients);
    buf_printf(out, "clients_in_timeout_table:%" PRIu64 "\r\n", waits_count_timed(node->waits));
    buf_printf(out, "monitors:%" PRIu64 "\r\n", counts.monitors);
    buf_printf(out, "pubsub_clients:%" PRIu64 "\r\n", counts.subscribers);
    buf_printf(out, "watching_clients:%" PRIu64 "\r\n", counts.watchers);
}

/* Writes a ratio in the form "12.34%". */
static void write_percent(struct buf *out, const char *name, uint64_t part, uint64_t whole)
{
    buf_printf(out, "%s:%.2f%%\r\n", name, whole > 0 ? 100.0 * (double)part / (double)whole : 0);
}

/* The row cache's hash table is allocated at full size, but touched only as rows arrive. */
static uint64_t memory_of_tables(const struct node *node)
{
    return node->store.cache.bucket_count * sizeof(void *);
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
           catalog_counts(node->catalog).script_bytes;
}

void info_start(struct node *node)
{
    uint64_t resident = process_of(node).resident_bytes;
    uint64_t used = memory_used(node);
    node->startup_bytes = resident > used ? resident - used : 0;
}

/* Untouched memory does not count as used, so used_memory is capped at the resident size. */
static void write_redis_memory(struct node *node, struct buf *out)
{
    struct node_process process = process_of(node);
    struct catalog_counts scripts = catalog_counts(node->catalog);
    uint64_t used = node->startup_bytes + memory_used(node);
    uint64_t resident = process.resident_bytes > 0 ? process.resident_bytes : used;
    used = used < resident ? used : resident;
    uint64_t since_start = used - (used < node->startup_bytes ? used : node->startup_bytes);
    uint64_t dataset = memory_of_data(node);
    dataset = dataset < since_start ? dataset : since_start;
    uint64_t peak = process.resident_bytes_max > used ? process.resident_bytes_max : used;
    write_bytes(out, "used_memory", used);
    write_bytes(out, "used_memory_rss", resident);
    write_bytes(out, "used_memory_peak", peak);
    write_percent(out, "used_memory_peak_perc", used, peak);
    buf_printf(out, "used_memory_overhead:%" PRIu64 "\r\n", used - dataset);
    buf_printf(out, "used_memory_startup:%" PRIu64 "\r\n", node->startup_bytes);
    buf_printf(out, "used_memory_dataset:%" PRIu64 "\r\n", dataset);
    write_percent(out, "used_memory_dataset_perc", dataset, since_start);
    write_bytes(out, "total_system_memory", process.machine_bytes);
    write_bytes(out, "used_memory_lua", sandbox_memory(node->scripts.sandbox));
    write_bytes(out, "used_memory_scripts", scripts.script_bytes);
    buf_printf(out, "number_of_cached_scripts:%" PRIu64 "\r\n", scripts.scripts);
    write_bytes(out, "maxmemory", 0);
    double ratio = used > 0 ? (double)resident / (double)used : 1.0;
    buf_printf(out, "maxmemory_policy:noeviction\r\nmem_fragmentation_ratio:%.2f\r\n", ratio);
    buf_printf(out, "mem_fragmentation_bytes:%" PRIu64 "\r\n", resident - used);
    buf_printf(out, "mem_allocator:libc\r\nlazyfree_pending_objects:0\r\n");
}

static void write_memory(struct node *node, struct buf *out)
{
    write_redis_memory(node, out);
    buf_printf(out, "buffer_memory:%" PRIu64 "\r\n", server_memory(&node->server));
    buf_printf(out, "store_memory:%" PRIu64 "\r\n", store_memory(&node->store));
    buf_printf(out, "engine_memory:%" PRIu64 "\r\n", store_engine_memory(&node->store));
    buf_printf(out, "entries_memory:%" PRIu64 "\r\n", disk_entries_bytes(&node->disk));
    buf_printf(out, "cache_memory_max:%" PRIu64 "\r\n", node->options.cache_memory);
    buf_printf(out, "buffer_memory_max:%" PRIu64 "\r\n", node->server.options.buffer_memory);
}

static void write_log(struct node *node, struct buf *out)
{
    buf_printf(out, "log_segments:%" PRIu64 "\r\n", node->log.stats.segments);
    buf_printf(out, "log_segments_released:%" PRIu64 "\r\n", node->log.stats.released);
    buf_printf(out, "log_disk_bytes:%" PRIu64 "\r\n", log_disk_bytes(&node->log));
    buf_printf(out, "log_records:%" PRIu64 "\r\n", node->log.stats.records);
    buf_printf(out, "log_marks:%" PRIu64 "\r\n", node->log.stats.end_markers);
    buf_printf(out, "log_cut_bytes:%" PRIu64 "\r\n", node->log.stats.cut_bytes);
}

static void write_store(struct node *node, struct buf *out)
{
    const struct store_stats *stats = &node->store.stats;
    buf_printf(out, "store_disk_bytes:%" PRIu64 "\r\n", store_disk_bytes(&node->store));
    buf_printf(out, "store_folds:%" PRIu64 "\r\n", stats->write_backs);
    buf_printf(out, "store_folded_rows:%" PRIu64 "\r\n", stats->written_back_rows);
    buf_printf(out, "store_syncs:%" PRIu64 "\r\n", stats->syncs);
    buf_printf(out, "store_fetches:%" PRIu64 "\r\n", stats->fetches);
    buf_printf(out, "store_cache_bytes:%" PRIu64 "\r\n", node->store.cache.bytes);
    buf_printf(out, "store_cache_hits:%" PRIu64 "\r\n", stats->cache_hits);
    buf_printf(out, "store_cache_misses:%" PRIu64 "\r\n", stats->cache_misses);
}

static void write_pages(struct node *node, struct buf *out)
{
    struct shard_page_counts sum = disk_page_counts(&node->disk);
    buf_printf(out, "pages:%" PRIu64 "\r\n", sum.pages);
    buf_printf(out, "pages_to_remove:%" PRIu64 "\r\n", sum.garbage);
    buf_printf(out, "chores:%" PRIu64 "\r\n", sum.chores);
}

static void write_disk(struct node *node, struct buf *out)
{
    buf_printf(out, "disk_full:%d\r\n", node_is_out_of_space(node) ? 1 : 0);
    buf_printf(out, "disk_slow:%d\r\n", node->disk.pace.is_slow ? 1 : 0);
    buf_printf(out, "disk_free_bytes:%" PRIu64 "\r\n", node->disk.watch.free);
    buf_printf(out, "disk_total_bytes:%" PRIu64 "\r\n", node->disk.watch.total);
    buf_printf(out, "disk_reserve_bytes:%" PRIu64 "\r\n", node->disk.watch.reserve);
}

static void write_snapshots(struct node *node, struct buf *out)
{
    struct node_disk_stats stats;
    node_disk_stats(node, &stats);
    buf_printf(out, "snapshots_sent:%" PRIu64 "\r\n", stats.snapshots_sent);
    buf_printf(out, "snapshots_taken:%" PRIu64 "\r\n", stats.snapshots_taken);
    buf_printf(out, "snapshots_failed:%" PRIu64 "\r\n", stats.snapshots_failed);
    buf_printf(out, "snapshots_sending:%" PRIu32 "\r\n", stats.snapshots_sending);
    buf_printf(out, "snapshots_taking:%" PRIu32 "\r\n", stats.snapshots_taking);
    const struct snapshots *s = node->snapshots;
    buf_printf(out,
               "snapshots_spool_bytes:%" PRIu64 "\r\n",
               s != NULL ? snapshots_spool_bytes(s) : 0);
    buf_printf(out,
               "snapshots_throttled_seconds:%" PRIu64 "\r\n",
               s != NULL ? snapshots_stats(s)->throttled_s : 0);
    buf_printf(out, "backup_frozen_groups:%" PRIu32 "\r\n", cuts_count_frozen(node->cuts));
}

/* These fields say in Redis' terms that every acknowledged write is on disk. */
static void write_saves(struct node *node, struct buf *out)
{
    uint64_t now_s = node->admin.wall_us(node->admin.owner) / SECOND_US;
    struct bytes load = node_loading(node);
    buf_printf(out, "loading:%d\r\n", load.size > 0);
    if (load.size > 0) {
        buf_printf(out, "loading_id:%.*s\r\n", (int)load.size, (const char *)load.data);
    }
    buf_printf(out, "async_loading:0\r\nrdb_changes_since_last_save:0\r\n");
    buf_printf(out, "rdb_bgsave_in_progress:0\r\nrdb_last_save_time:%" PRIu64 "\r\n", now_s);
    buf_printf(out, "rdb_last_bgsave_status:ok\r\nrdb_last_bgsave_time_sec:-1\r\n");
    buf_printf(out, "rdb_current_bgsave_time_sec:-1\r\naof_enabled:1\r\n");
    buf_printf(out, "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0\r\n");
    buf_printf(out, "aof_last_rewrite_time_sec:-1\r\naof_current_rewrite_time_sec:-1\r\n");
    buf_printf(out, "aof_last_bgrewrite_status:ok\r\n");
    buf_printf(out, "aof_last_write_status:%s\r\n", node_is_out_of_space(node) ? "err" : "ok");
}

static void write_persistence(struct node *node, struct buf *out)
{
    write_saves(node, out);
    buf_printf(out, "ready_ms:%" PRIu64 "\r\n", node->ready_us / 1000);
    write_log(node, out);
    write_store(node, out);
    write_pages(node, out);
    write_disk(node, out);
    write_snapshots(node, out);
}

static void write_counter(void *ctx, const char *name, uint64_t value)
{
    buf_printf(ctx, "%s:%" PRIu64 "\r\n", name, value);
}

static void skip_counter(void *ctx, const char *name, uint64_t value)
{
    (void)ctx;
    (void)name;
    (void)value;
}

static void write_stage(void *ctx, const char *name, const struct stat_stage *stage)
{
    buf_printf(ctx,
               "%s:count=%" PRIu64 ",sum_us=%" PRIu64 ",p50_us=%" PRIu64 ",p99_us=%" PRIu64
               ",max_us=%" PRIu64 "\r\n",
               name,
               stage->count,
               stage->sum_us,
               stat_stage_quantile(stage, 500),
               stat_stage_quantile(stage, 990),
               stage->max_us);
}

static void skip_stage(void *ctx, const char *name, const struct stat_stage *stage)
{
    (void)ctx;
    (void)name;
    (void)stage;
}

static void write_kib_per_second(struct node *node,
                                 const char *name,
                                 enum rate rate,
                                 struct buf *out)
{
    double kib = (double)rates_per_second(&node->rates, rate) / KIB;
    buf_printf(out, "instantaneous_%s_kbps:%.2f\r\n", name, kib);
}

static void write_stats(struct node *node, struct buf *out)
{
    const struct stats *stats = &node->stats;
    node_note_rates(node);
    write_counter(out, "total_connections_received", stats->connections_received);
    write_counter(out, "total_commands_processed", stats->commands_processed);
    write_counter(out, "instantaneous_ops_per_sec", rates_per_second(&node->rates, RATE_COMMANDS));
    write_counter(out, "total_net_input_bytes", stats->input_bytes);
    write_counter(out, "total_net_output_bytes", stats->output_bytes);
    write_kib_per_second(node, "input", RATE_INPUT_BYTES, out);
    write_kib_per_second(node, "output", RATE_OUTPUT_BYTES, out);
    write_counter(out, "rejected_connections", stats->connections_rejected);
    write_counter(out, "expired_keys", stats->keys_expired);
    write_counter(out, "evicted_keys", 0);
    write_counter(out, "pubsub_channels", pubsub_topic_count(node->pubsub, TOPIC_CHANNEL));
    write_counter(out, "pubsub_patterns", pubsub_topic_count(node->pubsub, TOPIC_PATTERN));
    write_counter(out,
                  "pubsubshard_channels",
                  pubsub_topic_count(node->pubsub, TOPIC_SHARD_CHANNEL));
    write_counter(out, "latest_fork_usec", 0);
    write_counter(out, "total_forks", 0);
    write_counter(out, "tracking_total_items", tracking_counts(node->notify).marks);
    write_counter(out, "tracking_total_prefixes", tracking_counts(node->notify).prefixes);
    write_counter(out, "total_error_replies", stats->commands_failed);
    const uint64_t *denied = node->server.acl.denials.totals;
    write_counter(out, "acl_access_denied_auth", denied[DENIAL_AUTH]);
    write_counter(out, "acl_access_denied_cmd", denied[DENIAL_COMMAND]);
    write_counter(out, "acl_access_denied_key", denied[DENIAL_KEY]);
    write_counter(out, "acl_access_denied_channel", denied[DENIAL_CHANNEL]);
    stats_each(stats, write_counter, skip_stage, out);
}

static void write_stages(struct node *node, struct buf *out)
{
    stats_each(&node->stats, skip_counter, write_stage, out);
}

/* Every node accepts writes, so it appears as a master. Replication is hidden from clients. */
static void write_redis_replication(struct node *node, struct buf *out)
{
    static const uint8_t none[IDENTITY_ID_BYTES];
    buf_printf(out, "role:master\r\nconnected_slaves:0\r\n");
    buf_printf(out, "master_failover_state:no-failover\r\n");
    write_id(out, "master_replid", node->cluster.identity.cluster);
    write_id(out, "master_replid2", none);
    buf_printf(out, "master_repl_offset:%" PRIu64 "\r\n", node_applied_entries(node));
    buf_printf(out, "second_repl_offset:-1\r\nrepl_backlog_active:0\r\n");
    buf_printf(out, "repl_backlog_size:0\r\nrepl_backlog_first_byte_offset:0\r\n");
    buf_printf(out, "repl_backlog_histlen:0\r\n");
}

static void write_replication(struct node *node, struct buf *out)
{
    unsigned leads = 0;
    unsigned here = 0;
    unsigned votes = 0;
    for (uint32_t g = 0; g < node_group_count(node); g++) {
        struct node_group group;
        node_group(node, g, &group);
        leads += group.is_leader ? 1 : 0;
        here += group.is_here ? 1 : 0;
        votes += group.is_settled ? 1 : 0;
    }
    write_redis_replication(node, out);
    buf_printf(out, "groups_led:%u\r\n", leads);
    buf_printf(out, "groups_here:%u\r\n", here);
    /* This is less than groups_here while a replica catches up. */
    buf_printf(out, "groups_voting:%u\r\n", votes);
}

static void write_seconds(struct buf *out, const char *name, uint64_t time_us)
{
    buf_printf(out, "%s:%" PRIu64 ".%06" PRIu64, name, time_us / SECOND_US, time_us % SECOND_US);
    buf_append_text(out, "\r\n");
}

static void write_cpu(struct node *node, struct buf *out)
{
    struct node_process process = process_of(node);
    write_seconds(out, "used_cpu_sys", process.system_us);
    write_seconds(out, "used_cpu_user", process.user_us);
    write_seconds(out, "used_cpu_sys_children", 0);
    write_seconds(out, "used_cpu_user_children", 0);
}

static void write_nothing(struct node *node, struct buf *out)
{
    (void)node;
    (void)out;
}

static void write_commands(struct node *node, struct buf *out)
{
    info_write_commands(&node->server.command_stats, out);
}

static void write_latencies(struct node *node, struct buf *out)
{
    info_write_latencies(&node->server.command_stats, out);
}

static void write_errors(struct node *node, struct buf *out)
{
    const struct error_counts *errors = &node->server.errors;
    for (size_t i = 0; i < errors->size; i++) {
        buf_printf(out,
                   "errorstat_%s:count=%" PRIu64 "\r\n",
                   errors->rows[i].word,
                   errors->rows[i].count);
    }
}

static void write_cluster(struct node *node, struct buf *out)
{
    buf_printf(out, "cluster_enabled:0\r\n"); /* Clients need not know where keys are. */
    buf_printf(out, "node:%" PRIu32 "\r\n", node->cluster.identity.number);
    buf_printf(out, "life:%" PRIu32 "\r\n", node->cluster.identity.replica_epoch);
    buf_printf(out, "nodes:%" PRIu32 "\r\n", map_count_nodes(node->cluster.map));
    buf_printf(out, "groups:%" PRIu32 "\r\n", node->slots.group_count);
    buf_printf(out, "formed:%d\r\n", bootstrap_is_formed(&node->cluster.bootstrap) ? 1 : 0);
}

static void write_transactions(struct node *node, struct buf *out)
{
    struct txn_counts counts = txn_counts(node->txn);
    write_counter(out, "transactions_open", counts.open);
    write_counter(out, "transactions_committed", counts.committed);
    write_counter(out, "transactions_watch_failed", counts.changed);
    write_counter(out, "transactions_strict_failed", counts.failed);
    write_counter(out, "transactions_unknown", counts.unknown);
    write_counter(out, "transactions_conflicts", counts.conflicts);
    write_counter(out, "transactions_ordered", counts.pessimistic);
    write_counter(out, "transactions_recovered", counts.recovered);
    write_counter(out, "transactions_read_again", counts.read_again);
    write_counter(out, "transactions_lock_waits", node->stats.lock_waits);
    write_counter(out, "transactions_combined", counts.combined);
    write_counter(out, "transactions_dissolved", counts.dissolved);
}

/* Counts only the groups with a replica here. With one group, that is all or nothing. */
static void write_keyspace(struct node *node, struct buf *out)
{
    for (uint8_t database = 0; database < LIMIT_DATABASES; database++) {
        struct view_counts sum = {0};
        for (uint32_t g = NODE_GROUP_METADATA + 1; g < node_groups(node); g++) {
            if (node->groups[g].shard != NULL) {
                struct view_counts counts = shard_counts(node->groups[g].shard, database);
                sum.keys += counts.keys;
                sum.expiring += counts.expiring;
            }
        }
        if (sum.keys > 0) {
            buf_printf(out, "db%u:keys=%" PRIu64, (unsigned)database, sum.keys);
            buf_printf(out, ",expires=%" PRIu64 ",avg_ttl=0\r\n", sum.expiring);
        }
    }
}

static const struct {
    const char *name;
    const char *title;
    void (*write)(struct node *node, struct buf *out);
    bool is_extra; /* The section appears only when named, or with "all" or "everything". */
} sections[] = {
    {"server", "Server", write_server, false},
    {"clients", "Clients", write_clients, false},
    {"memory", "Memory", write_memory, false},
    {"persistence", "Persistence", write_persistence, false},
    {"stats", "Stats", write_stats, false},
    {"stages", "Stages", write_stages, true},
    {"replication", "Replication", write_replication, false},
    {"cpu", "CPU", write_cpu, false},
    {"modules", "Modules", write_nothing, false},
    {"commandstats", "Commandstats", write_commands, true},
    {"errorstats", "Errorstats", write_errors, false},
    {"latencystats", "Latencystats", write_latencies, true},
    {"cluster", "Cluster", write_cluster, false},
    {"transactions", "Transactions", write_transactions, false},
    {"keyspace", "Keyspace", write_keyspace, false},
};

static bool is_named(const char *section, bool is_extra, struct bytes name)
{
    return bytes_equal_nocase(name, section) || bytes_equal_nocase(name, "all") ||
           bytes_equal_nocase(name, "everything") ||
           (!is_extra && bytes_equal_nocase(name, "default"));
}

static bool is_wanted(const char *section, bool is_extra, const struct bytes *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (is_named(section, is_extra, names[i])) {
            return true;
        }
    }
    return count == 0 && !is_extra;
}

void info_write(void *owner, const struct bytes *names, size_t count, struct buf *out)
{
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
        if (is_wanted(sections[i].name, sections[i].is_extra, names, count)) {
            buf_printf(out, "%s# %s\r\n", out->size > 0 ? "\r\n" : "", sections[i].title);
            sections[i].write(owner, out);
        }
    }
}
