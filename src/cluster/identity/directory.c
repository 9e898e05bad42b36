/* This file opens DIR/node, or creates it, and counts the start in it. */
#include <inttypes.h>
#include <stdio.h>

#include "base/config/address.h"
#include "cluster/disk/space.h"
#include "cluster/identity/rebuild.h"
#include "cluster/internal.h"
#include "planning/placement/planner.h"

static void new_id(struct env *env, uint8_t out_id[IDENTITY_ID_BYTES])
{
    for (unsigned half = 0; half < 2; half++) {
        uint64_t random = env_random(env);
        memcpy(out_id + 8 * half, &random, sizeof random);
    }
}

static enum status read_flags(struct cluster *c, struct bootstrap_flags *out, struct error *error)
{
    const struct cluster_options *o = &c->options;
    *out = (struct bootstrap_flags){.initial_members = o->initial_members,
                                    .number = 1,
                                    .groups = o->groups};
    if (o->initial_members != NULL && o->peer_listen != NULL) {
        out->number = bootstrap_place(o->initial_members, o->peer_listen);
    }
    return bootstrap_check_list(o->initial_members, o->peer_listen, error);
}

/* A guest with --auto-join need not be in its --cluster, but may come to found with that list. */
static enum status check_guest_list(const struct cluster_options *o, struct error *error)
{
    return bootstrap_check_list(o->initial_members, NULL, error);
}

/* Returns true if two lists of founders differ only where one of them has a host name. */
static bool is_respelled(const char *a, const char *b)
{
    while (a != NULL && b != NULL) {
        struct bytes x = bootstrap_take_address(&a);
        struct bytes y = bootstrap_take_address(&b);
        bool has_name =
            address_host_is_name(address_host(x)) || address_host_is_name(address_host(y));
        if (address_port(x) != address_port(y) || (!has_name && !bytes_equal(x, y))) {
            return false;
        }
    }
    return a == NULL && b == NULL;
}

/* Once the map has the addresses, a node may come back under one that --cluster does not list. */
static enum status check_flags(struct cluster *c, struct error *error)
{
    const struct cluster_options *o = &c->options;
    const struct identity *identity = &c->identity;
    enum status s = o->is_auto_join ? check_guest_list(o, error) : STATUS_OK;
    if (s != STATUS_OK || (identity->has_joined && o->is_auto_join)) {
        return s;
    }
    if (identity->has_joined && o->initial_members != NULL) {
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
    s = read_flags(c, &flags, error);
    if (identity->map != NULL &&
        (s != STATUS_OK || o->initial_members == NULL || o->join != NULL)) {
        flags.number = identity->number;
        s = STATUS_OK;
    }
    if (o->join != NULL && o->initial_members == NULL) {
        flags.initial_members = identity->initial_members;
    }
    if (identity->map != NULL && o->initial_members != NULL &&
        is_respelled(o->initial_members, identity->initial_members)) {
        flags.initial_members = identity->initial_members;
    }
    return s == STATUS_OK ? bootstrap_check_flags(identity, &flags, error) : s;
}

/* The data key is durable before anything is encrypted with it. */
static enum status store_with_new_key(struct cluster *c, struct error *error)
{
    data_key_draw(&c->identity.data_key, c->env, c->options.data_secret);
    return identity_store(c->env, c->options.data_dir, &c->identity, error);
}

/* A node that joins keeps its id from the start, so that asking again admits no second node. */
static enum status create_identity(struct cluster *c, struct error *error)
{
    const struct cluster_options *o = &c->options;
    struct bootstrap_flags flags;
    if (o->join != NULL && (o->initial_members != NULL || o->groups != 0)) {
        return error_set(error,
                         STATUS_INVALID,
                         "a node that joins founds nothing; leave out --cluster and --groups");
    }
    bool is_guest = o->join != NULL || o->is_auto_join;
    enum status s = is_guest ? check_guest_list(o, error) : read_flags(c, &flags, error);
    if (s != STATUS_OK) {
        return s;
    }
    uint8_t node_id[IDENTITY_ID_BYTES];
    uint8_t cluster_id[IDENTITY_ID_BYTES];
    new_id(c->env, node_id);
    new_id(c->env, cluster_id);
    if (is_guest) {
        struct identity guest = {.has_joined = true, .level = LEVEL_MAP};
        memcpy(guest.cluster, c->identity.cluster, IDENTITY_ID_BYTES); /* set if it starts over */
        memcpy(guest.node, node_id, IDENTITY_ID_BYTES);
        c->identity = guest;
    } else {
        bootstrap_identity(&c->identity, &flags, node_id, cluster_id);
    }
    if (o->is_non_voting && !is_guest &&
        identity_initial_member_count(&c->identity) <= PLANNER_COPIES) {
        return error_set(error,
                         STATUS_INVALID,
                         "a founder with --non-voting needs three others that vote; found the "
                         "cluster without this node, and start it with --join");
    }
    return store_with_new_key(c, error);
}

static void note_file(void *ctx, const char *name)
{
    (void)name;
    *(bool *)ctx = true;
}

static bool has_files(const struct cluster *c, const char *name)
{
    char path[DISK_PATH_BYTES];
    disk_path(path, c->options.data_dir, name);
    bool has_file = false;
    enum status s = env_dir_list(c->env, path, note_file, &has_file);
    return s == STATUS_OK ? has_file : s != STATUS_NOT_FOUND;
}

/* A start that has failed may have left plain files, although has_log is not set yet (SEAL-1). */
static bool becomes_encrypted(const struct cluster *c)
{
    return c->options.data_secret.bytes.size > 0 && !c->identity.data_key.is_set &&
           !c->identity.has_log && !has_files(c, "log") && !has_files(c, "store");
}

static enum status check_may_be_plain(const struct cluster *c, struct error *error)
{
    char path[DISK_PATH_BYTES];
    struct env_file *file = NULL;
    disk_path(path, c->options.data_dir, NEEDS_KEY_FILE);
    if (env_file_open(c->env, path, ENV_OPEN_READ, &file) != STATUS_OK) {
        return STATUS_OK;
    }
    env_file_close(c->env, file);
    return error_set(error,
                     STATUS_INVALID,
                     "this node was encrypted before its rebuild; give it a key with "
                     "--data-key-file or --data-key-command, or delete %s to store plain data",
                     path);
}

enum status cluster_read_identity(struct cluster *c, struct error *error)
{
    const char *dir = c->options.data_dir;
    struct identity *identity = &c->identity;
    enum status s = identity_load(c->env, dir, c->options.level_newest, identity, error);
    if (s == STATUS_OK && !becomes_encrypted(c)) {
        s = identity_unlock(identity, dir, c->options.data_secret, error);
    }
    if (s == STATUS_OK && !identity->has_log && c->options.data_secret.bytes.size == 0) {
        s = check_may_be_plain(c, error);
    }
    if (s != STATUS_OK) {
        return s;
    }
    bool is_dismissed =
        identity->map != NULL && cluster_is_dismissed(identity->map, identity->number);
    if (is_dismissed && c->options.rejoins) {
        identity->ban = IDENTITY_BAN_REPLACED;
        identity->level = MAX(identity->level, (uint32_t)LEVEL_STAND_INS);
    }
    if (identity->ban == IDENTITY_BAN_REPLACED && c->options.is_auto_join) {
        return check_guest_list(&c->options, error);
    }
    if (is_dismissed) {
        return error_set(error,
                         STATUS_INVALID,
                         "node %" PRIu32 " " REFUSAL_WAS_REMOVED,
                         identity->number);
    }
    if (identity->ban != IDENTITY_BAN_NONE) {
        cluster_set_damage_hint(c);
        return cluster_ban_error(c, identity->ban, error);
    }
    return check_flags(c, error);
}

/* Under a new data key, a sound store would be reported as damaged. */
static enum status check_key_is_not_lost(const struct cluster *c, struct error *error)
{
    char path[DISK_PATH_BYTES];
    struct env_file *file = NULL;
    disk_path(path, c->options.data_dir, "store/CURRENT");
    if (c->options.data_secret.bytes.size == 0 ||
        env_file_open(c->env, path, ENV_OPEN_READ, &file) != STATUS_OK) {
        return STATUS_OK;
    }
    env_file_close(c->env, file);
    return error_set(error,
                     STATUS_CORRUPT,
                     "%s/node is missing, and the store cannot be opened without it; put it back, "
                     "or empty the directory",
                     c->options.data_dir);
}

enum status cluster_open_identity(struct cluster *c, struct error *error)
{
    if (!identity_id_is_set(c->identity.node)) {
        enum status s = check_key_is_not_lost(c, error);
        return s == STATUS_OK ? create_identity(c, error) : s;
    }
    if (c->identity.ban == IDENTITY_BAN_REPLACED) {
        reached("node: a directory starts over");
        enum status s = node_set_aside(c->env, c->options.data_dir, &c->identity, error);
        identity_deinit(&c->identity);
        return s == STATUS_OK ? create_identity(c, error) : s;
    }
    bool lacks_key = c->options.data_secret.bytes.size > 0 && !c->identity.data_key.is_set;
    return lacks_key ? store_with_new_key(c, error) : STATUS_OK;
}

void cluster_store_guest(struct cluster *c)
{
    struct error error;
    ensure(c->identity.number == 0);
    if (identity_store(c->env, c->options.data_dir, &c->identity, &error) != STATUS_OK) {
        env_halt(c->env, "%s", error.text);
    }
}

void cluster_renew_guest(struct cluster *c)
{
    new_id(c->env, c->identity.node);
    memcpy(c->profile.id, c->identity.node, IDENTITY_ID_BYTES);
    peers_set_id(c->peers, c->identity.node);
    cluster_store_guest(c);
}

/* A rebuild needs at least three nodes, so that the others are a majority (rebuild.c). */
void cluster_set_damage_hint(struct cluster *c)
{
    bool can_rebuild = identity_has_spare(&c->identity);
    if (!can_rebuild && identity_node_count(&c->identity) > 1) {
        (void)snprintf(c->damage_hint,
                       sizeof c->damage_hint,
                       "restore a backup, or make one from the other node with dougong rescue");
        return;
    }
    (void)snprintf(c->damage_hint,
                   sizeof c->damage_hint,
                   can_rebuild ? "rebuild this node from its peers: dougong rebuild --data %s"
                               : "restore a backup of %s",
                   c->options.data_dir);
}

enum status cluster_raise_start_number(struct cluster *c, struct error *error)
{
    if (c->identity.start_number >= map_start_ceiling(map_node(c->map, c->identity.number))) {
        return error_set(error,
                         STATUS_INVALID,
                         "this node was started too often; remove it, and join a new one");
    }
    ensure(c->identity.data_key.is_unwrapped == (c->options.data_secret.bytes.size > 0));
    c->identity.start_number++;
    lineage_add(&c->identity.lineage,
                c->identity.start_number,
                lineage_stamp(env_wall_ms(c->env), env_random(c->env)),
                log_batch_reached(c->log));
    c->identity.has_log = true;
    return identity_store(c->env, c->options.data_dir, &c->identity, error);
}
