#include "node/node.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/config/address.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "base/version.h"
#include "model/evict/recency.h"
#include "node/node_internal.h"
#include "node/report/doctor.h"
#include "node/report/info.h"
#include "node/report/key_counts.h"
#include "node/report/readings.h"
#include "node/zookeeper/ensemble.h"
#include "ports/sentinel/sentinel.h"
#include "security/tls/tls.h"

/* ---- moving between states ------------------------------------------------------------------- */

void node_move(struct node *node, enum node_state to)
{
    static const bool allowed[NODE_STATE_STOPPED + 1][NODE_STATE_STOPPED + 1] = {
        [NODE_STATE_CREATED] = {[NODE_STATE_JOINING] = true, [NODE_STATE_RUNNING] = true},
        [NODE_STATE_JOINING] = {[NODE_STATE_RUNNING] = true, [NODE_STATE_CLOSING] = true},
        [NODE_STATE_RUNNING] = {[NODE_STATE_DRAINING] = true},
        [NODE_STATE_DRAINING] = {[NODE_STATE_SYNCING] = true},
        [NODE_STATE_SYNCING] = {[NODE_STATE_CLOSING] = true},
        [NODE_STATE_CLOSING] = {[NODE_STATE_STOPPED] = true},
    };
    ensure(allowed[node->cluster.state][to]);
    node->cluster.state = to;
}

/* ---- starting -------------------------------------------------------------------------------- */

static void write_hot_keys(void *owner,
                           struct bytes answers,
                           uint64_t count,
                           uint8_t resp,
                           struct buf *reply)
{
    const struct node *node = owner;
    cluster_load_write_hot_keys(&node->cluster, answers, count, resp, reply);
}

static enum command_result answer_as_sentinel(void *owner, struct command_call *call)
{
    const struct node *node = owner;
    return sentinel_answer(node->sentinel, call);
}

static bool lacks_level(void *owner, unsigned level)
{
    const struct node *node = owner;
    return cluster_lacks_level(&node->cluster, level);
}

static enum map_splitting splitting_of(const struct node_options *o)
{
    if (o->is_store_volatile) {
        return MAP_SPLITTING_NEVER;
    }
    if (o->is_split_off) {
        return MAP_SPLITTING_OFF;
    }
    return o->is_split_on ? MAP_SPLITTING_ON : MAP_SPLITTING_DEFAULT;
}

static void init_cluster(struct node *node)
{
    const struct node_options *o = &node->options;
    struct cluster_options options = {
        .data_dir = o->config.data_dir,
        .peer_listen = o->peer_listen,
        .join = o->join,
        .data_secret = o->data_secret,
        .requirepass = o->requirepass,
        .groups = o->config.groups,
        .election_timeout_ms = o->config.election_timeout_ms,
        .spread_after_ms = o->config.spread_after_ms > 0 ? o->config.spread_after_ms
                                                         : NODE_SPREAD_AFTER_MS_DEFAULT,
        .down_ms = o->down_ms > 0 ? o->down_ms : NODE_DOWN_MS_DEFAULT,
        .down_out_ms = o->config.down_out_ms > 0 ? o->config.down_out_ms : NODE_DOWN_OUT_MS_DEFAULT,
        .split_after_ms =
            o->config.split_after_ms > 0 ? o->config.split_after_ms : NODE_SPLIT_AFTER_MS_DEFAULT,
        .splitting = splitting_of(o),
        .copies = o->config.copies,
        .sibling_count = o->config.sibling_count,
        .knows_memory = o->config.memory_limit > 0,
        .is_auto_join = o->config.is_auto_join,
        .awaits_init = o->config.awaits_init,
        .rejoins = o->config.rejoins,
        .is_non_voting = o->config.is_non_voting,
        .loop_cpu_us = o->loop_cpu_us,
        .initial_members = o->config.cluster,
        .version = DOUGONG_VERSION,
        .level_newest = LEVEL_NEWEST - o->levels_unknown,
        .open_member = node_open_member,
        .start_groups = node_start_groups,
        .update_route = node_update_route,
        .update_replicas = node_update_replicas,
        .note_split = node_note_split,
        .want_stop = node_want_stop,
        .owner = node,
    };
    node->cluster.env = node->env;
    node->cluster.stats = &node->stats;
    node->cluster.disk = &node->disk;
    node->cluster.held = &node->held;
    node->cluster.slots = &node->slots;
    node->cluster.log = &node->log;
    node->cluster.server = &node->server;
    cluster_init(&node->cluster, &options);
}

/* Lists often begin with loopback, which would send each distant client to its own machine. */
static const char *choose_announced(const char *const *bound)
{
    const char *const *at = bound;
    while (*at != NULL && address_host_is_loopback(address_host(bytes_of_text(*at)))) {
        at++;
    }
    return *at != NULL ? *at : bound[0];
}

static void init_endpoints(struct node *node)
{
    const struct node_options *o = &node->options;
    struct cluster *c = &node->cluster;
    for (enum listen_kind kind = 0; kind < LISTEN_KIND_COUNT; kind++) {
        const char *const *bound = o->listen.at[kind];
        enum endpoint k = listen_table[kind].endpoint;
        char address[ADDRESS_BYTES];
        if (k == ENDPOINT_COUNT || bound[0] == NULL) {
            continue;
        }
        struct bytes chosen = bytes_of_text(choose_announced(bound));
        struct bytes host = o->config.announce_host != NULL ? bytes_of_text(o->config.announce_host)
                                                            : address_host(chosen);
        uint32_t port = o->config.announce_ports[k];
        bool is_valid = address_join(host, port != 0 ? port : address_port(chosen), address);
        map_set_word(k == ENDPOINT_PLAIN ? c->profile.client : c->endpoints.at[k - 1],
                     is_valid ? address : bound[0]);
    }
    if (o->config.is_plain_closed) {
        /* An empty word would mean that the node has not announced itself yet. */
        const char *tls = c->endpoints.at[ENDPOINT_TLS - 1];
        map_set_word(c->profile.client, tls[0] != '\0' ? tls : "unixsocket");
    }
}

struct node *node_create(struct env *env, const struct node_options *options)
{
    command_table_check();
    struct node *node = mem_alloc_zero(sizeof *node);
    shard_turn_init(&node->shard_turn);
    node->env = env;
    node->options = *options;
    node->settings =
        options->settings != NULL ? *options->settings : (struct settings)SETTINGS_DEFAULT;
    if (options->config.max_clients > 0) {
        node->settings.max_clients = options->config.max_clients;
    }
    node->settings.is_expiring = !options->is_expiry_off;
    uint32_t packet_bytes = (uint32_t)options->config.zookeeper_packet_bytes_max;
    node->settings.zookeeper_max_buffer =
        packet_bytes != 0 ? packet_bytes : LIMIT_ZNODE_REQUEST_BYTES;
    if (options->config.client_order != NULL && strcmp(options->config.client_order, "key") == 0) {
        node->settings.client_order = CLIENT_ORDER_KEY;
    }
    if (node->options.config.election_timeout_ms == 0) {
        node->options.config.election_timeout_ms = NODE_ELECTION_TIMEOUT_MS_DEFAULT;
    }
    if (node->options.config.cache_memory == 0) {
        node->options.config.cache_memory = NODE_CACHE_MEMORY_DEFAULT;
    }
    env->memory.bytes = memory_shared_bytes(options->config.memory_limit);
    env->memory.least_bytes = env->memory.bytes;
    if (env->memory.bytes > options->config.memory_limit) {
        env_log(env,
                ENV_LEVEL_WARNING,
                "memory_too_small: under load, a node needs %u MiB",
                (unsigned)(MEMORY_BYTES_MIN / MIB));
    }
    init_cluster(node);
    init_endpoints(node);
    node_admin_init(node);
    return node;
}

void node_create_peers(struct node *node)
{
    const struct node_options *o = &node->options;
    struct peer_options options = {
        .listen = o->peer_listen,
        .listen_instead = o->listen.at[LISTEN_PEERS][0] != NULL ? o->listen.at[LISTEN_PEERS] : NULL,
        .self = node->cluster.identity.number,
        .count = identity_initial_member_count(&node->cluster.identity),
        .seeds = o->join,
        .tls = node->tls,
        /* The start number is raised only later. */
        .start_number = node->cluster.identity.start_number + 1,
        .level_newest = node->cluster.options.level_newest,
    };
    memcpy(options.node_id, node->cluster.identity.node, PEER_ID_BYTES);
    node->peers = peers_create(node->env, &options, &node_peer_events, &node->cluster);
    node_channels_init(node);
    node->cluster.peers = node->peers;
    memcpy(node->cluster.profile.id, node->cluster.identity.node, MAP_ID_BYTES);
    node->cluster.profile.weight = o->config.weight > 0 ? o->config.weight : 1;
    node->cluster.profile.is_non_voting = o->config.is_non_voting;
    map_set_word(node->cluster.profile.peer, o->peer_listen);
    map_set_word(node->cluster.profile.zone, o->config.zone);
    map_set_word(node->cluster.profile.host, o->host);
}

static enum status check_peer_address(const struct node *node, struct error *error)
{
    if (identity_node_count(&node->cluster.identity) != 1 && node->options.peer_listen == NULL) {
        return error_set(
            error,
            STATUS_INVALID,
            "this node has peers, so it needs an address for them; give --peer HOST:PORT");
    }
    return STATUS_OK;
}

/* A cluster of one needs its peer port only to be joined, so it also runs without. */
static enum status start_peers(struct node *node, struct error *error)
{
    bool is_alone = identity_node_count(&node->cluster.identity) == 1;
    enum status s = check_peer_address(node, error);
    s = s == STATUS_OK ? peers_start(node->peers, error) : s;
    if (s != STATUS_OK && is_alone) {
        env_log(node->env, ENV_LEVEL_WARNING, "%s; no other node can join this one", error->text);
        map_set_word(node->cluster.profile.peer, "");
        return STATUS_OK;
    }
    if (s == STATUS_OK && node->cluster.identity.map != NULL &&
        node->cluster.options.level_newest >= LEVEL_LINEAGE) {
        peers_call_roll(node->peers); /* Whoever knows a later state of this node speaks first. */
    }
    return s;
}

static bool is_non_voting(void *owner, uint32_t number)
{
    const struct node *node = owner;
    const struct map *map = node->cluster.map;
    return map_has_node(map, number) && !map_has_voting_node(map, number);
}

static void create_members(struct node *node)
{
    cluster_open(&node->cluster);
    node->rounds = read_rounds_create(node->env, node->peers);
    node->read_index = read_index_create(node->env, node->peers);
    if (node_store_lasts(node)) {
        struct snapshots_options snapshots_options = {
            .rate = node->options.config.snapshot_rate,
            .chunk_bytes = node->options.snapshot_chunk_bytes,
            .backlog_bytes = node->options.trailing_bytes,
            .dir = node->options.config.data_dir,
            .is_encrypted = node_data_key(node) != NULL,
            .loans = &node->loans,
            .may_take = node_may_take_snapshot,
            .is_non_voting = is_non_voting,
            .owner = node,
        };
        node->snapshots =
            snapshots_create(node->env, &node->store, node->peers, &snapshots_options);
    }
    node->cuts = cuts_create(node->env, &node->store, node->options.config.snapshot_rate);
    node_recency_create(node);
    node->census = census_create(node->cluster.identity.number);
    node->census_channel = census_channel_create(node->env, &node->channels, node->census);
    node->key_counts = key_counts_create(node);
    node_create_groups(node);
}

static uint64_t memory_of(void *owner, uint32_t number)
{
    const struct node *node = owner;
    return node->cluster.facts[number - 1].memory_bytes;
}

/* Only connections count: a reply that is arriving must not be the reason to discard itself. */
static bool lacks_reply_memory(void *owner)
{
    const struct node *node = owner;
    return memory_is_small(node->env) && node->server.memory > server_memory_max(&node->server);
}

static uint32_t start_closed(void *owner, uint32_t number)
{
    const struct node *node = owner;
    return map_start_closed(node->cluster.map, number);
}

static void create_router(struct node *node)
{
    struct router_options options = {
        .node = node->cluster.identity.number,
        .start_number = node->cluster.identity.start_number,
        .sequence_base = cluster_stamp(&node->cluster),
        .groups = node->groups,
        .request_timeout_ms = node->options.config.request_timeout_ms,
        .slots = &node->slots,
        .wrote = node_notify_write,
        .start_closed = start_closed,
        .memory_of = memory_of,
        .lacks_reply_memory = lacks_reply_memory,
        .owner = node,
    };
    node->router = router_create(node->env, node->peers, &node->stats, &options);
}

/* This must follow the new start number, so that transaction ids never repeat (TXN-11). */
static void create_txn(struct node *node)
{
    struct txn_options options = {
        .node = node->cluster.identity.number,
        .start_number = node->cluster.identity.start_number,
        .sequence_base = cluster_stamp(&node->cluster),
        .slots = &node->slots,
        .groups = node->groups,
        .level = &node->cluster.level,
        .scripts = &node->scripts,
        .routines = &node->routines,
        .settings = &node->settings,
        .may_have_lost = &node->cluster.may_have_lost,
        .piece_keys = node->options.piece_keys,
        .census = node->census,
        .history = &node->maxmemory.history,
        .asked_load = &node->asked_load,
    };
    node->txn = txn_create(node->env, node->router, &node->stats, &options);
    node->combiner = combiner_create(node->txn);
}

static void create_scripts(struct node *node)
{
    scripts_init(&node->scripts, node->env, router_request_timeout_ms(node->router));
    sandbox_limit_memory(node->scripts.sandbox, memory_share(node->env, SHARE_SCRIPTS));
    uint32_t script_time_ms = node->options.config.script_time_ms;
    /* A time of 0 means no limit if it was given, and else the default. */
    uint64_t bit = SETTINGS_BIT(offsetof(struct settings, script_time_ms));
    bool is_given = script_time_ms > 0 || (node->settings.given & bit) != 0;
    node->settings.script_time_ms = is_given ? script_time_ms : node->scripts.time_limit_ms;
}

static enum status start_server(struct node *node, struct error *error)
{
    struct front_options ports = {
        .active_max = node->options.active_max,
        .reset_grace_ms = node->options.reset_grace_ms,
        .listen = &node->options.listen,
        .peer_address = node->cluster.profile.peer[0] != '\0' ? node->cluster.profile.peer : NULL,
        .tls = node->tls,
        .zookeeper.timeouts.min_ms = node->options.config.zookeeper_timeout_min_ms,
        .zookeeper.timeouts.max_ms = node->options.config.zookeeper_timeout_max_ms,
        .zookeeper.user = node->options.config.zookeeper_user,
        .zookeeper.packet_bytes_max = node->settings.zookeeper_max_buffer,
        .zookeeper.feed = node->znode_feed,
        .zookeeper.ensemble = &node->ensemble->face,
        .zookeeper.is_plain_closed = node->options.is_zookeeper_plain_closed,
        .siblings = node->options.siblings,
        .dumper = node->options.dumper,
    };
    node_topology_create(node, &ports);
    struct server_options options = {
        .buffer_memory = node->options.config.buffer_memory,
        .txn = node->txn,
        .routines = &node->routines,
        .scripts = &node->services.scripts,
        .waits = node->waits,
        .locker = node->locker,
        .change_feed = node->change_feed,
        .hash_seed = get_u64_le(node->cluster.identity.node),
        .acl = node_users_options(node),
        .cluster = node_server_cluster(node),
    };
    struct command_server facts = {
        .info = info_write,
        .cluster = node_write_cluster,
        .hot_keys = write_hot_keys,
        .health = node_write_checkup,
        .doctor = node_write_diagnosis,
        .holds = node_write_holds,
        .sentinel = answer_as_sentinel,
        .lacks_level = lacks_level,
        .owner = node,
        .admin = &node->admin,
        .pubsub = node->pubsub,
        .notify = node->notify,
        .recency = node->recency,
    };
    server_init(&node->server, node->env, node->router, &node->stats, &options, &facts);
    node->server_figures = server_figures_create(node);
    buf_clear(&node->users_marker.copy, 0);
    node->scripts.server = &node->server.facts;
    node->scripts.recency = node->recency;
    server_set_level(&node->server, node->cluster.level, node->cluster.options.level_newest);
    node_admin_fit_clients(node);
    return front_start(&node->front, &node->server, &ports, error);
}

static enum status open_sentinel_port(struct node *node, struct error *error)
{
    struct sentinel_port_options options = {
        .listen = &node->options.listen,
        .tls = node->tls,
        .password = node->options.sentinel_requirepass,
        .max_clients = node->options.config.sentinel_max_clients,
        .files = node->options.sentinel_files,
    };
    return sentinel_open_port(node->sentinel, &options, error);
}

enum status node_replay(struct node *node, struct error *error)
{
    enum status s = node_open_store(node, error);
    if (s != STATUS_OK) {
        return s;
    }
    create_members(node);
    return node_open_log(node, error);
}

/* The values in force may follow from the memory or the request timeout, which makes no edit. */
static void note_options(struct node *node)
{
    const struct node_options *o = &node->options;
    struct identity *identity = &node->cluster.identity;
    struct settings given = node->settings;
    given.script_time_ms = o->config.script_time_ms;
    given.max_clients = o->config.max_clients;
    option_edits_note(&identity->edits, &given, !identity->has_log, node->env);
}

static enum status open_all(struct node *node, struct error *error)
{
    if (disk_is_full(&node->disk)) {
        /* The replayed rows may take all that is free. */
        identity_hold_space(node->env, node->options.config.data_dir, &node->cluster.identity);
    }
    enum status s = node_replay(node, error);
    if (s == STATUS_OK) {
        note_options(node);
        s = cluster_raise_start_number(&node->cluster, error);
    }
    if (s != STATUS_OK) {
        return s;
    }
    node_drop_unbegun(node);
    create_router(node);
    create_txn(node);
    node->cluster.router = node->router;
    node->cluster.txn = node->txn;
    create_scripts(node);
    node_services_create(node);
    node_pubsub_create(node);
    node->sentinel = sentinel_create(&node->cluster, node->options.config.sentinel_masters);
    node_waits_create(node);
    node_locks_create(node);
    node_notify_create(node);
    node->ensemble = ensemble_create(node);
    s = start_server(node, error);
    s = s == STATUS_OK ? open_sentinel_port(node, error) : s;
    return s == STATUS_OK && node->cluster.state != NODE_STATE_JOINING ? start_peers(node, error)
                                                                       : s;
}

enum status node_open_member(void *owner, struct error *error)
{
    struct node *node = owner;
    uint64_t started_us = env_now_us(node->env);
    enum status s = open_all(node, error);
    if (s != STATUS_OK) {
        return s;
    }
    node->ready_us = env_now_us(node->env) - started_us;
    readings_start(node);
    node_limit_start(node);
    node->server.holds_clients = node->options.config.awaits_restore;
    node->env->turn = node_turn;
    node_move(node, NODE_STATE_RUNNING);
    disk_start(&node->disk);
    users_start_renewer(&node->services.users);
    node_limit_flush(node);
    cluster_start(&node->cluster);
    ensemble_start(node->ensemble);
    /* Write the groups' first records now, as no event may trigger a turn for a while. */
    log_flush(&node->log);
    env_log(node->env,
            node->log.stats.cut_bytes > 0 ? ENV_LEVEL_WARNING : ENV_LEVEL_INFO,
            "ready listen=%s node=%" PRIu32 "/%" PRIu32 " incarnation=%" PRIu32
            " cut_bytes=%" PRIu64 " took_ms=%" PRIu64,
            listen_first(&node->options.listen),
            node->cluster.identity.number,
            map_count_nodes(node->cluster.map),
            node->cluster.identity.start_number,
            node->log.stats.cut_bytes,
            node->ready_us / 1000);
    return STATUS_OK;
}

enum status node_verify(struct node *node, struct error *error)
{
    ensure(node->cluster.state == NODE_STATE_CREATED);
    enum status s = node_tls_start(node, error);
    s = s == STATUS_OK ? node_name_dirs(node, error) : s;
    s = s == STATUS_OK ? cluster_read_identity(&node->cluster, error) : s;
    s = s == STATUS_OK ? check_peer_address(node, error) : s;
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

static void note_log_line(void *owner, enum env_level level, const char *line)
{
    struct node *node = owner;
    recent_events_note(&node->recent_events,
                       env_time_ms(node->env),
                       level >= ENV_LEVEL_WARNING,
                       line);
}

enum status node_start(struct node *node, struct error *error)
{
    ensure(node->cluster.state == NODE_STATE_CREATED);
    node->env->turn_owner = node;
    node->env->logged = note_log_line;
    enum status s = node_tls_start(node, error);
    s = s == STATUS_OK ? node_open_dir(node, error) : s;
    if (s == STATUS_OK && node->options.open_ports != NULL) {
        s = node->options.open_ports(node->options.open_ports_ctx, node, node->tls, error);
    }
    if (s != STATUS_OK) {
        return s;
    }
    node_create_peers(node);
    if (node->cluster.identity.number > 0) {
        return node_open_member(node, error);
    }
    s = start_peers(node, error);
    if (s == STATUS_OK) {
        node->env->turn = node_turn_of_guest;
        node_move(node, NODE_STATE_JOINING);
        cluster_join_start(&node->cluster);
        node_guest_start(node);
    }
    return s;
}

/* ---- destroying ------------------------------------------------------------------------------ */

void node_destroy(struct node *node)
{
    if (node == NULL) {
        return;
    }
    /* A paused command that is cancelled below may still use a key on its way out. */
    recency_mute(node->recency);
    /* Groups go first, because their lists hold requests that the modules below own. */
    node_destroy_groups(node);
    router_destroy(node->router);
    txn_destroy(node->txn);
    combiner_destroy(node->combiner);
    locker_destroy(node->locker);
    change_feed_destroy(node->change_feed);
    if (node->server.env != NULL) {
        buf_deinit(&node->users_marker.copy);
        server_deinit(&node->server);
        front_deinit(&node->front);
    }
    routines_deinit(&node->routines);
    ts_outbox_deinit(&node->outbox);
    notify_destroy(node->notify);
    notify_destroy(node->znode_feed);
    node_topology_destroy(node);
    ensemble_destroy(node->ensemble);
    recency_destroy(node->recency);
    sentinel_destroy(node->sentinel);
    pubsub_destroy(node->pubsub);
    node_waits_destroy(node);
    scripts_deinit(&node->scripts);
    census_channel_destroy(node->census_channel);
    key_counts_destroy(node->key_counts);
    server_figures_destroy(node->server_figures);
    census_destroy(node->census);
    read_index_destroy(node->read_index);
    read_rounds_destroy(node->rounds);
    /* These two must precede store_deinit, as they hold resources of the store. */
    cuts_destroy(node->cuts);
    snapshots_destroy(node->snapshots);
    peers_destroy(node->peers);
    tls_destroy(node->tls);
    message_entries_deinit(&node->entries);
    indexes_destroy(node->indexes);
    loans_deinit(&node->loans);
    store_range_deinit(&node->scrub.own_rows);
    if (node->is_store_open) {
        store_deinit(&node->store);
    }
    log_deinit(&node->log);
    disk_deinit(&node->disk);
    cluster_deinit(&node->cluster);
    mem_free(node);
}
