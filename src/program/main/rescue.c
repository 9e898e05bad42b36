/* `dougong rescue` makes a backup from the directories of stopped nodes. */
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "adapters/uv/uv_env.h"
#include "base/config/options_backup.h"
#include "base/level.h"
#include "base/mem.h"
#include "program/main/memory.h"
#include "program/main/rescue_report.h"
#include "program/main/siblings/directories.h"
#include "program/main/verbs.h"
#include "program/main/work_dir.h"
#include "program/verbs/files/key_file.h"
#include "program/verbs/files/output.h"
#include "program/verbs/files/temporary.h"
#include "program/verbs/progress.h"
#include "program/verbs/usage.h"

struct job {
    struct options_rescue options;
    char *found[OPTIONS_PATHS_MAX]; /* those of its directories that are owned */
    struct key_file key;
    struct key_file *secrets; /* of the directories */
    uint32_t secret_count;
    bool has_decrypted;
    struct work_dir work;
    struct error error;
};

static enum status check_outside(struct job *j, const char *dir)
{
    char path[PATH_MAX];
    char data[PATH_MAX];
    if (realpath(dir, path) == NULL) {
        return error_set(&j->error, STATUS_IO, "%s: %s", dir, strerror(errno));
    }
    for (uint32_t i = 0; i < j->options.data.count; i++) {
        const char *name = j->options.data.path[i];
        if (realpath(name, data) == NULL) {
            return error_set(&j->error, STATUS_IO, "%s: %s", name, strerror(errno));
        }
        size_t size = strlen(data);
        if (strncmp(path, data, size) == 0 && (path[size] == '/' || path[size] == '\0')) {
            return error_set(&j->error,
                             STATUS_INVALID,
                             "%s must stay as it is; put FILE and --work-dir elsewhere",
                             name);
        }
    }
    return STATUS_OK;
}

static bool is_named(const struct options_paths *dirs, const char *dir)
{
    struct stat wanted;
    struct stat other;
    for (uint32_t i = 0; i < dirs->count; i++) {
        if (stat(dir, &wanted) == 0 && stat(dirs->path[i], &other) == 0 &&
            other.st_dev == wanted.st_dev && other.st_ino == wanted.st_ino) {
            return true;
        }
    }
    return false;
}

/* A node that is still joining has no store, and nothing to give. */
static bool has_store(const char *dir)
{
    char path[PATH_MAX + sizeof "/store"];
    struct stat about;
    (void)snprintf(path, sizeof path, "%s/store", dir);
    return stat(path, &about) == 0;
}

/* A server's directory stands for all its nodes. Whoever names some has chosen among them. */
static void add_siblings(struct job *j, const char *server_dir)
{
    struct options_paths *dirs = &j->options.data;
    char dir[PATH_MAX];
    for (uint32_t i = 1; i < LIMIT_SIBLINGS; i++) {
        sibling_dir(server_dir, i, dir);
        if (is_named(dirs, dir)) {
            return;
        }
    }
    for (uint32_t i = 1; i < LIMIT_SIBLINGS && dirs->count < OPTIONS_PATHS_MAX; i++) {
        sibling_dir(server_dir, i, dir);
        if (sibling_dir_version(server_dir, i) != 0 && has_store(dir)) {
            j->found[dirs->count] = memcpy(mem_alloc(sizeof dir), dir, sizeof dir);
            dirs->path[dirs->count] = j->found[dirs->count];
            dirs->count++;
        }
    }
}

static enum status create_work_dir(struct job *j)
{
    const struct options_rescue *o = &j->options;
    char file[PATH_MAX];
    struct stat facts;
    bool is_piped =
        strcmp(o->file, "-") == 0 || (stat(o->file, &facts) == 0 && !S_ISREG(facts.st_mode));
    if (realpath(o->file, file) == NULL) {
        (void)snprintf(file, sizeof file, "%s", o->file);
    }
    const char *beside = is_piped ? temporary_directory() : dirname(file);
    const char *parent = o->work_dir != NULL ? o->work_dir : beside;
    enum status s = is_piped ? STATUS_OK : check_outside(j, beside);
    s = s == STATUS_OK ? check_outside(j, parent) : s;
    return s == STATUS_OK ? work_dir_create(&j->work, parent, &j->error) : s;
}

static enum status keep_nodes_out(struct job *j, const char *dir)
{
    if (uv_dir_share(dir) >= 0 || errno == ENOENT) {
        return STATUS_OK;
    }
    return errno == EWOULDBLOCK ? error_set(&j->error,
                                            STATUS_BUSY,
                                            "%s is in use by another process; stop it first. While "
                                            "a cluster has a majority, use `dougong backup`",
                                            dir)
                                : error_set(&j->error, STATUS_IO, "%s: %s", dir, strerror(errno));
}

static enum status fetch_secrets(struct job *j)
{
    const struct options_paths *files = &j->options.data_key_files;
    const struct options_paths *commands = &j->options.data_key_commands;
    enum status s = STATUS_OK;
    j->secret_count = files->count + commands->count;
    j->secrets = mem_alloc_zero(MAX(j->secret_count, 1) * sizeof *j->secrets);
    for (uint32_t i = 0; i < j->secret_count && s == STATUS_OK; i++) {
        struct options_data_key from = {
            .file = i < files->count ? files->path[i] : NULL,
            .command = i < files->count ? NULL : commands->path[i - files->count],
        };
        s = key_file_fetch(&j->secrets[i], "data-key", &from, &j->error);
    }
    return s;
}

/* Tries each secret on an encrypted directory. The outputs stay as they are for a plain one. */
static enum status unlock(struct job *j,
                          struct env *env,
                          const char *dir,
                          struct data_secret *out_secret,
                          struct cipher_key *out_key)
{
    struct identity identity = {0};
    enum status s = identity_load(env, dir, LEVEL_NEWEST, &identity, &j->error);
    if (s == STATUS_NOT_FOUND) {
        return error_set(&j->error, s, "%s: this is no node's data directory", dir);
    }
    if (s == STATUS_OK && identity.data_key.is_set) {
        s = identity_unlock(&identity, dir, (struct data_secret){0}, &j->error);
        for (uint32_t i = 0; i < j->secret_count && s == STATUS_INVALID; i++) {
            out_secret->bytes = j->secrets[i].secret;
            s = identity_unlock(&identity, dir, *out_secret, &j->error);
        }
        *out_key = identity.data_key.plain;
        j->has_decrypted = true;
    }
    identity_deinit(&identity);
    return s;
}

static enum status add_survivor(struct job *j, struct rescue *r, const char *dir)
{
    struct data_secret secret = {0};
    struct cipher_key key;
    enum status s = unlock(j, r->env, dir, &secret, &key);
    char mirror[PATH_MAX];
    struct store_engine *engine = NULL;
    struct store_rocks_options options = {
        .dir = mirror,
        .cache_bytes = RESCUE_CACHE_BYTES / 2,
        .memtable_bytes = RESCUE_CACHE_BYTES / 2 / STORE_MEMTABLES,
        .open_files = STORE_FILES_MIN + STORE_FILES_MAX / j->options.data.count,
        .table_files = &uv_table_files,
        .is_temporary = true,
        .data_key = secret.bytes.size > 0 ? &key : NULL,
    };
    s = s == STATUS_OK ? work_dir_mirror(&j->work, dir, mirror, &j->error) : s;
    if (s != STATUS_OK) {
        return s;
    }
    s = store_engine_rocks_create(&options, &engine, &j->error);
    return s == STATUS_OK ? rescue_add(r, dir, secret, engine, &j->error)
                          : error_wrap(&j->error, s, "%s", dir);
}

static void show_progress(uint64_t done, uint64_t total)
{
    progress_show("rescuing", done, total);
}

static enum status write_file(struct job *j, struct rescue *r, struct output *output)
{
    struct backup_writer *writer = output_create_writer(output, j->key.secret);
    enum status s = rescue_write(r, writer, show_progress, &j->error);
    s = s == STATUS_OK ? output_commit(output, &j->error) : s;
    progress_end();
    if (s == STATUS_OK) {
        rescue_report(r, backup_writer_counts(writer));
    }
    if (s == STATUS_OK && j->has_decrypted && j->key.secret.size == 0) {
        printf("Unlike the directories, this backup is not encrypted; --key-file would do that.\n");
    }
    backup_writer_destroy(writer);
    return s;
}

static enum status run(struct job *j, struct rescue *r)
{
    const struct options_rescue *o = &j->options;
    struct output *output = NULL;
    enum status s = output_open(o->file, &output, &j->error);
    if (s == STATUS_OK && o->key_file != NULL && output_replaces(output, o->key_file)) {
        s = error_set(&j->error, STATUS_INVALID, "%s is the key file", o->file);
    }
    for (uint32_t i = 0; i < o->data_key_files.count && s == STATUS_OK; i++) {
        if (output_replaces(output, o->data_key_files.path[i])) {
            s = error_set(&j->error, STATUS_INVALID, "%s is the key of a directory", o->file);
        }
    }
    for (uint32_t i = 0; i < o->data.count && s == STATUS_OK; i++) {
        s = keep_nodes_out(j, o->data.path[i]);
    }
    for (uint32_t i = 0; i < o->data.count && s == STATUS_OK; i++) {
        s = add_survivor(j, r, o->data.path[i]);
    }
    s = s == STATUS_OK ? rescue_decide(r, &j->error) : s;
    if (s == STATUS_NO_SPACE) {
        (void)error_set(&j->error, s, "%s: no space is left; see --work-dir", j->work.path);
    }
    s = s == STATUS_OK ? write_file(j, r, output) : s;
    output_close(output);
    return s;
}

int rescue_run(struct command_line *line)
{
    struct job j = {0};
    if (options_parse_rescue(line, &j.options) != STATUS_OK ||
        key_file_read(&j.key, j.options.key_file, &line->error) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    memory_set_heap(memory_of_container());
    for (uint32_t i = 0, named = j.options.data.count; i < named; i++) {
        add_siblings(&j, j.options.data.path[i]);
    }
    enum status s = fetch_secrets(&j);
    s = s == STATUS_OK ? create_work_dir(&j) : s;
    if (s == STATUS_OK) {
        struct uv_env *env = uv_env_create();
        struct rescue *r = rescue_create(uv_env_port(env));
        s = run(&j, r);
        rescue_destroy(r);
        uv_env_destroy(env);
        work_dir_remove(&j.work);
    }
    for (uint32_t i = 0; i < j.options.data.count; i++) {
        mem_free(j.found[i]);
    }
    mem_free(j.secrets);
    return usage_exit_status(s, &j.error);
}
