/*
 * This file removes orphans: tables that the manifest does not name. A process that dies during a
 * compaction leaves its output behind, which may have taken the last free byte. RocksDB removes
 * orphans when it opens, but to open it needs space.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/env/env.h"
#include "base/mem.h"
#include "storage/store/engine_rocks_internal.h"

#define PATH_BYTES 1024u
#define TABLE_SUFFIX ".sst"
#define MANIFEST_PREFIX "MANIFEST-"
/* Listing the tables needs none of them open, and by default RocksDB would open all. */
#define OPEN_FILES 20

struct sweep {
    struct env *env;
    const char *dir;
    const char **live; /* the sorted names of the tables in the manifest */
    size_t live_count;
    enum status status;
};

static bool path_of(const struct sweep *s, const char *name, char out_path[PATH_BYTES])
{
    int size = snprintf(out_path, PATH_BYTES, "%s/%s", s->dir, name);
    return size > 0 && (unsigned)size < PATH_BYTES;
}

static void sync_if_manifest(void *ctx, const char *name)
{
    struct sweep *s = ctx;
    char path[PATH_BYTES];
    struct env_file *file = NULL;
    if (s->status != STATUS_OK || strncmp(name, MANIFEST_PREFIX, strlen(MANIFEST_PREFIX)) != 0) {
        return;
    }
    s->status = path_of(s, name, path) ? env_file_open(s->env, path, ENV_OPEN_WRITE, &file)
                                       : STATUS_INVALID;
    if (s->status == STATUS_OK) {
        s->status = env_file_sync(s->env, file);
        env_file_close(s->env, file);
    }
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static bool is_orphan(const struct sweep *s, const char *name)
{
    const char *suffix = strrchr(name, '.');
    return suffix != NULL && strcmp(suffix, TABLE_SUFFIX) == 0 &&
           bsearch(&name, s->live, s->live_count, sizeof *s->live, compare_names) == NULL;
}

static void remove_if_orphan(void *ctx, const char *name)
{
    struct sweep *s = ctx;
    char path[PATH_BYTES];
    if (s->status == STATUS_OK && is_orphan(s, name)) {
        s->status = path_of(s, name, path) ? env_file_remove(s->env, path) : STATUS_INVALID;
    }
}

static enum status visit_files(struct sweep *s, void (*each)(void *ctx, const char *name))
{
    enum status status = env_dir_list(s->env, s->dir, each, s);
    return status == STATUS_OK ? s->status : status;
}

/*
 * Only the tables of opened column families are listed. The directory's level is not checked yet,
 * so this may be the store of a later build that has more of them.
 */
static bool has_one_family(const rocksdb_options_t *options, const char *dir)
{
    char *failure = NULL;
    size_t count = 0;
    char **names = rocksdb_list_column_families(options, dir, &count, &failure);
    bool has_one = failure == NULL && count == 1;
    rocksdb_list_column_families_destroy(names, count);
    rocksdb_free(failure);
    return has_one;
}

/* Returns NULL if the manifest cannot be read. Opening only for reading writes nothing. */
static const rocksdb_livefiles_t *read_live_tables(const char *dir,
                                                   const struct cipher_key *data_key)
{
    char *failure = NULL;
    const rocksdb_livefiles_t *live = NULL;
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_max_open_files(options, OPEN_FILES);
    rocksdb_options_set_skip_stats_update_on_db_open(options, 1);
    (void)rocks_files_init(options, NULL, data_key);
    rocksdb_t *db =
        has_one_family(options, dir) ? rocksdb_open_for_read_only(options, dir, 0, &failure) : NULL;
    if (db != NULL) {
        live = rocksdb_livefiles(db);
        rocksdb_close(db);
    }
    rocksdb_free(failure);
    rocks_files_deinit(options);
    rocksdb_options_destroy(options);
    return live;
}

static enum status remove_all_but(struct sweep *s, const rocksdb_livefiles_t *tables)
{
    s->live_count = (size_t)rocksdb_livefiles_count(tables);
    s->live = mem_alloc((s->live_count + 1) * sizeof *s->live);
    for (size_t i = 0; i < s->live_count; i++) {
        const char *name = rocksdb_livefiles_name(tables, (int)i);
        s->live[i] = name + strspn(name, "/");
    }
    qsort(s->live, s->live_count, sizeof *s->live, compare_names);
    enum status status = visit_files(s, remove_if_orphan);
    mem_free(s->live);
    return status;
}

enum status store_engine_rocks_remove_orphans(struct env *env,
                                              const char *dir,
                                              const struct cipher_key *data_key)
{
    struct sweep s = {.env = env, .dir = dir, .status = STATUS_OK};
    /* After a power failure, a manifest that was not synced could name the removed tables again. */
    enum status status = visit_files(&s, sync_if_manifest);
    if (status == STATUS_OK) {
        status = env_dir_sync(env, dir);
    }
    if (status != STATUS_OK) {
        return status;
    }
    const rocksdb_livefiles_t *tables = read_live_tables(dir, data_key);
    if (tables == NULL) {
        return STATUS_IO;
    }
    status = remove_all_but(&s, tables);
    rocksdb_livefiles_destroy(tables);
    return status;
}
