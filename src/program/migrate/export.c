#include "program/migrate/export.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/crc.h"
#include "base/list.h"
#include "command/rdb/collection.h"
#include "command/rdb/module.h"
#include "command/rdb/stream.h"
#include "gateway/scripts/libraries.h"
#include "model/keyspace/hash.h"
#include "model/keyspace/string/string.h"
#include "program/migrate/export_pages.h"
#include "program/migrate/opcodes.h"
#include "program/migrate/target.h"

#define FLUSH_BYTES (256u * KIB)
/* In a dump, no sound tree is even half as many times larger than its records. */
#define GROWTH_MAX 8u
#define NAME_BYTES_SHOWN 100u

static const struct dialect {
    const char *magic;
    enum rdb_expiries expiries;
    enum rdb_type stream;
} dialects[] = {
    [EXPORT_REDIS_7_0] = {"REDIS0010", RDB_EXPIRIES_NONE, RDB_TYPE_STREAM_2},
    [EXPORT_REDIS_7_4] = {"REDIS0012", RDB_EXPIRIES_BEFORE, RDB_TYPE_STREAM_3},
    [EXPORT_VALKEY_9] = {"VALKEY080", RDB_EXPIRIES_BEHIND, RDB_TYPE_STREAM_3},
};

struct exporter {
    const struct export_config *config;
    const struct backup_summary *summary;
    struct error *error;
    enum status status; /* The first failure sticks. */
    unsigned database;  /* the selected one, or LIMIT_DATABASES */
    struct export_report report;
    struct export_pages pages;
    struct buf record;   /* The chain lends that of an object only until its first page. */
    uint64_t read_bytes; /* of all records so far */
    struct rdb_output output;
    struct buf pending;
    uint64_t flushed_bytes;
    uint64_t crc;      /* of those bytes */
    uint64_t tree_end; /* The current tree must end before this byte of the dump. */
};

/* ---- the output ------------------------------------------------------------------------------ */

static void flush(struct exporter *e)
{
    const struct export_config *c = e->config;
    if (e->status == STATUS_OK) {
        e->status = c->sink->write(c->sink, buf_bytes(&e->pending), e->error);
    }
    e->crc = crc64_jones(e->crc, e->pending.data, e->pending.size);
    e->flushed_bytes += e->pending.size;
    buf_clear(&e->pending, MIB);
    if (c->port->progress != NULL) {
        c->port->progress(c->port, e->read_bytes, e->summary->counts.bytes);
    }
}

static bool flush_if_full(struct exporter *e)
{
    if (e->pending.size >= FLUSH_BYTES) {
        flush(e);
    }
    return e->status == STATUS_OK;
}

static bool drain(struct rdb_output *out)
{
    struct exporter *e = container_of(out, struct exporter, output);
    return e->flushed_bytes + e->pending.size < e->tree_end && flush_if_full(e);
}

static void append_byte(struct exporter *e, uint8_t byte)
{
    buf_append(&e->pending, &byte, sizeof byte);
}

static void append_string(struct exporter *e, struct bytes string)
{
    bool is_done = rdb_append_string(NULL, &e->pending, string);
    ensure(is_done); /* Without a view, nothing pauses. */
}

/* ---- objects --------------------------------------------------------------------------------- */

static void begin_key(struct exporter *e, const struct backup_record *r, uint8_t type)
{
    if (e->database != r->key.database) {
        e->database = r->key.database;
        append_byte(e, RDB_OPCODE_SELECT);
        rdb_append_length(&e->pending, e->database);
        append_byte(e, RDB_OPCODE_RESIZE);
        rdb_append_length(&e->pending, e->summary->counts.keys[e->database]);
        rdb_append_length(&e->pending, 0); /* The number of keys with an expiry is only a hint. */
    }
    if (r->object.expires_ms != 0) {
        append_byte(e, RDB_OPCODE_EXPIRY_MS);
        buf_append_u64(&e->pending, r->object.expires_ms);
    }
    append_byte(e, type);
    append_string(e, r->key.name);
    e->report.keys++;
}

static bool append_piece(void *ctx, size_t offset, struct bytes piece)
{
    struct exporter *e = ctx;
    (void)offset;
    buf_append_bytes(&e->pending, piece);
    return flush_if_full(e);
}

/* The next four return false unless the value is sound and has been written. */

static bool write_string(struct exporter *e, const struct backup_record *r)
{
    struct string s;
    string_open(&s, &e->pages.view, r->key.name, &r->object);
    begin_key(e, r, RDB_TYPE_STRING);
    rdb_append_length(&e->pending, s.size);
    string_visit(&s, 0, s.size, append_piece, e);
    bool is_done = string_is_ok(&s);
    string_close(&s);
    return is_done;
}

static bool write_module(struct exporter *e, const struct backup_record *r)
{
    struct string s;
    string_open(&s, &e->pages.view, r->key.name, &r->object);
    begin_key(e, r, RDB_TYPE_MODULE_2);
    e->tree_end = UINT64_MAX;
    e->report.module_keys++;
    bool is_done = rdb_module_write(&s, &e->output);
    string_close(&s);
    return is_done;
}

static bool write_items(struct exporter *e, const struct backup_record *r, struct tree *t)
{
    const struct dialect *d = &dialects[e->report.dialect];
    if (t->type == OBJECT_TYPE_STREAM) {
        begin_key(e, r, (uint8_t)d->stream);
        return rdb_stream_append(t, d->stream, &e->output);
    }
    e->report.expiring_fields += t->expiries.count - t->fields.hidden;
    begin_key(e, r, rdb_collection_type_byte(t, d->expiries));
    return type_ops(t->type)->count(t) > 0 && rdb_collection_append(t, d->expiries, &e->output);
}

/* A count that is too low would drop the last items without any other sign. */
static bool has_true_count(struct tree *t)
{
    uint8_t behind_all[BLOCK_KEY_BYTES_MAX];
    memset(behind_all, UINT8_MAX, sizeof behind_all);
    return tree_rank_of(t, bytes_of(behind_all, sizeof behind_all)) == t->count && tree_is_good(t);
}

static bool write_tree(struct exporter *e, const struct backup_record *r, uint64_t record_bytes)
{
    struct tree t;
    tree_open(&t, &e->pages.view, r->key.name, &r->object);
    hash_begin(&t);
    /* Links that lead to the same pages again and again could make a tree of any size. */
    e->tree_end = e->flushed_bytes + e->pending.size + GROWTH_MAX * record_bytes;
    bool is_done = has_true_count(&t) && t.count <= record_bytes && write_items(e, r, &t) &&
                   tree_is_good(&t) && !e->output.is_unsound;
    tree_close(&t);
    return is_done;
}

static enum status refuse_key(struct backup_key key, struct error *error)
{
    char name[NAME_BYTES_SHOWN + 1] = "";
    for (size_t i = 0; i < key.name.size && i < NAME_BYTES_SHOWN; i++) {
        uint8_t c = key.name.data[i];
        name[i] = (char)(c >= ' ' && c <= '~' ? c : '?');
    }
    return error_set(error,
                     STATUS_CORRUPT,
                     "the value of the key \"%s\" in database %d is damaged in the backup",
                     name,
                     key.database);
}

static void keep_record(struct exporter *e, struct backup_record *r)
{
    buf_clear(&e->record, MIB);
    buf_append_bytes(&e->record, backup_chain_encoded(e->config->chain));
    struct bytes copy = buf_bytes(&e->record);
    enum status s = backup_record_take(&copy, r);
    ensure(s == STATUS_OK);
}

static uint64_t time_of(const struct exporter *e, const struct backup_record *r)
{
    const struct backup_range *range =
        backup_chain_range(e->config->chain, slot_of_key(r->key.name));
    ensure(range != NULL);
    return range->time_ms;
}

static void write_object(struct exporter *e, struct backup_record *r, uint64_t read_before)
{
    uint64_t time_ms = time_of(e, r);
    if (object_is_expired(&r->object, time_ms) ||
        expiry_has_come(r->object.fields.last_ms, r->object.fields.horizon_ms)) {
        e->report.expired_keys++;
        return;
    }
    if (r->object.type == OBJECT_TYPE_TIMESERIES) {
        return;
    }
    if (object_has_pages(&r->object)) {
        keep_record(e, r);
        e->status = export_pages_load(&e->pages, r->object.extent.count, &e->read_bytes);
    }
    if (e->status != STATUS_OK) {
        return;
    }
    object_hide_due_fields(&r->object, time_ms);
    bool is_done = type_is_tree(r->object.type) ? write_tree(e, r, e->read_bytes - read_before)
                   : rdb_module_of(r->object.type) != NULL ? write_module(e, r)
                                                           : write_string(e, r);
    if (e->status == STATUS_OK && (!is_done || r->object.expires_ms > INT64_MAX)) {
        e->status = e->pages.status != STATUS_OK ? e->pages.status : refuse_key(r->key, e->error);
    }
}

/* ---- the file -------------------------------------------------------------------------------- */

static void write_libraries(struct exporter *e, struct bytes stored)
{
    struct decoder d = decoder_of(stored);
    decoder_require(&d, decode_u8(&d) == LIBRARIES_FORMAT);
    for (struct library library; d.rest.size > 0; e->report.libraries++) {
        decoder_require(&d, library_take(&d.rest, &library));
        append_byte(e, RDB_OPCODE_LIBRARY);
        append_string(e, library.text);
    }
    if (d.has_failed) {
        e->status = error_set(e->error, STATUS_CORRUPT, "the functions are damaged in the backup");
    }
}

/* This takes a pass of its own, so that a refusal comes before the first byte. */
static enum status list_series(struct exporter *e)
{
    const struct export_config *c = e->config;
    char line[sizeof(struct quoted) + 80];
    struct backup_record r;
    enum status s;
    while ((s = backup_chain_next(c->chain, &r, e->error)) == STATUS_OK) {
        if (r.kind != BACKUP_OBJECT || r.object.type != OBJECT_TYPE_TIMESERIES ||
            object_is_expired(&r.object, time_of(e, &r))) {
            continue;
        }
        e->report.series++;
        (void)snprintf(line,
                       sizeof line,
                       "a dump cannot carry the time series %s of database %d",
                       target_quote(r.key.name).text,
                       r.key.database);
        if (c->note != NULL) {
            c->note(line);
        } else if (!c->skips) {
            return error_set(e->error,
                             STATUS_INVALID,
                             "%s; use 'dougong backup', and 'dougong export --skip' for a dump "
                             "without series",
                             line);
        }
    }
    if (s != STATUS_NOT_FOUND) {
        return s;
    }
    backup_chain_rewind(c->chain);
    if (e->report.series > 0 && !c->skips) {
        return error_set(e->error,
                         STATUS_INVALID,
                         "the time series above cannot be exported (%" PRIu64
                         " in all), so nothing was written; --skip leaves them out",
                         e->report.series);
    }
    return STATUS_OK;
}

static void write_records(struct exporter *e)
{
    while (flush_if_full(e)) {
        struct backup_record r;
        enum status s = backup_chain_next(e->config->chain, &r, e->error);
        if (s != STATUS_OK) {
            e->status = s == STATUS_NOT_FOUND ? STATUS_OK : s;
            return;
        }
        uint64_t read_before = e->read_bytes;
        e->read_bytes += backup_chain_encoded(e->config->chain).size;
        if (r.kind == BACKUP_LIBRARIES) {
            write_libraries(e, r.bytes);
        } else if (r.kind == BACKUP_INDEXES) {
            for (struct decoder d = decoder_of(r.bytes); decode_sized(&d).size > 0;) {
                e->report.indexes++;
            }
        } else if (r.kind == BACKUP_OBJECT && r.key.database < LIMIT_DATABASES) {
            write_object(e, &r, read_before);
        }
    }
}

enum status export_write(const struct export_config *config,
                         struct export_report *out_report,
                         struct error *error)
{
    struct exporter e = {
        .config = config,
        .summary = backup_chain_summary(config->chain),
        .error = error,
        .database = LIMIT_DATABASES,
        .output = {.buf = &e.pending,
                   .drain = drain,
                   .has_new_listpacks = config->has_new_listpacks},
    };
    e.report.dialect = e.summary->expiring_hashes > 0 ? config->dialect : EXPORT_REDIS_7_0;
    export_pages_init(&e.pages, config, error);
    buf_init(&e.record, BACKUP_RECORD_BYTES_MAX);
    buf_init(&e.pending, BUF_UNBOUNDED); /* It is flushed after each large element. */

    buf_append_text(&e.pending, dialects[e.report.dialect].magic);
    e.status = e.summary->series > 0 ? list_series(&e) : STATUS_OK;
    write_records(&e);
    append_byte(&e, RDB_OPCODE_END);
    buf_append_u64(&e.pending, crc64_jones(e.crc, e.pending.data, e.pending.size));
    flush(&e);

    buf_deinit(&e.pending);
    buf_deinit(&e.record);
    export_pages_deinit(&e.pages);
    e.report.strings_of_two_forms = e.output.strings_of_two_forms;
    *out_report = e.report;
    return e.status;
}
