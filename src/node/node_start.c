/* This file opens the directory, identity, store and log. It blocks, before the loop runs. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/endian.h"
#include "data/row.h"
#include "node/node_internal.h"

/* ---- the directory --------------------------------------------------------------------------- */

/* Finds the parent directory, which must be synced for the name `path` to be durable. */
static void parent_of(const char *path, char out_parent[NODE_PATH_BYTES + 8])
{
    size_t size = strlen(path);
    while (size > 1 && path[size - 1] == '/') {
        size--;
    }
    while (size > 0 && path[size - 1] != '/') {
        size--;
    }
    if (size == 0) {
        (void)snprintf(out_parent, NODE_PATH_BYTES + 8, ".");
        return;
    }
    size_t end = size > 1 ? size - 1 : 1;
    (void)snprintf(out_parent, NODE_PATH_BYTES + 8, "%.*s", (int)end, path);
}

/*
 * Creates a directory and makes its name durable. The parent is synced even if the directory
 * exists: the process that created it may have died before syncing, and all durable data depends on
 * that name.
 */
static enum status create_dir(struct node *node, const char *path, struct error *error)
{
    char parent[NODE_PATH_BYTES + 8];
    parent_of(path, parent);
    enum status s = env_dir_create(node->env, path);
    if (s != STATUS_OK && s != STATUS_EXISTS) {
        return error_set(error, s, "%s: cannot create the directory (its parent must exist)", path);
    }
    s = env_dir_sync(node->env, parent);
    if (s != STATUS_OK) {
        return error_set(error, s, "%s: cannot sync the directory", parent);
    }
    return STATUS_OK;
}

/* ---- identity -------------------------------------------------------------------------------- */

static void new_id(struct env *env, uint8_t out_id[IDENTITY_ID_BYTES])
{
    for (unsigned half = 0; half < 2; half++) {
        uint64_t random = env_random(env);
        memcpy(out_id + 8 * half, &random, sizeof random);
    }
}

enum status node_store_identity(struct node *node, struct error *error)
{
    return identity_store(node->env, node->options.data_dir, &node->identity, error);
}

static enum status read_flags(struct node *node, struct bootstrap_flags *out, struct error *error)
{
    const struct node_options *o = &node->options;
    *out =
        (struct bootstrap_flags){.initial_members = o->cluster, .number = 1, .groups = o->groups};
    if (o->cluster == NULL) {
        return STATUS_OK;
    }
    uint32_t count = 0;
    return bootstrap_parse_list(o->cluster, o->peer_listen, &count, &out->number, error);
}

/* Once the map has the addresses, a node may come back under one that --cluster does not list. */
static enum status check_flags(struct node *node, struct error *error)
{
    const struct node_options *o = &node->options;
    const struct identity *identity = &node->identity;
    if (identity->has_joined && o->cluster != NULL) {
        return error_set(error,
                         STATUS_INVALID,
                         "this directory was started with --join; leave out --cluster");
    }
    if (identity->number == 0) {
        return o->join != NULL
                   ? STATUS_OK
                   : error_set(error,
                               STATUS_INVALID,
                               "this directory has not joined yet; give --join ADDRESS again");
    }
    if (o->join != NULL && (identity->map == NULL || identity->map->node_count == 1)) {
        return error_set(error,
                         STATUS_INVALID,
                         "this directory belongs to a cluster already; --join needs an empty one");
    }
    struct bootstrap_flags flags;
    enum status s = read_flags(node, &flags, error);
    if (identity->map != NULL && (s != STATUS_OK || o->cluster == NULL || o->join != NULL)) {
        flags.number = identity->number;
        s = STATUS_OK;
    }
    if (o->join != NULL && o->cluster == NULL) {
        flags.initial_members = identity->initial_members;
    }
    return s == STATUS_OK ? bootstrap_check_flags(identity, &flags, error) : s;
}

/* A node that joins keeps its id from the start, so that asking again admits no second node. */
static enum status create_identity(struct node *node, struct error *error)
{
    const struct node_options *o = &node->options;
    struct bootstrap_flags flags;
    if (o->join != NULL && (o->cluster != NULL || o->groups != 0)) {
        return error_set(error,
                         STATUS_INVALID,
                         "a node that joins founds nothing; leave out --cluster and --groups");
    }
    enum status s = read_flags(node, &flags, error);
    if (s != STATUS_OK) {
        return s;
    }
    uint8_t node_id[IDENTITY_ID_BYTES];
    uint8_t cluster_id[IDENTITY_ID_BYTES];
    new_id(node->env, node_id);
    new_id(node->env, cluster_id);
    if (o->join != NULL) {
        node->identity = (struct identity){.has_joined = true, .level = LEVEL_MAP};
        memcpy(node->identity.node, node_id, IDENTITY_ID_BYTES);
    } else {
        bootstrap_identity(&node->identity, &flags, node_id, cluster_id);
    }
    return node_store_identity(node, error);
}

static enum status open_identity(struct node *node, struct error *error)
{
    const char *dir = node->options.data_dir;
    struct identity *identity = &node->identity;
    enum status s = identity_load(node->env, dir, node_level_newest(node), identity, error);
    if (s != STATUS_OK) {
        return s == STATUS_NOT_FOUND ? create_identity(node, error) : s;
    }
    if (identity->map != NULL && node_is_dismissed(identity->map, identity->number)) {
        return error_set(error, STATUS_INVALID, "node %" PRIu32 " " NODE_REMOVED, identity->number);
    }
    if (identity->ban != IDENTITY_BAN_NONE) {
        node_set_damage_hint(node);
        return node_ban_error(node, identity->ban, error);
    }
    return check_flags(node, error);
}

/* A rebuild needs at least three nodes, so that the others are a majority (rebuild.c). */
void node_set_damage_hint(struct node *node)
{
    bool can_rebuild = identity_node_count(&node->identity) > 2;
    (void)snprintf(node->damage_hint,
                   sizeof node->damage_hint,
                   can_rebuild ? "rebuild this node from its peers: dougong rebuild --data %s"
                               : "restore a backup of %s",
                   node->options.data_dir);
}

enum status node_add_hint(struct node *node, enum status s, struct error *error)
{
    if (s == STATUS_CORRUPT && strstr(error->text, node->damage_hint) == NULL) {
        char text[sizeof error->text];
        (void)snprintf(text, sizeof text, "%s", error->text);
        return error_set(error, s, "%.*s; %s", NODE_DAMAGE_BYTES, text, node->damage_hint);
    }
    return s;
}

/* Creates and locks DIR (NODE-1), and loads or creates the identity. */
enum status node_open_dir(struct node *node, struct error *error)
{
    const char *dir = node->options.data_dir;
    if (strlen(dir) >= NODE_PATH_BYTES) {
        return error_set(error, STATUS_INVALID, "the path of the data directory is too long");
    }
    (void)snprintf(node->log_dir, sizeof node->log_dir, "%s/log", dir);
    (void)snprintf(node->store_dir, sizeof node->store_dir, "%s/store", dir);
    enum status s = create_dir(node, dir, error);
    if (s != STATUS_OK) {
        return s;
    }
    s = env_dir_lock(node->env, dir);
    if (s != STATUS_OK) {
        return error_set(error,
                         s,
                         s == STATUS_BUSY ? "%s is in use by another process; stop it first"
                                          : "%s: cannot lock the directory",
                         dir);
    }
    /* This comes first, as deleting the reserve file may make space for identity and store. */
    s = node_open_disk(node, error);
    if (s == STATUS_OK) {
        s = open_identity(node, error);
    }
    if (s == STATUS_OK) {
        node_set_damage_hint(node);
        s = create_dir(node, node->log_dir, error);
    }
    return s;
}

/* ---- the store ------------------------------------------------------------------------------- */

static enum status open_engine(struct node *node,
                               struct store_engine **out_engine,
                               struct error *error)
{
    const struct node_options *o = &node->options;
    if (o->open_engine != NULL) {
        return o->open_engine(o->open_engine_ctx, o->data_dir, out_engine, error);
    }
    struct store_rocks_options options = {
        .dir = node->store_dir,
        .cache_bytes = o->cache_memory / 2,
        .open_files = o->store_files,
        .room_bytes = disk_room(&node->disk),
    };
    enum status s = store_engine_rocks_create(&options, out_engine, error);
    if (s != STATUS_NO_SPACE) {
        return s;
    }
    /* The free space does not show a quota, so node_open_disk may have seen no need for this. */
    bool has_freed = disk_watch_release(&node->disk.watch);
    if (store_engine_rocks_remove_orphans(node->env, node->store_dir) == STATUS_OK || has_freed) {
        s = store_engine_rocks_create(&options, out_engine, error);
    }
    return s != STATUS_NO_SPACE
               ? s
               : error_set(error, s, "%s: no space is free" DISK_QUOTA_HINT, node->store_dir);
}

/*
 * Data that waits for a write-back is in memory three times: as rows, as entries and in the
 * engine's batch. So a small cache gets small write-backs, which would otherwise use more memory
 * than the cache.
 */
static uint64_t write_back_bytes(const struct node_options *o)
{
    if (o->store_write_back_bytes > 0) {
        return o->store_write_back_bytes;
    }
    uint64_t share = o->cache_memory / NODE_WRITE_BACK_PART;
    share = share > STORE_WRITE_BACK_BYTES_MIN ? share : STORE_WRITE_BACK_BYTES_MIN;
    return share < STORE_WRITE_BACK_BYTES_DEFAULT ? share : STORE_WRITE_BACK_BYTES_DEFAULT;
}

enum status node_open_store(struct node *node, struct error *error)
{
    const struct node_options *o = &node->options;
    struct store_engine *engine = NULL;
    enum status s = open_engine(node, &engine, error);
    if (s != STATUS_OK) {
        return node_add_hint(node, s, error);
    }
    ensure(engine != NULL);
    bool is_on_disk = engine->ops->may_miss;
    uint64_t bytes = write_back_bytes(o);
    struct store_options options = {
        .write_back_rows =
            is_on_disk ? bytes / STORE_WRITE_BACK_ROW_BYTES : STORE_WRITE_BACK_ROWS_MEM,
        .write_back_bytes = bytes,
        .cache_bytes = is_on_disk ? o->cache_memory / 2 : 0, /* The mem engine needs no cache. */
        .is_read = row_key_is_looked_up,
        .write_back_starts = node_write_back_starts,
        .written_back = node_written_back,
        .synced = node_synced,
        .owner = node,
        .damage_hint = node->damage_hint,
    };
    options.write_back_rows =
        o->store_write_back_rows > 0 ? o->store_write_back_rows : options.write_back_rows;
    store_init(&node->store, node->env, &options, engine);
    node->is_store_open = true;
    /* The engine may have just created its directory, and does not make that name durable. */
    s = env_dir_sync(node->env, o->data_dir);
    return s == STATUS_OK ? s : error_set(error, s, "%s: cannot sync the directory", o->data_dir);
}

/*
 * Each group now knows its generation, so the rows of other generations are dropped. So are those
 * of groups that have moved away, as the node may have died before their drop was durable.
 */
void node_finish_store(struct node *node)
{
    uint32_t first_away = 0;
    for (uint32_t g = 0; g <= node_groups(node); g++) {
        struct shard *shard = g < node_groups(node) ? node->groups[g].shard : NULL;
        if (shard == NULL && g < node_groups(node)) {
            continue;
        }
        if (first_away < g && node->identity.map != NULL) {
            shard_drop_groups(&node->store, first_away, g);
        }
        if (shard != NULL) {
            shard_drop_leftovers(shard);
        }
        first_away = g + 1;
    }
    store_ready(&node->store);
}

/* ---- the log --------------------------------------------------------------------------------- */

static void on_durable(void *owner, uint64_t batch)
{
    struct node *node = owner;
    stat_stage_add(&node->stats.stage_log, node->log.last_write_us);
    node->stats.log_batches = node->log.stats.batches;
    node->stats.log_bytes = node->log.stats.bytes;
    disk_durable(&node->disk, batch);
    for (uint32_t g = 0; g < node_groups(node) && !node->env->is_halted; g++) {
        if (node->groups[g].replica != NULL) {
            replica_durable(node->groups[g].replica, batch);
        }
    }
}

static void on_segment_ready(void *owner)
{
    struct node *node = owner;
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].replica != NULL) {
            replica_segment_ready(node->groups[g].replica);
        }
    }
}

static enum status replay(void *ctx,
                          const struct log_record *record,
                          struct bytes payload,
                          struct error *error)
{
    struct node *node = ctx;
    if (record->kind == LOG_KIND_SIGHTINGS) {
        return node_sightings_replay(node, record, payload, error);
    }
    bool is_group = record->group < node_groups(node);
    if (is_group && node->groups[record->group].replica == NULL && node->identity.map != NULL) {
        return STATUS_OK; /* The group has moved away. */
    }
    if (!is_group || node->groups[record->group].replica == NULL) {
        return error_set(error,
                         STATUS_CORRUPT,
                         "group %u is not of this node",
                         (unsigned)record->group);
    }
    enum status s = replica_replay(node->groups[record->group].replica, record, payload, error);
    if (s != STATUS_OK) {
        return s;
    }
    s = store_flush_now(&node->store);
    return s == STATUS_OK ? s : error_set(error, s, "the store could not be written");
}

/* Mixes the replica epoch into the id, so that a log from before a rebuild is refused (MOVE-1). */
static void log_owner(const struct identity *identity, uint8_t out_id[LOG_NODE_ID_BYTES])
{
    static_assert(LOG_NODE_ID_BYTES == IDENTITY_ID_BYTES, "a log's owner is a node id");
    memcpy(out_id, identity->node, LOG_NODE_ID_BYTES);
    put_u32_le(out_id, get_u32_le(out_id) ^ identity->replica_epoch);
}

enum status node_open_log(struct node *node, struct error *error)
{
    struct log_options options = {
        .dir = node->log_dir,
        .segment_bytes = node->disk.options.log_segment_bytes,
        .must_exist = node->identity.has_log,
        .group_count = node_groups(node),
        .level = node->identity.level,
    };
    log_owner(&node->identity, options.node_id);
    static const struct log_events events = {
        .durable = on_durable,
        .segment_starts = node_segment_starts,
        .segment_ready = on_segment_ready,
    };
    enum status s = log_open(&node->log, node->env, &options, replay, node, &events, node, error);
    return node_add_hint(node, s, error);
}
