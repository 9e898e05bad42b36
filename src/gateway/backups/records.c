/* DOUGONG CATALOG gives out the records of users, libraries, indexes and scripts, and takes them
 * in. */
#include <inttypes.h>
#include <stdio.h>

#include "base/level.h"
#include "base/protocol/error_texts.h"
#include "gateway/backups/internal.h"
#include "model/format/txn_message.h"
#include "security/acl/patches.h"

/* A piece of the scripts ends with the scan that reaches one of these. */
#define PIECE_BYTES ((size_t)256 * KIB)
#define PIECE_SCANS 32u
#define NUMBER_BYTES 24u
#define STATE_NUMBERS 4u

static void append(struct buf *records, enum backup_kind kind, struct bytes bytes)
{
    backup_record_append(records, &(struct backup_record){.kind = kind, .bytes = bytes});
}

static void append_users(struct buf *records, const struct users *users)
{
    struct buf value = buf_empty(BUF_UNBOUNDED);
    users_encode(users, &value);
    append(records, BACKUP_USERS, buf_bytes(&value));
    buf_deinit(&value);
}

static void append_libraries(struct buf *records, const struct libraries *set)
{
    struct buf value = buf_empty(BUF_UNBOUNDED);
    libraries_encode(set, &value);
    append(records, BACKUP_LIBRARIES, buf_bytes(&value));
    buf_deinit(&value);
}

bool records_append_users(struct bytes newest,
                          int64_t version,
                          struct bytes base,
                          struct buf *records)
{
    struct users users = {0};
    struct users patch = {0};
    bool is_whole = patches_base(newest) == 0;
    bool is_good = users_decode(&users, is_whole ? newest : base) &&
                   (is_whole || patches_decode(newest, version, 0, &patch));
    if (is_good) {
        users_patch(&users, &patch);
        append_users(records, &users);
    }
    users_clear(&users);
    users_clear(&patch);
    return is_good;
}

/* Reads the version of a key in the metadata group, which is 0 while that is absent. */
static bool read_version(struct routine *routine, const char *name, int64_t *out_version)
{
    struct txn_answer answer;
    struct buf key = buf_empty(BUF_UNBOUNDED);
    txn_key_append(&key, &(struct txn_key){.key = bytes_of_text(name)});
    struct call_request request = {.id = COMMAND_ID_VERSIONS,
                                   .args = {buf_bytes(&key)},
                                   .pass = routine->pass};
    bool is_answered = routine_ask_group(routine, &request);
    buf_deinit(&key);
    if (!is_answered) {
        return false;
    }
    if (txn_answer_read(routine->call.value.text, &answer) != STATUS_OK ||
        answer.versions.size != sizeof(uint64_t)) {
        return routine_fail(routine, "TRYAGAIN the metadata group has given no version");
    }
    uint64_t version = get_u64_le(answer.versions.data);
    *out_version = (version & TXN_VERSION_ABSENT) != 0 ? 0 : (int64_t)version;
    return true;
}

/* The version is read first, so a change in between makes the tool's second look differ. */
static bool read_indexes(struct routine *routine, int64_t *out_version, struct buf *records)
{
    struct buf catalog = buf_empty(BUF_UNBOUNDED);
    bool is_good =
        *routine->all->level < LEVEL_SEARCH || read_version(routine, INDEXES_KEY, out_version);
    if (is_good && records != NULL && *out_version > 0) {
        is_good = search_catalog_read(routine, &catalog);
        append(records, BACKUP_INDEXES, buf_bytes(&catalog));
    }
    buf_deinit(&catalog);
    return is_good;
}

/* A lease is not enough here, because it lets the node's users be 2 s old (ACL-8). */
static void read_state(struct routine *routine, bool has_records, struct buf *records)
{
    const struct gateway_scripts *g = scripts_of(routine);
    const struct acl *acl = users_of(routine)->acl;
    int64_t indexes_version = 0;
    if (!read_indexes(routine, &indexes_version, has_records ? records : NULL) ||
        !users_read(routine) || !libraries_read(routine)) {
        return;
    }
    if (has_records && g->libraries.names.count > 0) {
        append_libraries(records, &g->libraries);
    }
    if (has_records && acl->version > 0) {
        append_users(records, &acl->users);
    }
    resp_write_array(&routine->out, STATE_NUMBERS + 1);
    resp_write_integer(&routine->out, acl->version);
    resp_write_integer(&routine->out, g->libraries_version + indexes_version);
    resp_write_integer(&routine->out, (int64_t)acl->users.count - 1);
    resp_write_integer(&routine->out, (int64_t)g->libraries.names.count);
    resp_write_bulk(&routine->out, buf_bytes(records));
}

/* Below its level the answer is empty, so that the file stays one that the older build reads. */
static void read_settings(struct routine *routine, struct buf *bytes)
{
    struct loading_facts facts;
    if (*routine->all->level >= LEVEL_RESTORED_SETTINGS) {
        if (!load_read_facts(routine, &facts)) {
            return;
        }
        loading_facts_append(bytes, &facts);
        buf_append_u32(bytes, (uint32_t)*backups_of(routine)->event_flags);
    }
    resp_write_bulk(&routine->out, buf_bytes(bytes));
}

static bool scan_scripts(struct routine *routine, int64_t *inout_cursor, struct buf *records)
{
    char cursor[NUMBER_BYTES];
    (void)snprintf(cursor, sizeof cursor, "%" PRId64, *inout_cursor);
    struct bytes args[2] = {bytes_of_text(cursor)};
    if (!routine_has_time(routine) ||
        !routine_ask_metadata(routine, COMMAND_ID_HSCAN, SCRIPTS_KEY, args)) {
        return false;
    }
    struct bytes rest = routine->call.rest;
    struct resp_value v;
    bool is_good = resp_value_read(&rest, &v) == STATUS_OK && bytes_to_i64(v.text, inout_cursor) &&
                   resp_value_read(&rest, &v) == STATUS_OK;
    for (bool is_text = false; is_good && rest.size > 0; is_text = !is_text) {
        is_good = resp_value_read(&rest, &v) == STATUS_OK;
        if (is_good && is_text) {
            append(records, BACKUP_SCRIPT, v.text);
        }
    }
    routine_renew(routine);
    return is_good || routine_fail(routine, "ERR the stored scripts make no sense");
}

static void read_scripts_version(struct routine *routine)
{
    int64_t version = 0;
    if (read_version(routine, SCRIPTS_KEY, &version)) {
        resp_write_integer(&routine->out, version);
    }
}

static void read_scripts(struct routine *routine, struct buf *records)
{
    int64_t cursor = 0;
    unsigned scans = 0;
    if (!bytes_to_i64(routine->args[3], &cursor) || cursor < 0) {
        (void)routine_fail(routine, "ERR invalid cursor");
        return;
    }
    do {
        if (!scan_scripts(routine, &cursor, records)) {
            return;
        }
    } while (cursor != 0 && records->size < PIECE_BYTES && ++scans < PIECE_SCANS);
    resp_write_array(&routine->out, 2);
    resp_write_integer(&routine->out, cursor);
    resp_write_bulk(&routine->out, buf_bytes(records));
}

static void store(struct routine *routine)
{
    struct bytes kind = routine->args[3];
    /* Otherwise whoever may use DOUGONG could make itself any user of a cluster that serves. */
    if (routine->pass == 0) {
        (void)routine_fail(routine,
                           "ERR only a connection that loads the cluster may store its catalog");
    } else if (bytes_equal_nocase(kind, "script")) {
        scripts_load(routine);
    } else if (bytes_equal_nocase(kind, "libraries")) {
        libraries_restore(routine);
    } else if (bytes_equal_nocase(kind, "indexes")) {
        struct bytes catalog = routine_last_arg(routine);
        routine_confirm(routine,
                        search_catalog_check(routine, catalog) &&
                            search_catalog_replace(routine, catalog));
    } else if (bytes_equal_nocase(kind, "users")) {
        struct bytes users = routine_last_arg(routine);
        routine_confirm(routine,
                        load_check_users(routine, users) && load_stage_users(routine, users));
    } else {
        (void)routine_fail(routine, ERROR_SYNTAX);
    }
}

void records_serve(struct routine *routine)
{
    struct buf records = buf_empty(BUF_UNBOUNDED);
    if (load_is_form(routine, "state", 3, 3) || load_is_form(routine, "read", 3, 3)) {
        read_state(routine, load_is_form(routine, "read", 3, 3), &records);
    } else if (load_is_form(routine, "settings", 3, 3)) {
        read_settings(routine, &records);
    } else if (load_is_form(routine, "scripts", 4, 4) &&
               bytes_equal_nocase(routine->args[3], "version")) {
        read_scripts_version(routine);
    } else if (load_is_form(routine, "scripts", 4, 4)) {
        read_scripts(routine, &records);
    } else if (load_is_form(routine, "ancestry", 3, 3) || load_is_form(routine, "ancestry", 5, 5)) {
        ancestry_serve(routine);
    } else if (load_is_form(routine, "store", 5, 5)) {
        store(routine);
    } else {
        (void)routine_fail(routine, ERROR_SYNTAX);
    }
    buf_deinit(&records);
}
