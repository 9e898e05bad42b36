#include "node/report/doctor.h"

#include "base/level.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "base/version.h"
#include "command/rights.h"
#include "model/format/loading.h"
#include "node/report/blocking.h"
#include "node/report/readings.h"
#include "node/zookeeper/ensemble.h"
#include "planning/doctor/diagnosis.h"
#include "security/tls/tls.h"

/* Only writes renew the pace of a disk, so an idle node would show one hiccup for ever. */
#define PACE_KEPT_US (30 * SECOND_US)
#define LINK_SILENT_US (2 * MS_US * PEER_KEEPALIVE_MS)

static uint64_t uptime_ms(const struct node *node)
{
    return (env_now_us(node->env) - node->server.started_us) / MS_US;
}

/* ---- this node's report ---------------------------------------------------------------------- */

static bool has_written_lately(const struct node *node)
{
    const struct log *log = &node->log;
    return log_writing_us(log) > 0 ||
           env_now_us(node->env) < log->write_started_us + log->last_write_us + PACE_KEPT_US;
}

static void note_time(const struct node *node, uint64_t *figures)
{
    const struct clock *clock = &node->cluster.clock;
    uint64_t time_ms = env_time_ms(node->env);
    figures[HEALTH_CLOCK_STATE] = clock->state;
    figures[HEALTH_TIME_MS] = time_ms;
    figures[HEALTH_WALL_MS] = time_ms + (uint64_t)clock_error_ms(clock);
    group_set_each(g, &node->held) {
        uint64_t ahead_ms = shard_time_ahead_ms(node->groups[g].shard, time_ms);
        if (ahead_ms > figures[HEALTH_TIME_AHEAD_MS] &&
            replica_is_leader(node->groups[g].replica)) {
            figures[HEALTH_TIME_AHEAD_MS] = ahead_ms;
        }
    }
}

static void note_machine(struct node *node, uint64_t *figures)
{
    struct readings r = {.node = node};
    readings_of_process(&r);
    note_time(node, figures);
    figures[HEALTH_CPU_US] = r.process.user_us + r.process.system_us;
    figures[HEALTH_LOOP_PERCENT] = cluster_loop_percent(&node->cluster);
    figures[HEALTH_CORES] = r.process.cores;
    figures[HEALTH_IDLE_CORES] = r.process.idle_cores;
    figures[HEALTH_SIBLINGS] = node->options.config.sibling_count;
    figures[HEALTH_NODES_TO_GAIN] = cluster_nodes_to_gain(&node->cluster);
    figures[HEALTH_MEMORY_BYTES] = r.process.resident_bytes;
    figures[HEALTH_DISK_FREE_BYTES] = node->disk.watch.free;
    figures[HEALTH_DISK_TOTAL_BYTES] = node->disk.watch.total;
    figures[HEALTH_DISK_RESERVE_BYTES] = node->disk.watch.reserve;
    figures[HEALTH_DISK_RESUME_BYTES] = node->disk.watch.resume;
    figures[HEALTH_DISK_MISSING_BYTES] = node->disk.watch.missing;
    if (node->disk.watch.total > 0) {
        figures[HEALTH_DISK_CAPACITY_BYTES] = MAX(disk_measure_capacity(&node->disk), 1u);
        figures[HEALTH_IS_DISK_SHORT] =
            node->maxmemory.policy != EVICT_NOEVICTION &&
            node->disk.watch.free < node->disk.watch.reserve * DISK_LIMIT_SHORT_PERCENT / 100;
    }
    figures[HEALTH_IS_ENCRYPTED] = node_data_key(node) != NULL;
    if (node->options.key_state != NULL) {
        figures[HEALTH_KEY_LOOK] = node->options.refresh_key();
        figures[HEALTH_KEY_STATE] = node->options.key_state();
    }
    figures[HEALTH_IS_DISK_FULL] = node_is_out_of_space(node);
    struct evicted_keys evicted = evicted_keys_at(node->cluster.evicted, env_time_ms(node->env));
    figures[HEALTH_DISK_EVICTED_KEYS] = evicted.count;
    figures[HEALTH_DISK_EVICTED_AGE_MS] =
        evicted.count > 0 ? env_time_ms(node->env) - evicted.last_ms : 0;
    if (has_written_lately(node)) {
        figures[HEALTH_IS_DISK_SLOW] = node->disk.pace.is_slow;
        figures[HEALTH_SYNC_US] = cluster_lead_pace_us(&node->cluster);
    }
    figures[HEALTH_CERTIFICATE_END_MS] = tls_expires_ms(node->tls);
    struct tls_health tls = tls_health(node->tls);
    figures[HEALTH_CRL_MARK] = tls.crl_mark;
    figures[HEALTH_CRL_END_MS] = tls.crl_due_ms;
    figures[HEALTH_IS_CERTIFICATE_REVOKED] = tls.is_revoked;
    figures[HEALTH_HAS_UNLOADED_TLS] = tls.has_unloaded_files;
}

static void note_server(const struct node *node, uint64_t *figures)
{
    const struct node_supervision *supervision = &node->options.supervision;
    figures[HEALTH_RESTARTS] = supervision->restarts;
    figures[HEALTH_HANGS] = supervision->hangs;
    figures[HEALTH_NODES_WANTED] = supervision->nodes_wanted;
    figures[HEALTH_NODES_LACK_DISK] = supervision->lacks_disk;
    figures[HEALTH_MEMORY_LIMIT_BYTES] = node->env->memory.bytes;
    figures[HEALTH_LEAST_MEMORY_BYTES] = node->cluster.smallest_voter.memory_bytes;
    figures[HEALTH_LEAST_MEMORY_NODE] = node->cluster.smallest_voter.number;
}

/* Commands that wait for an element or a lock would show their clients' patience as latency. */
static void note_command(void *ctx, const struct command_stat *stat)
{
    struct health *h = ctx;
    unsigned flags = stat->command->flags;
    bool is_write = (flags & COMMAND_WRITE) != 0;
    if ((flags & (COMMAND_READ | COMMAND_WRITE)) == 0) {
        return;
    }
    h->figures[is_write ? HEALTH_WRITES : HEALTH_READS] += stat->time.count;
    if ((flags & COMMAND_BLOCKING) != 0 || stat->command->policy == COMMAND_LOCKER ||
        stat->command->policy == COMMAND_CHANGE_FEED) {
        return;
    }
    uint64_t *buckets = is_write ? h->write_latency : h->read_latency;
    for (unsigned b = 0; b < STAT_BUCKETS; b++) {
        buckets[b < HEALTH_BUCKETS ? b : HEALTH_BUCKETS - 1] += stat->time.buckets[b];
    }
}

static void note_clients(struct node *node, struct health *h)
{
    struct readings r = {.node = node};
    readings_of_clients(&r);
    readings_of_cluster(&r);
    node_note_rates(node);
    h->figures[HEALTH_CLIENTS] = r.clients.connected;
    h->figures[HEALTH_COMMANDS] = node->stats.commands_processed;
    h->figures[HEALTH_ERRORS] = node->stats.commands_failed;
    h->figures[HEALTH_REQUEST_RATE] = rates_per_second(&node->rates, RATE_KEYED_REQUESTS);
    h->figures[HEALTH_CROSSING_RATE] = rates_per_second(&node->rates, RATE_CROSSING_REQUESTS);
    h->figures[HEALTH_INDEXES_LACKING] = node->cluster.indexes_lacking;
    h->figures[HEALTH_CACHE_BYTES] = node->options.config.cache_memory;
    if (store_is_cache_full(&node->store)) {
        h->figures[HEALTH_FETCH_RATE] = rates_per_second(&node->rates, RATE_FETCHES);
    }
    command_stats_each(&node->server.command_stats, note_command, h);
    h->figures[HEALTH_TRANSACTION_AGE_MS] = r.cluster.oldest_transaction_us / MS_US;
}

static uint64_t list_ports(const struct node *node)
{
    uint64_t ports = 0;
    for (enum listen_kind k = 0; k < LISTEN_PEERS; k++) {
        ports |= node->options.listen.at[k][0] != NULL ? 1u << health_port_bit(k) : 0;
    }
    return ports;
}

static void note_failures(const struct node *node, struct health *h)
{
    struct front_room room = front_room(&node->front);
    uint64_t now_ms = env_now_us(node->env) / MS_US;
    h->figures[HEALTH_MAXCLIENTS] = node->settings.max_clients;
    h->figures[HEALTH_SERVER_CLIENTS] = room.server_clients;
    h->figures[HEALTH_FILE_CLIENTS] = env_clients_max(node->env);
    h->figures[HEALTH_SPARE_CLIENTS] = room.spare_clients;
    h->figures[HEALTH_BUFFER_MEMORY_BYTES] = node->server.options.buffer_memory;
    h->figures[HEALTH_SUBSCRIBER_BYTES] = node->settings.subscriber_bytes;
    h->figures[HEALTH_SENTINEL_MAXCLIENTS] = node->options.config.sentinel_max_clients;
    h->figures[HEALTH_PORTS] = list_ports(node);
    if (node->cluster.level < LEVEL_REFUSALS) {
        return;
    }
    for (enum failure_cause cause = 0; cause < FAILURE_CAUSE_COUNT; cause++) {
        if (cause != FAILURE_MAXCLIENTS || !room.has_grown) {
            h->failures[cause] = failures_summarize(node->server.failures, cause, now_ms);
        }
    }
}

/* Rights cannot be checked on the start of a key, so a truncated one gets no name. */
static void note_hot_key(const struct node *node, struct health *h)
{
    struct hot_key keys[LIMIT_HOT_KEYS];
    uint64_t now_ms = env_now_us(node->env) / MS_US;
    h->figures[HEALTH_KEY_RATE] = hot_keys_total(&node->server.hot_keys, now_ms) / HOT_KEYS_UNIT;
    if (hot_keys_top(&node->server.hot_keys, now_ms, keys) == 0) {
        return;
    }
    h->figures[HEALTH_HOT_KEY_RATE] = (keys[0].reads + keys[0].writes) / HOT_KEYS_UNIT;
    h->figures[HEALTH_HOT_KEY_SLOT] = keys[0].slot;
    if (keys[0].size == keys[0].start.size) {
        h->hot_key = keys[0].start;
    }
}

static void note_zookeeper(struct node *node, uint64_t *figures)
{
    struct readings r = {.node = node};
    readings_of_zookeeper(&r);
    figures[HEALTH_ZK_CONNECTIONS] = r.zookeeper.connections;
    figures[HEALTH_ZK_WATCHES] = r.zookeeper.watches.watches;
    figures[HEALTH_ZK_READS] = node->stats.zookeeper_reads;
    figures[HEALTH_ZK_WRITES] = node->stats.zookeeper_writes;
    figures[HEALTH_ZK_SESSIONS] = r.zookeeper.sessions;
    figures[HEALTH_ZK_ZNODES] = r.zookeeper.tree.nodes;
    figures[HEALTH_ZK_EPHEMERALS] = r.zookeeper.tree.ephemerals;
    figures[HEALTH_ZK_DATA_BYTES] = r.zookeeper.tree.bytes;
    figures[HEALTH_ZK_IS_IMPORTING] = (r.zookeeper.tree.import != 0 ? HEALTH_IMPORTS_TREE : 0u) +
                                      (r.zookeeper.tree.has_stages ? HEALTH_IMPORTS_SUBTREE : 0u);
}

static void note_lockout(struct node *node, struct health *h)
{
    const char *user = node->options.config.zookeeper_user;
    if (node->cluster.level >= LEVEL_ENSEMBLE) {
        h->figures[HEALTH_ZK_LOCKOUT] = ensemble_lockout(node->ensemble);
    }
    if (h->figures[HEALTH_ZK_LOCKOUT] != LOCKOUT_NONE && user != NULL) {
        h->zookeeper_user = bytes_of(user, MIN(strlen(user), LIMIT_USER_NAME_BYTES));
    }
}

static void note_blocking(const struct node *node, uint64_t *figures)
{
    struct blocking_times times = node_blocking_times(node);
    figures[HEALTH_LOCK_DELAY_MS] = times.lock_delay_ms;
    figures[HEALTH_PAUSED_MS] = times.paused_ms;
    figures[HEALTH_SCRIPT_AGE_MS] = times.script_age_ms;
    figures[HEALTH_AWAITS_RESTORE] = bytes_equal_text(node_loading(node), LOAD_ID_AWAITED);
}

static void note_deltas(struct node *node, uint64_t *figures)
{
    struct delta_ages ages = node_delta_ages(node);
    figures[HEALTH_DELTA_EVERY_MS] = ages.every_ms;
    figures[HEALTH_DELTA_AGE_MS] = ages.delta_ms;
    uint64_t backup_ms = 0;
    if (node->last_save_ms != 0 &&
        !(node_last_backup(node, &backup_ms) && backup_ms >= node->last_save_ms)) {
        figures[HEALTH_SAVE_MS] = node->last_save_ms;
    }
    figures[HEALTH_IS_STANDBY] = ages.is_standby;
    figures[HEALTH_STANDBY_AGE_MS] = ages.standby_ms;
    figures[HEALTH_AWAITS_FIRST_DELTA] = ages.awaits_first;
    figures[HEALTH_REFUSES_LOSS] = ages.refuses_loss;
    figures[HEALTH_IS_SWITCHING_OVER] = ages.is_switching_over;
}

static void note_scrub(const struct node *node, uint64_t *figures)
{
    struct scrub_summary sum = scrub_summarize(&node->services.scrub);
    figures[HEALTH_SCRUB_INTERVAL_MS] = node->services.scrub.interval_ms;
    figures[HEALTH_IS_SCRUBBED] = sum.unscrubbed == 0;
    figures[HEALTH_SCRUB_AGE_MS] = sum.age_ms;
    figures[HEALTH_SCRUB_FOUND_AGE_MS] = sum.found_age_ms;
    figures[HEALTH_SCRUB_FOUND_NODE] = sum.found_node;
    figures[HEALTH_SCRUB_FOUND_GROUP] = sum.found_group;
    figures[HEALTH_SCRUB_DISPUTES] = sum.disputed;
    figures[HEALTH_SCRUB_DISPUTED_GROUP] = sum.disputed_group;
    figures[HEALTH_IS_STORE_DAMAGED] = node->scrub.held_until_us != 0;
}

static void list_peers(const struct cluster *c, struct buf *out)
{
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        struct health_peer peer = {
            .is_heard = map_has_node(c->map, n) && !cluster_misses(c, n),
            .level = (uint8_t)peers_level(c->peers, n),
            .stalled_groups = (uint16_t)cluster_stalled_groups(c, n),
        };
        health_add_peer(out, peer);
    }
}

/* Messages also wait for a node that hangs, but that is not the fault of the link. */
static void list_links(const struct cluster *c, struct buf *out)
{
    struct node_lag lags[LIMIT_NODES + 1];
    cluster_lags_of_followers(c, lags);
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        const struct peer_link *measured = peers_link(c->peers, n);
        bool is_moving = env_now_us(c->env) < peers_heard_us(c->peers, n) + LINK_SILENT_US;
        struct health_link link = {
            .round_trip_us = measured->round_trip_us,
            .full_ms = is_moving ? measured->full_ms : 0,
            .kbit_per_s = measured->bytes_per_s * 8 / 1000,
            .voter_lag_ms = lags[n].voter_ms,
        };
        health_add_link(out, link);
    }
}

static void list_replicas(const struct node *node, struct buf *out)
{
    group_set_each(g, &node->held) {
        struct health_replica replica = {
            .group = (uint16_t)g,
            .leaderless_ms = node->cluster.seats[g].leaderless_ms,
            .applied = replica_applied(node->groups[g].replica),
        };
        health_add_replica(out, replica);
    }
}

void node_report_health(void *owner, struct buf *out)
{
    struct cluster *c = owner;
    struct node *node = container_of(c, struct node, cluster);
    struct health h = {.version = bytes_of_text(DOUGONG_VERSION)};
    struct buf peers = buf_empty(MIB);
    struct buf replicas = buf_empty(MIB);
    struct buf links = buf_empty(MIB);
    h.figures[HEALTH_NODE] = c->identity.number;
    h.figures[HEALTH_LEVEL] = c->options.level_newest;
    bool awaits_first_map = node->server.is_founding && c->map->epoch == 0;
    h.figures[HEALTH_IS_FORMED] = bootstrap_is_formed(&c->bootstrap) && !awaits_first_map;
    h.figures[HEALTH_IS_LOADING] = node_loading(node).size > 0;
    h.figures[HEALTH_UPTIME_MS] = uptime_ms(node);
    h.figures[HEALTH_LIMIT_BYTES] = node->maxmemory.max_bytes;
    h.figures[HEALTH_LIMIT_USED_BYTES] = node_data_bytes(node);
    h.figures[HEALTH_LIMIT_SHARE_BYTES] = node_limit_share(node);
    h.figures[HEALTH_IS_OUT_OF_MEMORY] = node_is_out_of_memory(node);
    h.figures[HEALTH_HAS_RIVAL] = cluster_rival(c) != RIVAL_NONE;
    h.figures[HEALTH_IS_RIVAL_SERVING] = cluster_rival(c) == RIVAL_SERVING;
    h.figures[HEALTH_IS_UNREACHABLE] = c->reachability.is_unreachable;
    h.figures[HEALTH_MISPLACED_GROUPS] = cluster_misplaced_groups(c);
    h.figures[HEALTH_IS_NON_VOTING] = c->options.is_non_voting;
    h.has_holds = c->level >= LEVEL_HOLDS;
    memcpy(h.holds, node->stats.holds, sizeof h.holds);
    note_machine(node, h.figures);
    note_server(node, h.figures);
    note_clients(node, &h);
    note_failures(node, &h);
    note_zookeeper(node, h.figures);
    note_lockout(node, &h);
    note_blocking(node, h.figures);
    note_deltas(node, h.figures);
    note_scrub(node, h.figures);
    note_hot_key(node, &h);
    list_peers(c, &peers);
    list_replicas(node, &replicas);
    list_links(c, &links);
    h.peers = buf_bytes(&peers);
    h.replicas = buf_bytes(&replicas);
    h.links = buf_bytes(&links);
    health_write(&h, out);
    buf_deinit(&peers);
    buf_deinit(&replicas);
    buf_deinit(&links);
}

/* ---- the reports of all nodes ---------------------------------------------------------------- */

/* The last known users let a client see the checkup, but nothing that needs more (ACL-7). */
static bool may_run(const struct node *node,
                    const struct client *client,
                    const struct bytes *args,
                    size_t count)
{
    if (client->login < CLIENT_LOGIN_IMPLIED ||
        !acl_is_current(&node->server.acl, env_now_us(node->env))) {
        return false;
    }
    struct bytes rights = buf_bytes(&client->user->rights);
    return command_may(rights, command_find(args, count), args, count).reason == DENIAL_NONE;
}

static bool may_see_hot_key(const struct node *node, const struct client *client, struct bytes key)
{
    struct bytes list[] = {bytes_of_text("hotkeys")};
    struct bytes get[] = {bytes_of_text("get"), key};
    return may_run(node, client, list, 1) && may_run(node, client, get, 2);
}

/* The addresses of other clients, and what they were told, are not for every user. */
static void hide_clients(const struct node *node, const struct client *client, struct health *h)
{
    struct bytes list[] = {bytes_of_text("client"), bytes_of_text("list")};
    if (may_run(node, client, list, COUNT_OF(list))) {
        return;
    }
    h->zookeeper_user = (struct bytes){0};
    for (enum failure_cause cause = 0; cause < FAILURE_CAUSE_COUNT; cause++) {
        h->failures[cause].last = (struct failure){.port = h->failures[cause].last.port};
    }
}

/* A routine has appended the reports. This node's own was taken before the others were asked. */
static void take_checkup(const struct node *node,
                         const struct command_call *call,
                         struct checkup *out)
{
    struct bytes answers = call->args[call->arg_count - 1];
    struct resp_value answer;
    *out = (struct checkup){.map = node->cluster.map, .asker = node->cluster.identity.number};
    while (resp_value_read(&answers, &answer) == STATUS_OK) {
        struct health *h = checkup_add(out, answer.text);
        if (h != NULL && !may_see_hot_key(node, call->client, h->hot_key)) {
            h->hot_key = (struct bytes){0};
        }
        if (h != NULL) {
            hide_clients(node, call->client, h);
        }
    }
    const struct health *own = out->nodes[out->asker].health;
    ensure(own != NULL);
    out->span_ms = (uint32_t)(uptime_ms(node) - own->figures[HEALTH_UPTIME_MS]) + 1;
}

void node_write_checkup(void *owner, struct command_call *call)
{
    struct checkup checkup;
    struct buf bytes = buf_empty(BUF_UNBOUNDED);
    take_checkup(owner, call, &checkup);
    checkup_write(&checkup, &bytes);
    resp_write_bulk(call->reply, buf_bytes(&bytes));
    checkup_deinit(&checkup);
    buf_deinit(&bytes);
}

void node_write_diagnosis(void *owner, struct command_call *call)
{
    struct checkup checkup;
    struct diagnosis diagnosis;
    take_checkup(owner, call, &checkup);
    diagnosis_init(&diagnosis, &checkup);
    diagnosis_write(&diagnosis, call->resp, call->reply);
    diagnosis_deinit(&diagnosis);
    checkup_deinit(&checkup);
}

void node_write_holds(void *owner, struct command_call *call)
{
    struct checkup checkup;
    take_checkup(owner, call, &checkup);
    checkup_write_holds(&checkup, call->resp, call->reply);
    checkup_deinit(&checkup);
}
