/*
 * A rebuild sets a damaged node's data aside, so that it returns with new replicas (LOG-7, MOVE-1).
 * Each step is durable before the next begins:
 *
 * 1. DIR/log moves to DIR/damaged.N. A start with the old replica epoch now finds its log missing
 *    and fails (NODE-3).
 * 2. DIR/store moves there too.
 * 3. The identity is stored with the next replica epoch and without has_log. From now on the node
 *    starts with new replicas.
 *
 * After a crash at any point, the node is unchanged, or refuses to start until the rebuild is
 * repeated, or is fully rebuilt. Each directory moves in a single rename, because half a log could
 * look like a whole one.
 *
 * An operator may instead keep the data of a directory that has gone back in time. That is a single
 * write of the identity.
 */
#include "cluster/identity/rebuild.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/level.h"
#include "cluster/disk/space.h"
#include "cluster/identity/identity.h"
#include "cluster/internal.h"
#include "replication/consensus/replica.h"

#define DAMAGED_MAX 1000u
/* A restored directory does not know how often its node has started since, so it skips so many. */
#define STARTS_SKIPPED 4096u

static uint32_t replica_epoch_last(const struct identity *identity)
{
    return MAX(identity->replica_epoch, identity->replica_epoch_seen);
}

/* Lifts any ban and forgets the earlier starts, so that the next one is judged by itself. */
static void begin_lineage(struct identity *identity)
{
    uint32_t left = MAP_TENANCY_STARTS - 1 - identity->start_number % MAP_TENANCY_STARTS;
    identity->start_number += left > 2 * STARTS_SKIPPED ? STARTS_SKIPPED : 0;
    identity->lineage = (struct lineage){0};
    identity->ban = IDENTITY_BAN_NONE;
    identity->replica_epoch_seen = 0;
}

static enum status check(const struct identity *identity, const char *dir, struct error *error)
{
    if (replica_epoch_last(identity) >= REPLICA_EPOCH_MAX) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s was rebuilt too often; remove this node, and join a new one",
                         dir);
    }
    if (identity_has_spare(identity)) {
        return STATUS_OK;
    }
    return error_set(
        error,
        STATUS_INVALID,
        identity_node_count(identity) <= 1
            ? "%s: a cluster of one has no peers to be rebuilt from; restore a backup"
            : "%s: with at most two nodes that vote, the others are no majority and cannot "
              "rebuild this one; restore a backup, or make one from another with dougong rescue",
        dir);
}

static enum status open_identity(struct env *env,
                                 const char *dir,
                                 struct identity *out_identity,
                                 struct error *error)
{
    if (strlen(dir) + strlen("/damaged.1000/store") >= DISK_PATH_BYTES) {
        return error_set(error, STATUS_INVALID, "the path of the data directory is too long");
    }
    /* Load before locking, so that nothing is created in a directory that belongs to no node. */
    enum status s = identity_load(env, dir, LEVEL_NEWEST, out_identity, error);
    if (s == STATUS_NOT_FOUND) {
        return error_set(error, s, "%s has no file named node: it is not a node's directory", dir);
    }
    if (s != STATUS_OK) {
        return s;
    }
    identity_deinit(out_identity);
    s = env_dir_lock(env, dir);
    if (s != STATUS_OK) {
        return error_set(error,
                         s,
                         s == STATUS_BUSY ? "%s is in use by another process; stop the node first"
                                          : "%s: cannot lock the directory",
                         dir);
    }
    /* Load again, now that the lock keeps the identity from changing. */
    return identity_load(env, dir, LEVEL_NEWEST, out_identity, error);
}

/* The move is durable on return. A missing directory was moved earlier or never created. */
static enum status move_aside(struct env *env,
                              const char *dir,
                              const char *aside,
                              const char *name,
                              struct error *error)
{
    char from[DISK_PATH_BYTES];
    char to[DISK_PATH_BYTES];
    disk_path(from, dir, name);
    disk_path(to, aside, name);
    enum status s = env_file_rename(env, from, to);
    if (s == STATUS_NOT_FOUND) {
        return STATUS_OK;
    }
    if (s == STATUS_OK) {
        s = env_dir_sync(env, aside);
    }
    if (s == STATUS_OK) {
        s = env_dir_sync(env, dir);
    }
    return s == STATUS_OK ? s : error_set(error, s, "%s: cannot be moved to %s", from, aside);
}

/* Each rebuild gets its own directory, so that nothing is ever overwritten. */
static enum status move_data(struct env *env,
                             const char *dir,
                             const char *kind,
                             const struct identity *identity,
                             char out_aside[DISK_PATH_BYTES],
                             struct error *error)
{
    enum status s = STATUS_EXISTS;
    for (unsigned n = 1; n <= DAMAGED_MAX && s == STATUS_EXISTS; n++) {
        char name[sizeof "replaced.1000"];
        (void)snprintf(name, sizeof name, "%s.%u", kind, n);
        disk_path(out_aside, dir, name);
        s = env_dir_create(env, out_aside);
    }
    if (s == STATUS_OK) {
        s = env_dir_sync(env, dir);
    }
    if (s != STATUS_OK) {
        return error_set(error, s, "%s: cannot make the directory", out_aside);
    }
    /* Encrypted files must never lie there without their data key. */
    s = identity->data_key.is_set ? identity_store(env, out_aside, identity, error) : s;
    s = s == STATUS_OK ? move_aside(env, dir, out_aside, "log", error) : s;
    return s == STATUS_OK ? move_aside(env, dir, out_aside, "store", error) : s;
}

enum status node_set_aside(struct env *env,
                           const char *data_dir,
                           const struct identity *identity,
                           struct error *error)
{
    char aside[DISK_PATH_BYTES];
    enum status s = move_data(env, data_dir, "replaced", identity, aside, error);
    if (s == STATUS_OK) {
        s = identity_store(env, aside, identity, error);
    }
    if (s == STATUS_OK) {
        env_log(env,
                ENV_LEVEL_WARNING,
                "replaced node=%" PRIu32 " moved_to=%s: delete that once the cluster is healthy",
                identity->number,
                aside);
    }
    return s;
}

static enum status demand_key(struct env *env, const char *dir, struct error *error)
{
    char path[DISK_PATH_BYTES];
    struct env_file *file = NULL;
    disk_path(path, dir, NEEDS_KEY_FILE);
    enum status s = env_file_open(env, path, ENV_OPEN_CREATE, &file);
    if (s == STATUS_OK) {
        env_file_close(env, file);
    }
    s = s == STATUS_OK || s == STATUS_EXISTS ? env_dir_sync(env, dir) : s;
    return s == STATUS_OK ? s : error_set(error, s, "%s: cannot be made", path);
}

enum status node_rebuild(struct env *env, const char *data_dir, struct error *error)
{
    struct identity identity = {0};
    char aside[DISK_PATH_BYTES];
    enum status s = open_identity(env, data_dir, &identity, error);
    if (s == STATUS_OK) {
        s = check(&identity, data_dir, error);
    }
    if (s == STATUS_OK) {
        s = move_data(env, data_dir, "damaged", &identity, aside, error);
    }
    /*
     * The data key goes with the files that it opens, and the next start draws another. So this
     * needs no secret, which may be lost or have leaked.
     */
    if (s == STATUS_OK && identity.data_key.is_set) {
        s = demand_key(env, data_dir, error);
        identity.data_key = (struct data_key){0};
    }
    /* An unformed node has not voted (NODE-5), so it has nothing to forget. It keeps replica epoch
     * 0, which the groups' initial configurations name. */
    if (identity.is_formed) {
        identity.replica_epoch = replica_epoch_last(&identity) + 1;
        begin_lineage(&identity);
    }
    identity.has_log = false;
    if (s == STATUS_OK) {
        s = identity_store(env, data_dir, &identity, error);
    }
    identity_deinit(&identity);
    if (s == STATUS_OK) {
        env_log(env,
                ENV_LEVEL_INFO,
                "rebuild data=%s moved_to=%s node=%" PRIu32 " life=%" PRIu32,
                data_dir,
                aside,
                identity.number,
                identity.replica_epoch);
    }
    return s;
}

static const char *objection_to_waiver(const struct identity *identity)
{
    if (identity->level < LEVEL_LINEAGE) {
        return "is of an earlier level and was not refused yet; start it first";
    }
    if (identity->replica_epoch_seen > identity->replica_epoch) {
        return "is older than a rebuild of its node, so its replicas belong to no group; leave out "
               "--keep-data";
    }
    bool is_copy = identity->ban == IDENTITY_BAN_OUTDATED || identity->ban == IDENTITY_BAN_TWIN;
    if (is_copy && identity_node_count(identity) == 1) {
        return "is from when its node was alone, and would contradict the others; empty it and "
               "start it with --join";
    }
    /* A sole voter elects itself, so it would write other entries under the terms that it lost. */
    if (is_copy && identity->map != NULL && map_count_voting_nodes(identity->map) == 1 &&
        map_has_voting_node(identity->map, identity->number)) {
        return "is from when only its node voted, and would contradict the others; restore a "
               "backup, or make one from another node with dougong rescue";
    }
    return NULL;
}

enum status node_waive(struct env *env,
                       const char *data_dir,
                       struct data_secret secret,
                       struct error *error)
{
    struct identity identity = {0};
    enum status s = open_identity(env, data_dir, &identity, error);
    s = s == STATUS_OK ? identity_unlock(&identity, data_dir, secret, error) : s;
    const char *objection = s == STATUS_OK ? objection_to_waiver(&identity) : NULL;
    if (objection != NULL) {
        s = error_set(error, STATUS_INVALID, "%s %s", data_dir, objection);
    }
    if (s == STATUS_OK) {
        begin_lineage(&identity);
        identity.lineage.waived = identity.start_number;
        s = identity_store(env, data_dir, &identity, error);
    }
    identity_deinit(&identity);
    return s;
}

enum status node_rekey(struct env *env,
                       const char *data_dir,
                       struct data_secret secret,
                       struct data_secret new_secret,
                       struct error *error)
{
    ensure(secret.bytes.size > 0 && new_secret.bytes.size > 0);
    struct identity identity = {0};
    enum status s = open_identity(env, data_dir, &identity, error);
    if (s != STATUS_OK) {
        return s;
    }
    s = identity_unlock(&identity, data_dir, secret, error);
    /* An earlier call may have renamed the file without making that durable. */
    if (s == STATUS_INVALID) {
        s = identity_unlock(&identity, data_dir, new_secret, error);
    }
    if (s == STATUS_OK) {
        data_key_wrap(&identity.data_key, env, new_secret);
        s = identity_store(env, data_dir, &identity, error);
    }
    identity_deinit(&identity);
    return s;
}
