#include "program/rescue/catalog.h"

#include <inttypes.h>
#include <stdio.h>

#include "gateway/backups/backups.h"
#include "gateway/scripts/scripts.h"
#include "gateway/search/search.h"
#include "gateway/users/users.h"
#include "model/keyspace/hash.h"
#include "security/acl/patches.h"
#include "shard/loading/rescue.h"

struct reading {
    struct tree hash;
    struct buf newest;
    struct buf record;
    struct backup_writer *writer;
    struct error *error;
};

static enum status refuse(const struct reading *r)
{
    return error_set(r->error, STATUS_CORRUPT, "its users, libraries or scripts are damaged");
}

static enum status add_record(struct reading *r, enum backup_kind kind, struct bytes bytes)
{
    buf_clear(&r->record, SIZE_MAX);
    backup_record_append(&r->record, &(struct backup_record){.kind = kind, .bytes = bytes});
    return backup_writer_add(r->writer, buf_bytes(&r->record), r->error);
}

static bool get_version(struct reading *r, int64_t version, struct bytes *out_value)
{
    char field[sizeof "-9223372036854775808"];
    (void)snprintf(field, sizeof field, "%" PRId64, version);
    return hash_get(&r->hash, bytes_of_text(field), out_value);
}

static enum status add_scripts(struct reading *r)
{
    struct item item;
    enum status s = STATUS_OK;
    hash_range_from(&r->hash, 0);
    while (s == STATUS_OK && tree_next(&r->hash, &item)) {
        s = add_record(r, BACKUP_SCRIPT, item.value);
    }
    return s;
}

static enum status add_libraries(struct reading *r)
{
    struct bytes newest;
    if (!get_version(r, (int64_t)hash_count(&r->hash), &newest)) {
        return refuse(r);
    }
    struct blob *copy = blob_copy(newest);
    if (newest.size > 0 && newest.data[0] == LIBRARIES_FORMAT_ANNOUNCED) {
        copy->data[0] = LIBRARIES_FORMAT; /* Announcements concern only the old cluster. */
    }
    enum status status = add_record(r, BACKUP_LIBRARIES, blob_bytes(copy));
    blob_unref(copy);
    return status;
}

static enum status add_indexes(struct reading *r)
{
    struct omap by_name = {0};
    struct buf catalog = buf_empty(BUF_UNBOUNDED);
    hash_range_from(&r->hash, 0);
    for (struct item item; tree_next(&r->hash, &item);) {
        if (item.field.size > 0) {
            omap_put(&by_name, item.field, blob_copy(item.value));
        }
    }
    omap_each(item, &by_name) {
        buf_append_sized(&catalog, blob_bytes(item.value));
    }
    enum status status = add_record(r, BACKUP_INDEXES, buf_bytes(&catalog));
    omap_deinit(&by_name);
    buf_deinit(&catalog);
    return status;
}

static enum status add_users(struct reading *r)
{
    int64_t version = (int64_t)hash_count(&r->hash);
    struct bytes newest;
    struct bytes base = {0};
    if (!get_version(r, version, &newest)) {
        return refuse(r);
    }
    buf_append_bytes(&r->newest, newest);
    buf_clear(&r->record, SIZE_MAX);
    int64_t base_version = patches_base(newest);
    if ((base_version > 0 && !get_version(r, base_version, &base)) ||
        !records_append_users(buf_bytes(&r->newest), version, base, &r->record)) {
        return refuse(r);
    }
    return backup_writer_add(r->writer, buf_bytes(&r->record), r->error);
}

static enum status add_hash(struct reading *r,
                            struct shard *metadata,
                            const char *key,
                            enum status (*add)(struct reading *r))
{
    struct view *view = shard_rescue_view(metadata);
    struct object object;
    enum status s = view_get(view, bytes_of_text(key), &object);
    if (s != STATUS_OK || object.type != OBJECT_TYPE_HASH) {
        return s == STATUS_NOT_FOUND ? STATUS_OK : refuse(r);
    }
    tree_open(&r->hash, view, bytes_of_text(key), &object);
    hash_begin(&r->hash);
    s = add(r);
    if (!tree_is_good(&r->hash)) {
        s = refuse(r);
    }
    tree_close(&r->hash);
    return s;
}

enum status rescue_catalog_write(struct shard *metadata,
                                 struct backup_writer *writer,
                                 struct error *error)
{
    struct reading r = {.writer = writer, .error = error};
    buf_init(&r.newest, BUF_UNBOUNDED);
    buf_init(&r.record, BUF_UNBOUNDED);
    enum status s = add_hash(&r, metadata, LIBRARIES_KEY, add_libraries);
    s = s == STATUS_OK ? add_hash(&r, metadata, INDEXES_KEY, add_indexes) : s;
    s = s == STATUS_OK ? add_hash(&r, metadata, USERS_KEY, add_users) : s;
    s = s == STATUS_OK ? add_hash(&r, metadata, SCRIPTS_KEY, add_scripts) : s;
    buf_deinit(&r.newest);
    buf_deinit(&r.record);
    return s;
}
