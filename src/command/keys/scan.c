/*
 * Whole-database commands: SCAN, KEYS, RANDOMKEY, DBSIZE, FLUSHDB and FLUSHALL. A handler sees one
 * group, and the router combines the results of the groups.
 */
#include "command/keys/scan.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/glob.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "model/data/slot_set.h"
#include "model/keyspace/type.h"

#define COUNT_DEFAULT 10
#define PATTERN_TOO_LONG "ERR pattern is too long"

static enum command_result scan_run(struct command_call *call);
static enum command_result cluster_scan_run(struct command_call *call);
static enum command_result walk_run(struct command_call *call);
static enum command_result dbsize_run(struct command_call *call);
static enum command_result bandsize_run(struct command_call *call);
static enum command_result flushdb_run(struct command_call *call);
static enum command_result flushall_run(struct command_call *call);

#define FLUSH_COMMAND                                                                              \
    .semantics = 1, .arity = -1, .syntax = "[ASYNC | SYNC]",                                       \
    .flags = COMMAND_WRITE | COMMAND_FREES, .policy = COMMAND_ALL_GROUPS,                          \
    .merge = COMMAND_MERGE_OK, .section = SECTION_SERVER, .since = "1.0.0",                        \
    .also_in = CATEGORY_KEYSPACE | CATEGORY_DANGEROUS,                                             \
    .tips = "request_policy:all_shards response_policy:all_succeeded"

const struct command command_table_scan[] = {
    {
        .name = "scan",
        .handler = scan_run,
        .id = COMMAND_ID_SCAN,
        .semantics = 1,
        .arity = -2,
        .syntax = "cursor:int [MATCH pattern] [COUNT count:int] [TYPE type]",
        .flags = COMMAND_READ,
        .policy = COMMAND_BY_CURSOR,
        .section = SECTION_GENERIC,
        .since = "2.8.0",
        .complexity = "O(1) for every call. O(N) for a complete iteration, including enough "
                      "command calls for the cursor to return back to 0. N is the number of "
                      "elements inside the collection.",
        .summary = "Incrementally iterate the keys space",
        .tips = "nondeterministic_output request_policy:special",
    },
    {
        .name = "keys",
        .handler = cluster_scan_run,
        .arity = 2,
        .syntax = "pattern",
        .flags = COMMAND_READ,
        .policy = COMMAND_CLUSTER_SCAN,
        .merge = COMMAND_MERGE_ARRAY,
        .section = SECTION_GENERIC,
        .since = "1.0.0",
        .complexity = "O(N) with N being the number of keys in the database, under the assumption "
                      "that the key names in the database and the given pattern have limited "
                      "length.",
        .summary = "Find all keys matching the given pattern",
        .also_in = CATEGORY_DANGEROUS,
        .tips = "request_policy:all_shards nondeterministic_output_order",
    },
    {
        .name = "randomkey",
        .handler = cluster_scan_run,
        .arity = 1,
        .flags = COMMAND_READ,
        .policy = COMMAND_CLUSTER_SCAN,
        .section = SECTION_GENERIC,
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Return a random key from the keyspace",
        .tips = "request_policy:all_shards nondeterministic_output",
    },
    {
        .name = "dbsize",
        .handler = dbsize_run,
        .id = COMMAND_ID_DBSIZE,
        .semantics = 1,
        .arity = 1,
        .flags = COMMAND_READ | COMMAND_FAST,
        .policy = COMMAND_ALL_GROUPS,
        .merge = COMMAND_MERGE_SUM,
        .section = SECTION_SERVER,
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Return the number of keys in the selected database",
        .also_in = CATEGORY_KEYSPACE,
        .tips = "request_policy:all_shards response_policy:agg_sum",
    },
    {
        .name = "flushdb",
        FLUSH_COMMAND,
        .handler = flushdb_run,
        .id = COMMAND_ID_FLUSHDB,
        .complexity = "O(N) where N is the number of keys in the selected database",
        .summary = "Remove all keys from the current database",
    },
    {
        .name = "flushall",
        FLUSH_COMMAND,
        .handler = flushall_run,
        .id = COMMAND_ID_FLUSHALL,
        .complexity = "O(N) where N is the total number of keys in all databases",
        .summary = "Remove all keys from all databases",
    },
    {.name = NULL},
};

const struct command command_table_walk[] = {
    {
        /*
         * WALK cursor [MATCH pattern] [COUNT count] [TYPE type] replaces KEYS, SCAN and RANDOMKEY
         * in the body of a transaction. It returns the number of keys visited and all matching keys
         * from the cursor on. The gateway builds the client's reply from them.
         */
        .name = "walk",
        .handler = walk_run,
        .id = COMMAND_ID_WALK,
        .semantics = 1,
        .level = LEVEL_READS,
        .arity = -2,
        .flags = COMMAND_READ | COMMAND_INTERNAL,
        .policy = COMMAND_ALL_GROUPS,
        .merge = COMMAND_MERGE_WALK,
        .section = SECTION_GENERIC,
        .since = "1.0.0",
        .summary = "Tell the keys of a database, inside a transaction",
    },
    {
        /* BANDSIZE bits replaces DBSIZE at a master that has only some bands (SLOTS-7). */
        .name = "bandsize",
        .handler = bandsize_run,
        .id = COMMAND_ID_BANDSIZE,
        .semantics = 1,
        .level = LEVEL_PIPELINES,
        .arity = 2,
        .flags = COMMAND_READ | COMMAND_INTERNAL,
        .policy = COMMAND_ALL_GROUPS,
        .merge = COMMAND_MERGE_SUM,
        .section = SECTION_SERVER,
        .since = "1.0.0",
        .is_forwarded = true,
        .summary = "Count the keys of some bands",
    },
    {.name = NULL},
};

const struct command *scan_command(void)
{
    return &command_table_scan[0];
}

/* ---- cursors --------------------------------------------------------------------------------- */

const char scan_invalid_cursor[] = "ERR invalid cursor";

/* Follows Redis, which uses strtoul: a leading sign is allowed, and empty text means 0. */
bool scan_cursor_read(struct bytes text, uint64_t *out_cursor)
{
    bool has_sign = text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');
    size_t begin = has_sign ? 1 : 0;
    uint64_t value = 0;
    if (has_sign && text.size == 1) {
        return false;
    }
    for (size_t i = begin; i < text.size; i++) {
        uint8_t digit = text.data[i];
        if (digit < '0' || digit > '9' || __builtin_mul_overflow(value, 10u, &value) ||
            __builtin_add_overflow(value, (uint64_t)digit - '0', &value)) {
            return false;
        }
    }
    *out_cursor = has_sign && text.data[0] == '-' ? 0 - value : value;
    return true;
}

uint64_t scan_cursor_within(uint64_t cursor, const struct slot_set *slots)
{
    uint64_t slot = scan_cursor_slot(cursor);
    if (slot >= SLOT_COUNT || slot_set_has(slots, (uint32_t)slot)) {
        return cursor;
    }
    return (uint64_t)slot_set_next(slots, (uint32_t)slot) << SCAN_CURSOR_SLOT_SHIFT;
}

void scan_write_header(struct buf *out, uint64_t cursor, size_t count)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)cursor);
    resp_write_array(out, 2);
    resp_write_bulk_text(out, text);
    resp_write_array(out, count);
}

/* ---- SCAN ------------------------------------------------------------------------------------ */

/* Returns the cursor that points at the key. */
static uint64_t place_of(struct bytes key)
{
    return (uint64_t)slot_of_key(key) << SCAN_CURSOR_SLOT_SHIFT | row_key_hash(key);
}

const char *scan_options_read(const struct command_call *call, struct scan_options *out)
{
    bool has_key = call->command->keys.first != 0;
    size_t cursor_at = has_key ? 2 : 1;
    *out = (struct scan_options){.count = COUNT_DEFAULT};
    if (!scan_cursor_read(call->args[cursor_at], &out->cursor)) {
        return scan_invalid_cursor;
    }
    for (size_t i = cursor_at + 1; i < call->arg_count; i++) {
        struct bytes word = call->args[i];
        if (call->command->id == COMMAND_ID_HSCAN_NOVALUES &&
            bytes_equal_nocase(word, "novalues")) {
            out->omits_values = true;
            continue;
        }
        if (++i == call->arg_count) {
            return ERROR_SYNTAX;
        }
        struct bytes value = call->args[i];
        if (bytes_equal_nocase(word, "count")) {
            if (!bytes_to_i64(value, &out->count)) {
                return ERROR_NOT_AN_INTEGER;
            }
            if (out->count < 1) {
                return ERROR_SYNTAX;
            }
        } else if (bytes_equal_nocase(word, "match")) {
            if (value.size > LIMIT_PATTERN_BYTES) {
                return PATTERN_TOO_LONG;
            }
            out->pattern = value;
            /* A lone "*" selects all keys, even the empty one, which glob_matches would reject. */
            out->has_pattern = !bytes_equal_text(value, "*");
        } else if (!has_key && bytes_equal_nocase(word, "type")) {
            out->type = value;
            out->has_type = true;
        } else {
            return ERROR_SYNTAX;
        }
    }
    return NULL;
}

/*
 * Holds the progress of one SCAN. The keys of the current place may be incomplete, and are returned
 * only once all of them have been seen.
 */
struct scan {
    const struct scan_options *options;
    const struct view *view;
    uint64_t looked_at;
    uint64_t passed; /* looked_at plus the expired keys */
    uint64_t steps;  /* upper bound of the pattern matching steps */
    bool has_place;
    bool has_passed; /* at least one place is complete */
    bool is_stopped; /* a limit was reached; the next call resumes at `place` */
    uint64_t place;
    struct buf keys;
    size_t count;
    size_t keys_before; /* keys.size and count at the start of the current place */
    size_t count_before;
};

static bool is_wanted(const struct scan_options *o, struct bytes key, const struct object *object)
{
    return (!o->has_type || bytes_equal_nocase(o->type, type_ops(object->type)->name)) &&
           (!o->has_pattern || glob_matches(o->pattern, key));
}

static bool is_enough(const struct scan *s)
{
    return s->looked_at >= (uint64_t)s->options->count || s->passed >= SCAN_KEYS_MAX ||
           s->keys.size >= SCAN_REPLY_BYTES || s->steps >= SCAN_MATCH_STEPS;
}

static bool on_key(void *ctx, struct bytes key, const struct object *object)
{
    struct scan *s = ctx;
    uint64_t place = place_of(key);
    if (!s->has_place || place != s->place) {
        s->has_passed = s->has_place;
        s->has_place = true;
        s->place = place;
        s->keys_before = s->keys.size;
        s->count_before = s->count;
        s->is_stopped = is_enough(s) || (s->view->is_range_long && place > s->options->cursor);
    }
    if (s->is_stopped) {
        return false;
    }
    s->passed++;
    if (object == NULL) {
        return true;
    }
    s->looked_at++;
    s->steps += (uint64_t)s->options->pattern.size * key.size;
    if (is_wanted(s->options, key, object)) {
        resp_write_bulk(&s->keys, key);
        s->count++;
    }
    return true;
}

/* Returns the cursor for the start of the next group, or 0 after the last group. */
static uint64_t place_behind(const struct view *view)
{
    return view->slot_end < SLOT_COUNT ? (uint64_t)view->slot_end << SCAN_CURSOR_SLOT_SHIFT : 0;
}

/* Collects keys. Returns false if it meets a row that is not cached before completing any place. */
static bool collect(struct command_call *call, struct scan *s, uint64_t *out_cursor)
{
    uint64_t begin = s->options->cursor;
    uint64_t first = (uint64_t)call->view->slot_first << SCAN_CURSOR_SLOT_SHIFT;
    *out_cursor = place_behind(call->view);
    if (scan_cursor_slot(begin) >= call->view->slot_end) {
        return true;
    }
    begin = MAX(begin, first);
    call->view->range_keys =
        s->options->count < SCAN_KEYS_MAX ? (uint32_t)s->options->count : SCAN_KEYS_MAX;
    enum status status =
        view_range(call->view, (uint16_t)scan_cursor_slot(begin), (uint32_t)begin, on_key, s);
    if (status == STATUS_NOT_CACHED && !s->has_passed) {
        return false;
    }
    if (status == STATUS_NOT_CACHED || s->is_stopped) {
        s->keys.size = s->keys_before;
        s->count = s->count_before;
        *out_cursor = s->place;
    }
    return true;
}

static enum command_result scan_run(struct command_call *call)
{
    struct scan_options options;
    const char *error = scan_options_read(call, &options);
    if (error != NULL) {
        return command_fail(call, error);
    }
    struct scan s = {.options = &options, .view = call->view};
    uint64_t cursor = 0;
    buf_init(&s.keys, BUF_UNBOUNDED); /* at most SCAN_REPLY_BYTES plus the keys of one place */
    bool is_done = collect(call, &s, &cursor);
    if (is_done) {
        scan_write_header(call->reply, cursor, s.count);
        buf_append_bytes(call->reply, buf_bytes(&s.keys));
    }
    buf_deinit(&s.keys);
    return is_done ? COMMAND_DONE : COMMAND_NOT_CACHED;
}

/* ---- WALK ------------------------------------------------------------------------------------ */

struct walk {
    const struct scan_options *options;
    struct command_walked *walked;
    struct buf keys;
    size_t count;
};

static bool on_walked(void *ctx, struct bytes key, const struct object *object)
{
    struct walk *w = ctx;
    w->walked->bytes += (uint64_t)key.size * (1 + w->options->pattern.size);
    if (object != NULL && place_of(key) >= w->options->cursor &&
        is_wanted(w->options, key, object)) {
        resp_write_bulk(&w->keys, key);
        w->count++;
    }
    return w->walked->bytes <= LIMIT_MULTI_WALK_BYTES;
}

enum command_result scan_walk_too_many(struct buf *reply)
{
    resp_write_errorf(reply,
                      "ERR inside a transaction KEYS, SCAN and RANDOMKEY look at no more than %u "
                      "keys in all; call them outside MULTI",
                      LIMIT_MULTI_WALK_KEYS);
    return COMMAND_ERROR;
}

/*
 * Also uses up the budget, so that later WALKs of the transaction fail too. The count reached so
 * far depends on which rows were cached, and could differ between replicas.
 */
static enum command_result walk_too_long(struct command_walked *walked, struct buf *reply)
{
    walked->bytes = LIMIT_MULTI_WALK_BYTES + 1;
    resp_write_errorf(reply,
                      "ERR inside a transaction KEYS, SCAN and RANDOMKEY look at no more than %u "
                      "bytes of keys, each counted with the length of the pattern; call them "
                      "outside MULTI",
                      LIMIT_MULTI_WALK_BYTES);
    return COMMAND_ERROR;
}

static void write_walked(const struct walk *w, uint64_t looked_at, struct buf *reply)
{
    resp_write_array(reply, w->count + 1);
    resp_write_integer(reply, (int64_t)looked_at);
    buf_append_bytes(reply, buf_bytes(&w->keys));
}

/* Returns all keys at once, because a transaction cannot be resumed with a cursor. */
static enum command_result walk_run(struct command_call *call)
{
    struct scan_options options;
    const char *error = scan_options_read(call, &options);
    if (error != NULL) {
        return command_fail(call, error);
    }
    struct walk w = {.options = &options, .walked = call->walked};
    uint64_t looked_at = view_count(call->view).keys;
    w.walked->keys += looked_at;
    if (w.walked->keys > LIMIT_MULTI_WALK_KEYS) {
        return scan_walk_too_many(call->reply);
    }
    buf_init(&w.keys, BUF_UNBOUNDED); /* at most LIMIT_MULTI_WALK_BYTES plus framing */
    enum status status = view_range(call->view, (uint16_t)call->view->slot_first, 0, on_walked, &w);
    enum command_result result = status == STATUS_OK ? COMMAND_DONE : COMMAND_NOT_CACHED;
    if (status == STATUS_TOO_LARGE || w.walked->bytes > LIMIT_MULTI_WALK_BYTES) {
        result = walk_too_long(w.walked, call->reply);
    } else if (result == COMMAND_DONE) {
        write_walked(&w, looked_at, call->reply);
    }
    buf_deinit(&w.keys);
    return result;
}

/* The router runs KEYS and RANDOMKEY as a series of SCANs, so this handler is never called. */
static enum command_result cluster_scan_run(struct command_call *call)
{
    (void)call;
    unreachable("sweeps never reach a handler");
}

/* ---- DBSIZE, FLUSHDB, FLUSHALL --------------------------------------------------------------- */

static enum command_result dbsize_run(struct command_call *call)
{
    return command_integer(call, (int64_t)view_count(call->view).keys);
}

static enum command_result bandsize_run(struct command_call *call)
{
    struct decoder d = decoder_of(call->args[1]);
    uint64_t bands = decode_u64(&d);
    if (!decoder_is_done(&d)) {
        return command_fail(call, ERROR_SYNTAX);
    }
    return command_integer(call, (int64_t)call->view->ops->count_bands(call->view, bands).keys);
}

/* A flush takes constant time here, so ASYNC and SYNC are equivalent. */
static bool is_flush_mode(const struct bytes *args, size_t arg_count)
{
    return arg_count == 1 || (arg_count == 2 && (bytes_equal_nocase(args[1], "async") ||
                                                 bytes_equal_nocase(args[1], "sync")));
}

static enum command_result flushdb_run(struct command_call *call)
{
    if (!is_flush_mode(call->args, call->arg_count)) {
        return command_fail(call, ERROR_SYNTAX);
    }
    view_flush(call->view);
    return command_ok(call);
}

static enum command_result flushall_run(struct command_call *call)
{
    if (!is_flush_mode(call->args, call->arg_count)) {
        return command_fail(call, ERROR_SYNTAX);
    }
    for (unsigned database = 0; database < LIMIT_DATABASES; database++) {
        view_select(call->view, (uint8_t)database);
        view_flush(call->view);
    }
    return command_ok(call);
}
