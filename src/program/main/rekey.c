/* `dougong rekey` gives the directories of a stopped server another secret. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "adapters/uv/uv_env.h"
#include "base/level.h"
#include "cluster/cluster.h"
#include "cluster/identity/rebuild.h"
#include "program/main/siblings/directories.h"
#include "program/main/verbs.h"
#include "program/verbs/files/key_file.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"

struct rekey {
    struct key_file key;
    struct key_file new_key;
    unsigned done; /* directories that have the new key */
};

/* A directory without a data key is passed over, as that of a sibling that was just rebuilt. */
static enum status rekey_dir(struct rekey *r, const char *dir, struct error *error)
{
    struct uv_env *env = uv_env_create();
    struct identity identity = {0};
    enum status s = identity_load(uv_env_port(env), dir, LEVEL_NEWEST, &identity, error);
    struct data_secret secret = {.bytes = r->key.secret};
    struct data_secret new_secret = {.bytes = r->new_key.secret};
    bool has_old = s == STATUS_OK && identity_unlock(&identity, dir, secret, error) == STATUS_OK;
    identity_deinit(&identity);
    if (identity.data_key.is_set) {
        s = node_rekey(uv_env_port(env), dir, has_old ? secret : new_secret, new_secret, error);
        if (s == STATUS_OK) {
            (void)printf(has_old ? "%s has the new key.\n"
                                 : "%s already had the key that was given as the new one. The "
                                   "other key does not open it.\n",
                         dir);
            r->done++;
        }
    }
    uv_env_destroy(env);
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

/* The old key would still open what was set aside. That may also have an even older one. */
static enum status rekey_aside(struct rekey *r, const char *dir, struct error *error)
{
    DIR *listing = opendir(dir);
    if (listing == NULL) {
        return errno == ENOENT ? STATUS_OK
                               : error_set(error, STATUS_IO, "%s: %s", dir, strerror(errno));
    }
    enum status s = STATUS_OK;
    for (const struct dirent *e; s == STATUS_OK && (e = readdir(listing)) != NULL;) {
        char path[PATH_MAX + sizeof e->d_name];
        (void)snprintf(path, sizeof path, "%s/%s", dir, e->d_name);
        bool is_aside = strstr(e->d_name, "damaged.") == e->d_name ||
                        strstr(e->d_name, "replaced.") == e->d_name;
        s = is_aside && strlen(path) < NODE_PATH_BYTES ? rekey_dir(r, path, error) : STATUS_OK;
        if (s != STATUS_OK && s != STATUS_IO && s != STATUS_NO_SPACE) {
            usage_warn("%s keeps its key: %s", path, error->text);
            s = STATUS_OK;
        }
    }
    (void)closedir(listing);
    return s;
}

static enum status rekey_server(struct rekey *r, const char *server_dir, struct error *error)
{
    char dir[PATH_MAX];
    uint32_t count = sibling_dir_count(server_dir);
    for (uint32_t i = 0; i < count; i++) {
        sibling_dir(server_dir, i, dir);
        if (strlen(dir) >= NODE_PATH_BYTES) {
            return error_set(error, STATUS_INVALID, "the path of the data directory is too long");
        }
        if (uv_dir_is_locked(dir)) {
            return error_set(error, STATUS_BUSY, "%s is in use; stop the node first", dir);
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        sibling_dir(server_dir, i, dir);
        enum status s = rekey_dir(r, dir, error);
        s = s == STATUS_OK ? rekey_aside(r, dir, error) : s;
        if (s != STATUS_OK) {
            return r->done > 0 || s == STATUS_IO
                       ? error_advise(error, s, "keep both keys, and run this again")
                       : s;
        }
    }
    return r->done > 0 ? STATUS_OK
                       : error_set(error,
                                   STATUS_INVALID,
                                   "%s is not an encrypted node's directory",
                                   server_dir);
}

int rekey_run(struct command_line *line)
{
    struct options_rekey o;
    struct rekey r = {0};
    struct error *error = &line->error;
    enum status s = options_parse_rekey(line, &o);
    s = s == STATUS_OK ? key_file_fetch(&r.key, "data-key", &o.data_key, error) : s;
    s = s == STATUS_OK ? key_file_fetch(&r.new_key, "new-key", &o.new_key, error) : s;
    s = s == STATUS_OK ? key_file_prove(&r.new_key, "new-key", &o.new_key, error) : s;
    if (s == STATUS_OK && bytes_equal(r.key.secret, r.new_key.secret)) {
        s = error_set(error, STATUS_INVALID, "the new key is the same as the old one");
    }
    if (s != STATUS_OK) {
        return s == STATUS_INVALID ? usage_refuse(error) : usage_exit_status(s, error);
    }
    usage_note_repeated(line->repeated);
    const char *dir = rebuild_drop_root(o.data);
    s = dir != NULL ? rekey_server(&r, dir, error)
                    : error_set(error,
                                STATUS_IO,
                                "%s: cannot act as its owner: %s",
                                o.data,
                                strerror(errno));
    return usage_exit_status(s, error);
}
