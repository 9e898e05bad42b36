#include "backup/catalog.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "protocol/resp_reply.h"

#define ARGS_MAX 5u
#define NUMBER_BYTES 24u

/* Sends DOUGONG CATALOG with these words, and lends what follows the reply's first value. */
static enum status ask(struct backup_link *link,
                       const struct bytes *words,
                       size_t count,
                       struct bytes *out_rest)
{
    struct bytes args[ARGS_MAX] = {bytes_of_text("DOUGONG"), bytes_of_text("CATALOG")};
    struct resp_value v;
    memcpy(args + 2, words, count * sizeof *words);
    enum status status = link->send(link, args, count + 2);
    return status == STATUS_OK ? backup_link_value(link, &v, out_rest) : status;
}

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

enum status backup_catalog_read(struct backup_link *link,
                                struct backup_catalog *out_catalog,
                                struct buf *records)
{
    struct bytes word = bytes_of_text(records != NULL ? "READ" : "STATE");
    struct backup_catalog c;
    struct bytes rest;
    enum status status = ask(link, &word, 1, &rest);
    if (status != STATUS_OK) {
        return status;
    }
    if (!take_number(&rest, &c.users_version) || !take_number(&rest, &c.libraries_version) ||
        !take_number(&rest, &c.users) || !take_number(&rest, &c.libraries) ||
        (records != NULL && !take_records(rest, records))) {
        return backup_link_refuse_reply(link);
    }
    *out_catalog = c;
    return STATUS_OK;
}

enum status backup_catalog_scripts(struct backup_link *link,
                                   uint64_t *inout_cursor,
                                   struct buf *records)
{
    char cursor[NUMBER_BYTES];
    (void)snprintf(cursor, sizeof cursor, "%" PRIu64, *inout_cursor);
    struct bytes words[] = {bytes_of_text("SCRIPTS"), bytes_of_text(cursor)};
    struct bytes rest;
    uint64_t next = 0;
    enum status status = ask(link, words, sizeof words / sizeof words[0], &rest);
    if (status != STATUS_OK) {
        return status;
    }
    if (!take_number(&rest, &next) || !take_records(rest, records)) {
        return backup_link_refuse_reply(link);
    }
    *inout_cursor = next;
    return STATUS_OK;
}

enum status backup_catalog_store(struct backup_link *link, const struct backup_record *record)
{
    static const char *const kinds[BACKUP_KIND_END] = {
        [BACKUP_SCRIPT] = "SCRIPT",
        [BACKUP_LIBRARIES] = "LIBRARIES",
        [BACKUP_USERS] = "USERS",
    };
    const char *kind = kinds[record->kind];
    ensure(kind != NULL);
    struct bytes words[] = {bytes_of_text("STORE"), bytes_of_text(kind), record->bytes};
    struct bytes rest;
    return ask(link, words, sizeof words / sizeof words[0], &rest);
}
