/* The HyperLogLog commands. They work on strings in the format of keyspace/string/hyperloglog.h. */
#include "model/keyspace/string/hyperloglog.h"

#include "base/protocol/resp_writer.h"
#include "command/types/collection.h"
#include "command/types/string_access.h"

#define FOREIGN_ERROR "WRONGTYPE Key is not a valid HyperLogLog string value."
#define CORRUPT_ERROR "INVALIDOBJ Corrupted HLL object detected"

static enum command_result pfadd_run(struct command_call *call);
static enum command_result pfcount_run(struct command_call *call);
static enum command_result pfmerge_run(struct command_call *call);
static uint64_t dense_growth(const struct bytes *args, size_t arg_count);

const struct command command_table_hyperloglog[] = {
    {
        .name = "pfadd",
        .handler = pfadd_run,
        .id = COMMAND_ID_PFADD,
        ONE_SHARD_COMMAND(SECTION_HYPERLOGLOG),
        .level = LEVEL_SETS,
        .arity = -2,
        .syntax = "key [element ...]",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW insert"},
        .growth_of = dense_growth,
        .since = "2.8.9",
        .complexity = "O(1) to add every element.",
        .summary = "Adds the specified elements to the specified HyperLogLog.",
    },
    {
        .name = "pfcount",
        .handler = pfcount_run,
        .id = COMMAND_ID_PFCOUNT,
        ONE_SHARD_COMMAND(SECTION_HYPERLOGLOG),
        .level = LEVEL_SETS,
        .arity = -2,
        .syntax = "key ...",
        .flags = COMMAND_READ | COMMAND_MAY_REPLICATE,
        .keys =
            {
                .first = 1,
                .last = -1,
                .step = 1,
                .access = "RW access",
                .note = "RW because it may change the internal representation of the key, and "
                        "propagate to replicas",
            },
        .since = "2.8.9",
        .complexity = "O(1) with a very small average constant time when called with a single key. "
                      "O(N) with N being the number of keys, and much bigger constant times, when "
                      "called with multiple keys.",
        .summary = "Return the approximated cardinality of the set(s) observed by the HyperLogLog "
                   "at key(s).",
    },
    {
        .name = "pfmerge",
        .handler = pfmerge_run,
        .id = COMMAND_ID_PFMERGE,
        ONE_SHARD_COMMAND(SECTION_HYPERLOGLOG),
        .level = LEVEL_SETS,
        .arity = -2,
        .syntax = "destkey:key [sourcekey:key ...]",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES,
        .keys = {.first = 1, .last = -1, .step = 1, .access = "RW access insert|RO access"},
        .growth_of = dense_growth,
        .since = "2.8.9",
        .complexity = "O(N) to merge N HyperLogLogs, but with high constant times.",
        .summary = "Merge N different HyperLogLogs into a single one.",
    },
    {.name = NULL},
};

/* A single element can make a new key dense. */
static uint64_t dense_growth(const struct bytes *args, size_t arg_count)
{
    (void)args;
    (void)arg_count;
    return HYPERLOGLOG_DENSE_BYTES;
}

/* ---- reading and writing keys ---------------------------------------------------------------- */

/* A command looks at one key at a time. This is too large to be cleared for each command. */
struct counter {
    struct command_call *call;
    uint64_t expires_ms; /* of the key that is loaded */
    struct hyperloglog key;
    struct hyperloglog_union all;
};

static void begin(struct counter *c, struct command_call *call)
{
    c->call = call;
    c->expires_ms = 0;
    c->key.state = HYPERLOGLOG_OK;
    c->key.is_changed = false;
}

/* Turns the state of the loaded key into the result of the command. */
static enum command_result judge(struct counter *c)
{
    if (c->key.state == HYPERLOGLOG_FOREIGN) {
        return command_fail(c->call, FOREIGN_ERROR);
    }
    if (c->key.state == HYPERLOGLOG_CORRUPT) {
        return command_fail(c->call, CORRUPT_ERROR);
    }
    return hyperloglog_is_ok(&c->key) ? COMMAND_DONE : COMMAND_NOT_CACHED;
}

static enum command_result load(struct counter *c, struct string *string)
{
    c->expires_ms = string->object.expires_ms;
    hyperloglog_load(&c->key, string);
    enum command_result result = string_end(c->call, string);
    return result == COMMAND_DONE ? judge(c) : result;
}

static enum command_result load_destination(struct counter *c)
{
    struct string string;
    enum command_result stop = COMMAND_DONE;
    return string_get(c->call, c->call->args[1], &string, &stop) ? load(c, &string) : stop;
}

static enum command_result save_destination(struct counter *c)
{
    if (!hyperloglog_is_ok(&c->key) || !c->key.is_changed) {
        return judge(c);
    }
    struct object object = {
        .type = OBJECT_TYPE_STRING,
        .expires_ms = c->expires_ms,
        .value = hyperloglog_bytes(&c->key),
    };
    return string_put(c->call, c->call->args[1], &object);
}

/* Loads a key for its contents. An absent one is empty. */
static enum command_result load_source(struct counter *c, struct bytes key)
{
    struct string string;
    enum command_result stop = COMMAND_DONE;
    return string_look_up(c->call, key, &string, &stop) ? load(c, &string) : stop;
}

/* Unites all keys of the command, of which the first is loaded already. */
static enum command_result gather_all(struct counter *c)
{
    memset(&c->all, 0, sizeof c->all);
    hyperloglog_gather(&c->key, &c->all);
    for (size_t i = 2; i < c->call->arg_count && hyperloglog_is_ok(&c->key); i++) {
        enum command_result result = load_source(c, c->call->args[i]);
        if (result != COMMAND_DONE) {
            return result;
        }
        hyperloglog_gather(&c->key, &c->all);
    }
    return judge(c);
}

/* ---- the commands ---------------------------------------------------------------------------- */

static enum command_result pfadd_run(struct command_call *call)
{
    struct counter c;
    begin(&c, call);
    enum command_result result = load_destination(&c);
    if (result != COMMAND_DONE) {
        return result;
    }
    for (size_t i = 2; i < call->arg_count && hyperloglog_is_ok(&c.key); i++) {
        hyperloglog_add(&c.key, call->args[i]);
    }
    result = save_destination(&c);
    if (result == COMMAND_DONE) {
        resp_write_integer(call->reply, c.key.is_changed ? 1 : 0);
    }
    return result;
}

/* A read cannot cache its count, but it uses one that came with a string from Redis. */
static enum command_result pfcount_run(struct command_call *call)
{
    struct counter c;
    begin(&c, call);
    int64_t count = 0;
    enum command_result result = load_source(&c, call->args[1]);
    if (result != COMMAND_DONE) {
        return result;
    }
    if (call->arg_count > 2 || !hyperloglog_cached_count(&c.key, &count)) {
        result = gather_all(&c);
        if (result != COMMAND_DONE) {
            return result;
        }
        if (!hyperloglog_estimate(call->view, &c.all, &count)) {
            return COMMAND_NOT_CACHED;
        }
    }
    return command_integer(call, count);
}

static enum command_result pfmerge_run(struct command_call *call)
{
    struct counter c;
    begin(&c, call);
    enum command_result result = load_source(&c, call->args[1]);
    result = result == COMMAND_DONE ? gather_all(&c) : result;
    result = result == COMMAND_DONE ? load_destination(&c) : result;
    if (result != COMMAND_DONE) {
        return result;
    }
    hyperloglog_merge(&c.key, &c.all);
    result = save_destination(&c);
    if (result == COMMAND_DONE) {
        resp_write_simple(call->reply, "OK");
    }
    return result;
}
