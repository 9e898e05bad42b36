/*
 * `dougong init` lets founders with --await-init found their cluster (MOVE-13). Such a node has no
 * port for clients and no users yet, so the order is a file in its directory, and DIR/node is the
 * answer. The node removes the file at once, so no order outlasts this command.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "adapters/uv/uv_env.h"
#include "base/level.h"
#include "base/units.h"
#include "cluster/disk/space.h"
#include "cluster/identity/identity.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"

#define LOOK_MS 50u

/* Returns OK once the cluster can replace a founder, and BUSY with the reason until then. */
static enum status look(struct env *env, const char *dir, bool *out_waits, struct error *error)
{
    struct identity identity = {0};
    enum status s = identity_load(env, dir, LEVEL_NEWEST, &identity, error);
    bool has_map = identity.map != NULL;
    identity_deinit(&identity);
    *out_waits = s == STATUS_OK && identity.number == 0;
    if (s == STATUS_NOT_FOUND) {
        return error_set(error, STATUS_BUSY, "no node has started on %s; check --data", dir);
    }
    if (s != STATUS_OK) {
        return s;
    }
    if (identity.has_joined && identity_id_is_set(identity.cluster)) {
        return has_map ? STATUS_EXISTS
                       : error_set(error, STATUS_INVALID, "%s " IDENTITY_KNOWS_CLUSTER, dir);
    }
    if (has_map) {
        return STATUS_OK;
    }
    return error_set(error,
                     STATUS_BUSY,
                     "the cluster has not formed. The node on %s must be in its --cluster, and all "
                     "of those must run with new directories; see their logs",
                     dir);
}

static enum status write_order(struct env *env, const char *path, struct error *error)
{
    struct env_file *file = NULL;
    enum status s = env_file_open(env, path, ENV_OPEN_CREATE, &file);
    if (s == STATUS_OK) {
        env_file_close(env, file);
    } else if (s != STATUS_EXISTS) {
        return error_set(error, s, "%s: cannot write; run this as the user of the node", path);
    }
    return STATUS_OK;
}

/* Returns EXISTS if there was nothing to found. */
static enum status found(struct env *env, const struct options_init *o, struct error *error)
{
    char path[DISK_PATH_BYTES];
    bool waits = false;
    if (strlen(o->data) + sizeof "/" IDENTITY_INIT_FILE > sizeof path) {
        return error_set(error, STATUS_INVALID, "the path of the data directory is too long");
    }
    disk_path(path, o->data, IDENTITY_INIT_FILE);
    enum status s = look(env, o->data, &waits, error);
    if (s == STATUS_OK) {
        return STATUS_EXISTS;
    }
    for (uint32_t ms = 0; s == STATUS_BUSY && ms < o->timeout_ms; ms += LOOK_MS) {
        s = waits ? write_order(env, path, error) : STATUS_OK;
        (void)usleep(LOOK_MS * MS_US);
        s = s == STATUS_OK ? look(env, o->data, &waits, error) : s;
    }
    (void)unlink(path);
    return s;
}

int init_run(struct command_line *line)
{
    struct options_init options;
    if (options_parse_init(line, getenv("DOUGONG_DATA"), &options) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    struct uv_env *env = uv_env_create();
    enum status s = found(uv_env_port(env), &options, &line->error);
    uv_env_destroy(env);
    if (s != STATUS_OK && s != STATUS_EXISTS) {
        return usage_exit_status(s, &line->error);
    }
    (void)puts(s == STATUS_OK ? "The cluster is founded." : "The cluster exists already.");
    return EXIT_SUCCESS;
}
