#include "program/backup/catalog.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/protocol/resp_reply.h"

static bool take_number(struct bytes *rest, uint64_t *out_number)
{
    struct resp_value v = {0};
    bool is_good = resp_value_read(rest, &v) == STATUS_OK && v.type == RESP_TYPE_INTEGER;
    *out_number = (uint64_t)v.integer;
    return is_good && v.integer >= 0;
}

static bool take_records(struct bytes rest, struct buf *records)
{
    struct resp_value v;
    if (resp_value_read(&rest, &v) != STATUS_OK || v.type != RESP_TYPE_BULK ||
        v.text.size > buf_room(records)) {
        return false;
    }
    buf_append_bytes(records, v.text);
    return true;
}

enum status backup_catalog_read(struct client_link *link,
                                struct backup_catalog *out_catalog,
                                struct buf *records)
{
    struct backup_catalog c;
    struct client_reply r;
    enum status status =
        client_call(link, &r, NULL, "CATALOG %s", records != NULL ? "READ" : "STATE");
    if (status != STATUS_OK) {
        return status;
    }
    if (!take_number(&r.rest, &c.users_version) || !take_number(&r.rest, &c.libraries_version) ||
        !take_number(&r.rest, &c.users) || !take_number(&r.rest, &c.libraries) ||
        (records != NULL && !take_records(r.rest, records))) {
        return client_refuse_reply(link);
    }
    *out_catalog = c;
    return STATUS_OK;
}

enum status backup_catalog_scripts(struct client_link *link,
                                   uint64_t *inout_cursor,
                                   struct buf *records)
{
    struct client_reply r;
    uint64_t next = 0;
    enum status status = client_call(link, &r, NULL, "CATALOG SCRIPTS %" PRIu64, *inout_cursor);
    if (status != STATUS_OK) {
        return status;
    }
    if (!take_number(&r.rest, &next) || !take_records(r.rest, records)) {
        return client_refuse_reply(link);
    }
    *inout_cursor = next;
    return STATUS_OK;
}

enum status backup_catalog_store(struct client_link *link,
                                 const struct backup_record *record,
                                 uint64_t attempt)
{
    static const char *const kinds[BACKUP_KIND_END] = {
        [BACKUP_SCRIPT] = "SCRIPT",
        [BACKUP_LIBRARIES] = "LIBRARIES",
        [BACKUP_USERS] = "USERS",
        [BACKUP_INDEXES] = "INDEXES",
    };
    const char *kind = kinds[record->kind];
    ensure(kind != NULL);
    struct client_reply r;
    if (attempt != 0 && record->kind != BACKUP_SCRIPT) {
        return client_call(link, &r, &record->bytes, "STANDBY STORE %" PRIu64 " %s", attempt, kind);
    }
    return client_call(link, &r, &record->bytes, "CATALOG STORE %s", kind);
}
