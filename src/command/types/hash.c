/* Commands on the fields of a hash that a client names. */
#include "model/keyspace/hash.h"

#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/collection.h"
#include "command/types/number.h"

static enum command_result hget_run(struct command_call *call);
static enum command_result hexists_run(struct command_call *call);
static enum command_result hstrlen_run(struct command_call *call);
static enum command_result hset_run(struct command_call *call);
static enum command_result hsetnx_run(struct command_call *call);
static enum command_result hincrby_run(struct command_call *call);
static enum command_result hincrbyfloat_run(struct command_call *call);

#define HSET_COMMAND                                                                               \
    .handler = hset_run, HASH_COMMAND, .arity = -4, .syntax = "key <field value> ...",             \
    .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,                                         \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RW update"}, .since = "2.0.0"

const struct command command_table_hash[] = {
    {
        .name = "hget",
        .handler = hget_run,
        .id = COMMAND_ID_HGET,
        HASH_COMMAND,
        .arity = 3,
        .syntax = "key field",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "2.0.0",
        .complexity = "O(1)",
        .summary = "Get the value of a hash field",
    },
    {
        .name = "hmget",
        .handler = hget_run,
        .id = COMMAND_ID_HMGET,
        HASH_COMMAND,
        .arity = -3,
        .syntax = "key field ...",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "2.0.0",
        .complexity = "O(N) where N is the number of fields being requested.",
        .summary = "Get the values of all the given hash fields",
    },
    {
        .name = "hexists",
        .handler = hexists_run,
        .id = COMMAND_ID_HEXISTS,
        HASH_COMMAND,
        .arity = 3,
        .syntax = "key field",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO"},
        .since = "2.0.0",
        .complexity = "O(1)",
        .summary = "Determine if a hash field exists",
    },
    {
        .name = "hstrlen",
        .handler = hstrlen_run,
        .id = COMMAND_ID_HSTRLEN,
        HASH_COMMAND,
        .arity = 3,
        .syntax = "key field",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO"},
        .since = "3.2.0",
        .complexity = "O(1)",
        .summary = "Get the length of the value of a hash field",
    },
    {
        .name = "hset",
        HSET_COMMAND,
        .id = COMMAND_ID_HSET,
        .complexity = "O(1) for each field/value pair added, so O(N) to add N field/value pairs "
                      "when the command is called with multiple field/value pairs.",
        .summary = "Set the string value of a hash field",
    },
    {
        .name = "hmset",
        HSET_COMMAND,
        .id = COMMAND_ID_HMSET,
        .complexity = "O(N) where N is the number of fields being set.",
        .summary = "Set multiple hash fields to multiple values",
    },
    {
        .name = "hsetnx",
        .handler = hsetnx_run,
        .id = COMMAND_ID_HSETNX,
        HASH_COMMAND,
        .arity = 4,
        .syntax = "key field value",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW insert"},
        .since = "2.0.0",
        .complexity = "O(1)",
        .summary = "Set the value of a hash field, only if the field does not exist",
    },
    {
        .name = "hdel",
        .handler = collection_remove_named,
        .id = COMMAND_ID_HDEL,
        HASH_COMMAND,
        .arity = -3,
        .syntax = "key field ...",
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW delete"},
        .since = "2.0.0",
        .complexity = "O(N) where N is the number of fields to be removed.",
        .summary = "Delete one or more hash fields",
    },
    {
        .name = "hincrby",
        .handler = hincrby_run,
        .id = COMMAND_ID_HINCRBY,
        HASH_COMMAND,
        .arity = 4,
        .syntax = "key field increment:int",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access update"},
        .since = "2.0.0",
        .complexity = "O(1)",
        .summary = "Increment the integer value of a hash field by the given number",
    },
    {
        .name = "hincrbyfloat",
        .handler = hincrbyfloat_run,
        .id = COMMAND_ID_HINCRBYFLOAT,
        HASH_COMMAND,
        .arity = 4,
        .syntax = "key field increment:double",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access update"},
        .since = "2.6.0",
        .complexity = "O(1)",
        .summary = "Increment the float value of a hash field by the given amount",
    },
    {.name = NULL},
};

/* ---- reading --------------------------------------------------------------------------------- */

static enum command_result hget_run(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    if (call->command->id == COMMAND_ID_HMGET) {
        resp_write_array(call->reply, call->arg_count - 2);
    }
    for (size_t i = 2; i < call->arg_count && pages_spend(&c.tree.pages, WORK_ITEM); i++) {
        struct bytes value;
        hash_expect(&c.tree, call->args + i, call->arg_count - i, 1);
        if (hash_get(&c.tree, call->args[i], &value)) {
            collection_write(&c, value);
        } else if (collection_reply_fits(&c, 0)) {
            resp_write_null(call->reply, call->resp);
        }
    }
    return collection_finish(&c);
}

static enum command_result hexists_run(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    struct bytes value;
    resp_write_integer(call->reply, hash_get(&c.tree, call->args[2], &value) ? 1 : 0);
    return collection_finish(&c);
}

static enum command_result hstrlen_run(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    struct bytes value;
    bool is_there = hash_get(&c.tree, call->args[2], &value);
    resp_write_integer(call->reply, is_there ? (int64_t)value.size : 0);
    return collection_finish(&c);
}

/* ---- changing -------------------------------------------------------------------------------- */

static enum command_result hset_run(struct command_call *call)
{
    if (call->arg_count % 2 != 0) {
        return command_refuse_arity(call->command, call->reply);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    int64_t added = 0;
    for (size_t i = 2; i < call->arg_count && collection_is_good(&c); i += 2) {
        hash_expect(&c.tree, call->args + i, call->arg_count - i, 2);
        added += hash_set(&c.tree, call->args[i], call->args[i + 1], call->seed) ? 1 : 0;
    }
    if (call->command->id == COMMAND_ID_HMSET) {
        resp_write_simple(call->reply, "OK");
    } else {
        resp_write_integer(call->reply, added);
    }
    return collection_finish(&c);
}

static enum command_result hsetnx_run(struct command_call *call)
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    struct bytes old;
    bool is_added = !hash_get(&c.tree, call->args[2], &old) &&
                    hash_set(&c.tree, call->args[2], call->args[3], call->seed);
    resp_write_integer(call->reply, is_added ? 1 : 0);
    return collection_finish(&c);
}

static enum command_result hincrby_run(struct command_call *call)
{
    int64_t increment = 0;
    if (!argument_integer(call, call->args[3], &increment)) {
        return COMMAND_ERROR;
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    struct bytes old;
    int64_t value = 0;
    if (hash_get(&c.tree, call->args[2], &old) && !bytes_to_i64(old, &value)) {
        return collection_refuse(&c, "ERR hash value is not an integer");
    }
    if (__builtin_add_overflow(value, increment, &value)) {
        return collection_refuse(&c, NUMBER_OVERFLOW);
    }
    uint8_t text[DECIMAL_BYTES];
    struct bytes sum = decimal_of_i64(value, text);
    (void)hash_put(&c.tree, call->args[2], sum, HASH_SAME_EXPIRY, call->seed);
    resp_write_integer(call->reply, value);
    return collection_finish(&c);
}

static enum command_result hincrbyfloat_run(struct command_call *call)
{
    struct float80 increment = {0};
    if (!number_float_parse(call->args[3], &increment)) {
        return command_fail(call, NUMBER_NOT_A_FLOAT);
    }
    if (!float80_is_finite(increment)) {
        return command_fail(call, "ERR value is NaN or Infinity");
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    struct bytes old;
    struct float80 value = {0};
    if (hash_get(&c.tree, call->args[2], &old) && !number_float_parse(old, &value)) {
        return collection_refuse(&c, "ERR hash value is not a float");
    }
    value = float80_add(value, increment);
    if (!float80_is_finite(value)) {
        return collection_refuse(&c, NUMBER_NOT_FINITE);
    }
    char text[NUMBER_FLOAT_TEXT_BYTES];
    struct bytes sum = bytes_of(text, number_float_text(value, text));
    (void)hash_put(&c.tree, call->args[2], sum, HASH_SAME_EXPIRY, call->seed);
    resp_write_bulk(call->reply, sum);
    return collection_finish(&c);
}
