/* DUMP and RESTORE, which serialize values in a format that Redis shares. */
#include "base/assert.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/rdb/collection.h"
#include "command/rdb/module.h"
#include "command/rdb/stream.h"
#include "command/types/collection.h"
#include "command/types/string_access.h"
#include "model/keyspace/budget.h"

static enum command_result dump_run(struct command_call *call);
static enum command_result restore_run(struct command_call *call);

static uint64_t restore_growth(const struct bytes *args, size_t arg_count);

const struct command command_table_dump[] = {
    {
        .name = "dump",
        .handler = dump_run,
        .id = COMMAND_ID_DUMP,
        ONE_SHARD_COMMAND(SECTION_GENERIC),
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "2.6.0",
        .complexity =
            "O(1) to access the key and additional O(N*M) to serialize it, where N is the "
            "number of Redis objects composing the value and M their average size. For "
            "small string values the time complexity is thus O(1)+O(1*M) where M is "
            "small, so simply O(1).",
        .summary = "Return a serialized version of the value stored at the specified key.",
        .tips = "nondeterministic_output",
    },
    {
        .name = "restore",
        .handler = restore_run,
        .id = COMMAND_ID_RESTORE,
        .growth_of = restore_growth,
        ONE_SHARD_COMMAND(SECTION_GENERIC),
        .arity = -4,
        .syntax = "key ttl:int serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds:int] "
                  "[FREQ frequency:int]",
        .flags = COMMAND_WRITE | COMMAND_GROWS,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "OW update"},
        .since = "2.6.0",
        .complexity = "O(1) to create the new key and additional O(N*M) to reconstruct the "
                      "serialized value, where N is the number of Redis objects composing the "
                      "value and M their average size. For small string values the time complexity "
                      "is thus O(1)+O(1*M) where M is small, so simply O(1). However for sorted "
                      "set values the complexity is O(N*M*log(N)) because inserting values into "
                      "sorted sets is O(log(N)).",
        .summary = "Create a key using the provided serialized value, previously obtained using "
                   "DUMP.",
        .also_in = CATEGORY_DANGEROUS,
    },
    {.name = NULL},
};

/* ---- DUMP ------------------------------------------------------------------------------------ */

static enum command_result dump_string(struct command_call *call, const struct object *object)
{
    /* Below this level, a replica may run an older build, whose reply must be the same. */
    size_t piece_bytes = call->level >= LEVEL_PAGES ? RDB_PIECE_BYTES : LIMIT_VALUE_BYTES;
    struct string string;
    struct buf payload;
    string_open(&string, call->view, call->args[1], object);
    if (string_is_sparse(&string)) {
        return command_fail(call, STRING_NOT_WHOLE);
    }
    struct bytes value = string_whole(&string);
    buf_init(&payload, value.size + RDB_PAYLOAD_EXTRA_BYTES);
    bool is_done =
        string_is_ok(&string) && rdb_string_dump(call->view, &payload, value, piece_bytes);
    string_close(&string);
    is_done = is_done && command_write_bulk(call, buf_bytes(&payload));
    buf_deinit(&payload);
    return is_done ? COMMAND_DONE : COMMAND_NOT_CACHED;
}

static enum command_result dump_collection(struct command_call *call, const struct object *object)
{
    struct collection c;
    uint64_t budget = budget_bytes(call->view);
    bool is_tight = budget > 0 && budget < LIMIT_REPLY_ELEMENTS_BYTES;
    struct buf payload = buf_empty(is_tight ? budget : LIMIT_REPLY_ELEMENTS_BYTES);
    if (!collection_open_object(&c, call, call->args[1], object)) {
        return c.stop;
    }
    bool fits = object->type == OBJECT_TYPE_STREAM ? rdb_stream_dump(&c.tree, &payload)
                                                   : rdb_collection_dump(&c.tree, &payload);
    if (fits) {
        collection_write(&c, buf_bytes(&payload));
    } else if (is_tight) {
        (void)collection_reply_fits(&c, budget + 1);
    }
    buf_deinit(&payload);
    if (fits || !collection_is_good(&c)) {
        return collection_finish(&c);
    }
    collection_close(&c);
    return command_failf(
        call,
        "ERR the payload would be larger than %u bytes: copy the key in parts with "
        "%s",
        LIMIT_REPLY_ELEMENTS_BYTES,
        object->type == OBJECT_TYPE_STREAM ? "XRANGE" : "LRANGE, HSCAN, SSCAN or ZSCAN");
}

static enum command_result dump_module(struct command_call *call, const struct object *object)
{
    struct string value;
    struct buf payload = buf_empty(BUF_UNBOUNDED);
    size_t size = string_size_of(object);
    if (size > LIMIT_VALUE_BYTES - RDB_MODULE_EXTRA_BYTES) {
        return command_failf(call,
                             "ERR the payload would be larger than %u bytes: copy the key with %s",
                             LIMIT_VALUE_BYTES,
                             rdb_module_of(object->type)->copied_by);
    }
    if (!budget_allows_reply(call->view, call->reply, size)) {
        return COMMAND_NOT_CACHED;
    }
    string_open(&value, call->view, call->args[1], object);
    buf_append_u8(&payload, RDB_TYPE_MODULE_2);
    bool is_written = rdb_module_write(&value, &(struct rdb_output){.buf = &payload});
    bool is_done = is_written && rdb_append_footer(call->view, &payload, 0) &&
                   command_write_bulk(call, buf_bytes(&payload));
    string_close(&value);
    buf_deinit(&payload);
    if (!is_written && string_is_ok(&value)) {
        return command_fail(call, "ERR the stored value is unsound; delete it");
    }
    return is_done ? COMMAND_DONE : COMMAND_NOT_CACHED;
}

static enum command_result dump_run(struct command_call *call)
{
    struct object object;
    enum status s = command_look_up(call, call->args[1], &object);
    if (s == STATUS_NOT_CACHED) {
        return COMMAND_NOT_CACHED;
    }
    if (s == STATUS_NOT_FOUND) {
        resp_write_null(call->reply, call->resp);
        return COMMAND_DONE;
    }
    ensure(s == STATUS_OK);
    if (object.type == OBJECT_TYPE_STRING) {
        return dump_string(call, &object);
    }
    if (rdb_module_of(object.type) != NULL) {
        return dump_module(call, &object);
    }
    if (object.type == OBJECT_TYPE_TIMESERIES) {
        return command_fail(call, "ERR a time series cannot be dumped; use TS.INFO and TS.RANGE");
    }
    /* Below this level, a replica may run an older build, whose reply must be the same. */
    if (call->level < LEVEL_SETS) {
        return command_fail(call, "ERR only strings can be dumped here");
    }
    return dump_collection(call, &object);
}

/* ---- RESTORE --------------------------------------------------------------------------------- */

#define FREQUENCY_MAX 255

struct restore_options {
    bool is_replacing;
    bool is_absolute;
    bool has_idle_time;
    bool has_frequency;
    int64_t ttl_ms;
};

/* IDLETIME and FREQ are only checked here. The gateway acts on them (command/uses.c). */
static bool take_idle_time(struct command_call *call, struct bytes text, struct restore_options *o)
{
    int64_t value = 0;
    if (!argument_integer(call, text, &value)) {
        return false;
    }
    if (value < 0) {
        return argument_refuse(call, "ERR Invalid IDLETIME value, must be >= 0");
    }
    o->has_idle_time = true;
    return true;
}

static bool take_frequency(struct command_call *call, struct bytes text, struct restore_options *o)
{
    int64_t value = 0;
    if (!argument_integer(call, text, &value)) {
        return false;
    }
    if (value < 0 || value > FREQUENCY_MAX) {
        return argument_refuse(call, "ERR Invalid FREQ value, must be >= 0 and <= 255");
    }
    o->has_frequency = true;
    return true;
}

static bool restore_parse(struct command_call *call, struct restore_options *out_options)
{
    struct restore_options o = {0};
    for (size_t i = 4; i < call->arg_count; i++) {
        struct bytes word = call->args[i];
        bool has_value = i + 1 < call->arg_count;
        bool is_good = true;
        if (bytes_equal_nocase(word, "replace")) {
            o.is_replacing = true;
        } else if (bytes_equal_nocase(word, "absttl")) {
            o.is_absolute = true;
        } else if (bytes_equal_nocase(word, "idletime") && has_value && !o.has_frequency) {
            is_good = take_idle_time(call, call->args[++i], &o);
        } else if (bytes_equal_nocase(word, "freq") && has_value && !o.has_idle_time) {
            is_good = take_frequency(call, call->args[++i], &o);
        } else {
            resp_write_error(call->reply, ERROR_SYNTAX);
            is_good = false;
        }
        if (!is_good) {
            return false;
        }
    }
    *out_options = o;
    return true;
}

static bool restore_ttl(struct command_call *call, struct restore_options *o)
{
    if (!argument_integer(call, call->args[2], &o->ttl_ms)) {
        return false;
    }
    if (o->ttl_ms < 0) {
        return argument_refuse(call, "ERR Invalid TTL value, must be >= 0");
    }
    return true;
}

static const char *restore_error(const struct command_call *call, enum rdb_verdict verdict)
{
    switch (verdict) {
    case RDB_GOOD:
    case RDB_STOPPED:
        return NULL;
    case RDB_BAD_FOOTER:
        return "ERR DUMP payload version or checksum are wrong";
    case RDB_BAD_FORMAT:
        return "ERR Bad data format";
    case RDB_OTHER_TYPE:
        return call->level < LEVEL_SETS
                   ? "ERR only strings can be restored here, the payload is of another type"
                   : "ERR the payload is of a newer type, which cannot be restored here";
    case RDB_TOO_LARGE:
        return STRING_TOO_LONG;
    case RDB_TOO_MUCH:
        return "ERR the payload is too large once it is decompressed: copy the key in parts";
    case RDB_STREAM:
        return "ERR the payload is a stream, which cannot be restored here";
    case RDB_MODULE:
        return "ERR the payload is a value of a module, which cannot be restored here";
    case RDB_EXPIRING_FIELDS:
        return "ERR the payload is a hash with field expiry, which cannot be restored here";
    }
    unreachable("every verdict on payloads is handled");
}

static enum command_result restore_refuse(struct command_call *call, enum rdb_verdict verdict)
{
    return verdict == RDB_STOPPED ? COMMAND_NOT_CACHED
                                  : command_fail(call, restore_error(call, verdict));
}

static uint64_t expiry_of(const struct command_call *call, const struct restore_options *o)
{
    return (uint64_t)o->ttl_ms + (o->ttl_ms != 0 && !o->is_absolute ? call->now_ms : 0);
}

/* A time above INT64_MAX counts as past, because it wraps around in Redis. */
static bool is_past(const struct command_call *call, uint64_t expires_ms)
{
    return expires_ms != 0 && (expires_ms <= command_expired_ms(call) || expires_ms > INT64_MAX);
}

/* A good payload whose expiry is already past only deletes the old value. */
static enum command_result restore_expired(struct command_call *call)
{
    enum status s = view_delete(call->view, call->args[1]);
    ensure(s == STATUS_OK || s == STATUS_NOT_FOUND);
    return COMMAND_DONE;
}

static bool is_module(struct bytes payload)
{
    return payload.size > RDB_FOOTER_BYTES && payload.data[0] == RDB_TYPE_MODULE_2;
}

/* Restores a string, or a module's value, which is stored like one. */
static enum command_result restore_bytes(struct command_call *call, uint64_t expires_ms)
{
    enum command_result result;
    struct object object = {.type = OBJECT_TYPE_STRING, .expires_ms = expires_ms};
    struct buf scratch = buf_empty(LIMIT_VALUE_BYTES);
    enum rdb_verdict verdict;
    if (call->level >= LEVEL_MODULE_TYPES && is_module(call->args[3])) {
        struct bytes value = rdb_value_of(call->args[3]).bytes;
        verdict = rdb_module_read(call->view, call->seed, value, &scratch, &object.type);
        object.value = buf_bytes(&scratch);
    } else {
        verdict = rdb_string_restore(call->view, call->args[3], &scratch, &object.value);
    }
    if (verdict == RDB_GOOD) {
        resp_write_simple(call->reply, "OK");
        result = is_past(call, expires_ms) ? restore_expired(call)
                                           : string_put(call, call->args[1], &object);
    } else {
        result = restore_refuse(call, verdict);
    }
    buf_deinit(&scratch);
    return result;
}

static enum command_result restore_collection(struct command_call *call, uint64_t expires_ms)
{
    struct collection c;
    struct stream stream;
    enum object_type type;
    enum rdb_verdict verdict = rdb_collection_type(call->args[3], &type);
    if (verdict == RDB_GOOD && call->level < LEVEL_FIELD_EXPIRY &&
        rdb_expiries_of(call->args[3]) != RDB_EXPIRIES_NONE) {
        verdict = RDB_EXPIRING_FIELDS;
    }
    if (verdict == RDB_STREAM && call->level >= LEVEL_STREAMS) {
        type = OBJECT_TYPE_STREAM;
        verdict = RDB_GOOD;
    }
    if (verdict != RDB_GOOD) {
        return restore_refuse(call, verdict);
    }
    if (!collection_create(&c, call, &call->args[1], type)) {
        return c.stop;
    }
    if (type == OBJECT_TYPE_STREAM) {
        stream_open(&stream, &c.tree);
        verdict = rdb_stream_restore(&stream, call->args[3]);
    } else {
        verdict = rdb_collection_restore(&c.tree, call->args[3], call->seed);
    }
    if (verdict != RDB_GOOD) {
        return collection_refuse(&c, restore_error(call, verdict));
    }
    resp_write_simple(call->reply, "OK");
    if (collection_is_good(&c) && is_past(call, expires_ms)) {
        collection_close(&c);
        return restore_expired(call);
    }
    c.tree.expires_ms = expires_ms;
    hash_hide(&c.tree, command_expired_ms(call));
    return collection_finish(&c);
}

static bool is_string(struct bytes payload)
{
    return payload.size == 0 || payload.data[0] == RDB_TYPE_STRING;
}

static enum command_result restore_payload(struct command_call *call,
                                           const struct restore_options *o)
{
    /* Below these levels, a replica may run an older build that refuses such payloads. */
    bool takes_later = call->level >= LEVEL_DELETIONS;
    bool takes_collections = call->level >= LEVEL_SETS;
    enum rdb_verdict verdict = rdb_check_footer(call->view, call->args[3], takes_later);
    if (verdict != RDB_GOOD) {
        return restore_refuse(call, verdict);
    }
    bool is_bytes =
        is_string(call->args[3]) || (call->level >= LEVEL_MODULE_TYPES && is_module(call->args[3]));
    if (takes_collections && !is_bytes) {
        return restore_collection(call, expiry_of(call, o));
    }
    return restore_bytes(call, expiry_of(call, o));
}

static enum command_result restore_run(struct command_call *call)
{
    struct restore_options o;
    if (!restore_parse(call, &o)) {
        return COMMAND_ERROR;
    }
    struct object old;
    enum status s = view_get(call->view, call->args[1], &old);
    if (s == STATUS_NOT_CACHED) {
        return COMMAND_NOT_CACHED;
    }
    if (s == STATUS_OK && !o.is_replacing) {
        return command_fail(call, "BUSYKEY Target key name already exists.");
    }
    return restore_ttl(call, &o) ? restore_payload(call, &o) : COMMAND_ERROR;
}

static uint64_t restore_growth(const struct bytes *args, size_t arg_count)
{
    (void)arg_count;
    if (is_module(args[3])) {
        return MIN(rdb_unpacked_size_max(args[3]), LIMIT_VALUE_BYTES);
    }
    return is_string(args[3]) ? rdb_string_size_max(args[3]) : rdb_collection_size_max(args[3]);
}
