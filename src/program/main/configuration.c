#include "program/main/configuration.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "adapters/uv/uv_env.h"
#include "adapters/uv/uv_log.h"
#include "base/config/options_siblings.h"
#include "base/env/shares.h"
#include "base/level.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "cluster/identity/identity.h"
#include "command/admin/settings_table.h"
#include "program/main/cores.h"
#include "program/main/memory.h"
#include "program/main/siblings/directories.h"
#include "program/main/siblings/room.h"
#include "program/verbs/exit.h"
#include "program/verbs/files/descriptor.h"
#include "program/verbs/files/password.h"
#include "program/verbs/usage.h"
#include "security/acl/password.h"

/* ---- the machine ----------------------------------------------------------------------------- */

static enum status read_file(const char *path, struct buf *out, struct error *error)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    enum status s = STATUS_OK;
    if (fd < 0 || !descriptor_read(fd, DESCRIPTOR_NEXT, buf_room(out), out)) {
        s = errno == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
        (void)error_set(error, s, "%s", strerror(errno));
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return s;
}

/* A directory that cannot be read may hold the file with the password. */
static int is_fatal(const char *path, int code)
{
    (void)path;
    return code != ENOENT && code != ENOTDIR;
}

static enum status expand(const char *pattern, struct buf *out, struct error *error)
{
    glob_t found = {0};
    int result = glob(pattern, 0, is_fatal, &found);
    for (size_t i = 0; result == 0 && i < found.gl_pathc; i++) {
        buf_append(out, found.gl_pathv[i], strlen(found.gl_pathv[i]) + 1);
    }
    globfree(&found);
    return result == 0 || result == GLOB_NOMATCH
               ? STATUS_OK
               : error_set(error, STATUS_IO, "a directory cannot be read");
}

static bool is_hash_of(const char *hash, const char *password)
{
    struct digest digest = password_digest(bytes_of_text(password));
    char text[2 * DIGEST_BYTES + 1];
    for (size_t i = 0; i < DIGEST_BYTES; i++) {
        (void)snprintf(text + 2 * i, sizeof text - 2 * i, "%02x", digest.bytes[i]);
    }
    return strcmp(hash, text) == 0;
}

static bool has_address(const char *address)
{
    return uv_address_check(address, NULL) != STATUS_NOT_FOUND;
}

/* Links stay as they are, because Kubernetes replaces their targets. */
static char *absolute(const char *path)
{
    char here[PATH_MAX];
    bool is_joined = path[0] != '/' && getcwd(here, sizeof here) != NULL;
    size_t size = sizeof here + strlen(path) + 1;
    char *whole = mem_alloc(size);
    (void)snprintf(whole,
                   size,
                   "%s%s%s",
                   is_joined ? here : "",
                   is_joined && here[1] != '\0' ? "/" : "",
                   path);
    return whole;
}

bool configuration_is_new(const struct configuration *c)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" IDENTITY_FILE, c->options.node.data_dir);
    return access(path, F_OK) != 0;
}

void configuration_drop_variables(void)
{
    char **kept = environ;
    for (char **entry = environ; *entry != NULL; entry++) {
        if (sources_is_variable(*entry)) {
            usage_warn("%.*s is ignored; only `dougong server` reads it",
                       (int)strcspn(*entry, "="),
                       *entry);
        } else {
            *kept++ = *entry;
        }
    }
    *kept = NULL;
}

/* ---- loading --------------------------------------------------------------------------------- */

static void say(bool is_error, const char *text)
{
    if (is_error) {
        usage_error("%s", text);
    } else {
        usage_warn("%s", text);
    }
}

static enum env_level level_of(const char *name)
{
    if (strcmp(name, "notice") == 0) {
        return ENV_LEVEL_INFO;
    }
    if (strcmp(name, "warning") == 0) {
        return ENV_LEVEL_WARNING;
    }
    return strcmp(name, "nothing") == 0 ? ENV_LEVEL_ERROR : ENV_LEVEL_DEBUG;
}

static void take_maxmemory(struct configuration *c)
{
    static const char *const names[EVICT_FIELD_COUNT] = {
        "maxmemory",
        "maxmemory-policy",
        "maxmemory-databases",
        "history-time",
        "history-size",
        "history-value-bytes",
    };
    const struct options *o = &c->options;
    enum evict_policy policy = EVICT_NOEVICTION;
    bool is_known = evict_policy_parse(bytes_of_text(o->maxmemory_policy), &policy);
    ensure(is_known);
    const uint64_t values[EVICT_FIELD_COUNT] = {
        o->maxmemory,
        policy,
        o->maxmemory_mask,
        o->history_ms,
        o->history_size,
        o->history_value_bytes,
    };
    for (enum evict_field f = 0; f < EVICT_FIELD_COUNT; f++) {
        enum source source = sources_source_of(c->sources, names[f]);
        if (source != SOURCE_DEFAULT) {
            evict_change_set(&c->maxmemory, f, values[f]);
        }
        c->is_maxmemory_flag =
            c->is_maxmemory_flag || (source == SOURCE_FLAG && f < EVICT_FIELD_HISTORY_MS);
    }
}

static enum status count_siblings(struct configuration *c, struct error *error)
{
    struct options *o = &c->options;
    char last[PATH_MAX];
    bool is_auto = o->node_count == 0;
    uint32_t wanted = is_auto ? cores_nodes(cores_usable()) : o->node_count;
    uint32_t found = sibling_dir_count(o->node.data_dir);
    uint32_t by_memory = sibling_room_in_memory(o, wanted, found);
    o->node_count = sibling_room_on_disk(o, by_memory, found);
    c->supervision.lacks_disk = o->node_count < by_memory;
    if (c->supervision.lacks_disk || (by_memory < wanted && !is_auto)) {
        c->supervision.nodes_wanted = wanted;
        usage_warn("--nodes: the %s has room for %u of %u nodes, so no more are started",
                   c->supervision.lacks_disk ? "disk" : "memory",
                   (unsigned)o->node_count,
                   (unsigned)wanted);
    }
    c->siblings = MAX(o->node_count, found);
    if (c->siblings == 1) {
        return STATUS_OK;
    }
    sibling_dir(o->node.data_dir, c->siblings - 1, last);
    if (strlen(last) >= NODE_PATH_BYTES) {
        return error_set(error, STATUS_INVALID, "the path of the data directory is too long");
    }
    if (found > o->node_count) {
        usage_warn("--nodes is %u, so the further nodes in %s are to be drained and removed",
                   (unsigned)o->node_count,
                   o->node.data_dir);
    }
    return options_check_siblings(o, c->siblings, error);
}

/* A server that only loopback reaches shares its machine with its clients, or with other nodes. */
static uint64_t default_cache(const struct options *o, uint64_t all)
{
    uint64_t shared = o->node_count * memory_of_cache(all / o->node_count);
    bool is_dedicated =
        o->node.memory_limit <= all || (options_serve_network(o) && memory_is_mostly_unused());
    return is_dedicated ? MAX(shared, memory_of_dedicated_cache(all)) : shared;
}

static void divide_memory(struct configuration *c)
{
    struct options *o = &c->options;
    uint64_t all = memory_of_machine();
    if (o->node.memory_limit == 0) {
        o->node.memory_limit = memory_of_container();
    } else if (all == 0 || o->node.memory_limit < all) {
        all = o->node.memory_limit;
    }
    if (o->node.buffer_memory == 0) {
        o->node.buffer_memory = all / SHARE_BUFFERS;
    }
    uint64_t clients = memory_shared_bytes(o->node.memory_limit) / SHARE_CLIENTS;
    if (clients > 0 && sources_source_of(c->sources, "maxclients") == SOURCE_DEFAULT) {
        o->node.max_clients = (uint32_t)MIN(o->node.max_clients, clients);
    }
    o->node.cache_memory = o->node.cache_memory > 0 ? memory_of_wanted_cache(o->node.cache_memory)
                                                    : default_cache(o, all);
}

/* Files in /proc have no size, and a pipe must keep its bytes. */
static bool is_empty_file(const char *path)
{
    struct stat about;
    struct error ignored;
    struct buf first = buf_empty(1);
    bool is_empty = stat(path, &about) == 0 && S_ISREG(about.st_mode) &&
                    read_file(path, &first, &ignored) == STATUS_OK && first.size == 0;
    buf_deinit(&first);
    return is_empty;
}

/*
 * A service is not restarted after EXIT_USAGE. But a file with a secret may lie on a volume that
 * comes late, or an agent may be about to write it.
 */
static int status_for_secret(const struct configuration *c, const char *path)
{
    bool may_come = path != NULL && (access(path, R_OK) != 0 || is_empty_file(path));
    return may_come && !c->options.only_checks ? EXIT_FAILURE : EXIT_USAGE;
}

static int refuse(const struct configuration *c, struct error *error, int exit_status)
{
    sources_locate(c->sources, error);
    say(true, error->text);
    return exit_status;
}

static int read_password(const struct configuration *c,
                         const char *option,
                         const char *path,
                         char out_password[LIMIT_PASSWORD_BYTES + 1])
{
    struct error error;
    int if_failed = status_for_secret(c, path); /* Afterwards the file may just have come. */
    return path == NULL || password_read(option, path, out_password, &error) == STATUS_OK
               ? EXIT_SUCCESS
               : refuse(c, &error, if_failed);
}

int configuration_load(struct configuration *c, int arg_count, char **args)
{
    *c = (struct configuration){.settings = SETTINGS_DEFAULT};
    service_manager_init(&c->manager);
    const struct sources_host host = {
        .variables = environ,
        .read = read_file,
        .expand = expand,
        .is_hash_of = is_hash_of,
        .has_address = has_address,
        .preset = setting_preset,
        .setting_name = setting_name_at,
        .settings = &c->settings,
    };
    struct options *o = &c->options;
    c->sources = sources_read(&host, arg_count, args, o);
    password_hide(arg_count, args);
    if (strcmp(o->log_format, "json") == 0) {
        uv_log_use_json();
    }
    sources_each_note(c->sources, say);
    if (sources_have_failed(c->sources)) {
        return EXIT_USAGE;
    }
    for (const struct setting *s = setting_table; s->name != NULL; s++) {
        if (s->change == SETTING_LIVE && sources_source_of(c->sources, s->name) != SOURCE_DEFAULT) {
            c->settings.given |= SETTINGS_BIT(s->offset); /* Some settings are options too. */
        }
    }
    struct error error;
    enum status s = configuration_is_new(c) ? options_check_founder(o, &error) : STATUS_OK;
    s = s == STATUS_OK ? count_siblings(c, &error) : s;
    int status = s == STATUS_OK
                     ? read_password(c, "--requirepass-file", o->requirepass_file, o->requirepass)
                     : refuse(c, &error, EXIT_USAGE);
    if (status == EXIT_SUCCESS) {
        status = read_password(c,
                               "--sentinel-requirepass-file",
                               o->sentinel_requirepass_file,
                               o->sentinel_requirepass);
    }
    if (status != EXIT_SUCCESS) {
        return status;
    }
    usage_note_repeated(o->repeated);
    usage_note_small_sizes(&o->small_sizes);
    divide_memory(c);
    if (o->io_threads == 0) {
        o->io_threads = o->node_count * cores_io_threads(cores_usable() / o->node_count);
    }
    c->file = o->config != NULL ? absolute(o->config) : NULL;
    c->log_level = level_of(o->node.log_level);
    take_maxmemory(c);
    return EXIT_SUCCESS;
}

/* Where a node or its sibling is encrypted already, opening that proves the key (SEAL-6). */
static bool is_key_new(const struct configuration *c)
{
    struct uv_env *env = uv_env_create();
    bool is_new = true;
    for (uint32_t i = 0; i < c->siblings && is_new; i++) {
        char dir[PATH_MAX];
        struct identity identity = {0};
        struct error ignored;
        sibling_dir(c->options.node.data_dir, i, dir);
        is_new =
            strlen(dir) >= NODE_PATH_BYTES ||
            identity_load(uv_env_port(env), dir, LEVEL_NEWEST, &identity, &ignored) != STATUS_OK ||
            !identity.data_key.is_set;
        identity_deinit(&identity);
    }
    uv_env_destroy(env);
    return is_new;
}

/* A store of keys, too, may be away only for a while. */
int configuration_fetch_key(struct configuration *c)
{
    struct error error;
    const struct options_data_key *from = &c->options.data_key;
    int if_invalid = status_for_secret(c, from->command == NULL ? from->file : NULL);
    enum status s = key_file_fetch(&c->data_key, "data-key", from, &error);
    if (s == STATUS_OK && c->data_key.secret.size > 0 && is_key_new(c)) {
        s = key_file_prove(&c->data_key, "data-key", from, &error);
    }
    return s == STATUS_OK ? EXIT_SUCCESS
                          : refuse(c, &error, s == STATUS_INVALID ? if_invalid : EXIT_FAILURE);
}

void configuration_deinit(struct configuration *c)
{
    sources_destroy(c->sources);
    mem_free(c->file);
}

/* ---- --check --------------------------------------------------------------------------------- */

static enum status check_directory(const char *dir, struct error *error)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/", dir);
    if (access(path, R_OK | W_OK | X_OK) == 0) {
        return STATUS_OK;
    }
    bool is_missing = errno == ENOENT;
    if (is_missing && access(dirname(path), R_OK | W_OK | X_OK) == 0) {
        return STATUS_OK;
    }
    return error_set(error,
                     STATUS_IO,
                     "--data %s: cannot %s the directory: %s",
                     dir,
                     is_missing ? "create" : "use",
                     strerror(errno));
}

/* Another machine's address gets a warning, so that a file can be checked before it goes there. */
static enum status check_address(const char *option,
                                 const char *address,
                                 bool is_needed,
                                 struct error *error)
{
    enum status s = address != NULL ? uv_address_check(address, error) : STATUS_OK;
    if (s == STATUS_INVALID && is_needed) {
        return error_wrap(error, s, "%s %s", option, address);
    }
    if (s != STATUS_OK) {
        usage_warn("%s %s: %s", option, address, error->text);
    }
    return STATUS_OK;
}

static enum status check_addresses(const struct options *o, struct error *error)
{
    const char *peer = o->listen[LISTEN_PEERS].count == 0 ? o->peer : NULL;
    enum status s =
        check_address("--peer", peer, o->node.cluster != NULL || o->join.count > 0, error);
    for (enum listen_kind k = 0; k < LISTEN_KIND_COUNT; k++) {
        /* --tls-port has the hosts of --listen, so its warnings would be repetitions. */
        for (uint32_t i = 0; k != LISTEN_TLS && i < o->listen[k].count && s == STATUS_OK; i++) {
            s = check_address(listen_table[k].option, o->listen[k].text[i], true, error);
        }
    }
    return s == STATUS_OK ? check_address("--http", o->http, true, error) : s;
}

enum status configuration_check(const struct configuration *c,
                                struct node *node,
                                struct error *error)
{
    const struct options *o = &c->options;
    enum status s = check_directory(o->node.data_dir, error);
    s = s == STATUS_OK ? check_addresses(o, error) : s;
    s = s == STATUS_OK ? node_verify(node, error) : s;
    if (s != STATUS_OK) {
        return s;
    }
    struct buf text = buf_empty(BUF_UNBOUNDED);
    sources_describe(c->sources, &text);
    if (!descriptor_write(STDOUT_FILENO, DESCRIPTOR_NEXT, buf_bytes(&text))) {
        s = error_set(error, STATUS_IO, "the standard output: %s", strerror(errno));
    }
    buf_deinit(&text);
    return s;
}
