/*
 * MGET, MSET, MSETNX and MSETEX. The writes are atomic: if their keys span several groups, the
 * gateway runs them as a transaction (src/gateway/txn).
 */
#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/types/set_options.h"
#include "command/types/string_access.h"

static enum command_result mget_run(struct command_call *call);
static enum command_result mset_run(struct command_call *call);
static enum command_result msetex_run(struct command_call *call);

const struct command command_table_string_multi[] = {
    {
        .name = "mget",
        .handler = mget_run,
        .id = COMMAND_ID_MGET,
        FAN_OUT_COMMAND(SECTION_STRING, COMMAND_MERGE_ARRAY),
        .arity = -2,
        .syntax = "key ...",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = -1, .step = 1, .access = "RO access"},
        .since = "1.0.0",
        .complexity = "O(N) where N is the number of keys to retrieve.",
        .summary = "Get the values of all the given keys",
        .tips = "request_policy:multi_shard",
    },
    {
        .name = "mset",
        .handler = mset_run,
        .id = COMMAND_ID_MSET,
        FAN_OUT_COMMAND(SECTION_STRING, COMMAND_MERGE_OK),
        .arity = -3,
        .syntax = "<key value> ...",
        .flags = COMMAND_WRITE | COMMAND_GROWS,
        .keys = {.first = 1, .last = -1, .step = 2, .access = "OW update"},
        .since = "1.0.1",
        .complexity = "O(N) where N is the number of keys to set.",
        .summary = "Set multiple keys to multiple values",
        .tips = "request_policy:multi_shard response_policy:all_succeeded",
    },
    {
        .name = "msetnx",
        .handler = mset_run,
        .form = SET_IF_ABSENT,
        .id = COMMAND_ID_MSETNX,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .arity = -3,
        .syntax = "<key value> ...",
        .flags = COMMAND_WRITE | COMMAND_GROWS,
        .keys = {.first = 1, .last = -1, .step = 2, .access = "OW insert"},
        .since = "1.0.1",
        .complexity = "O(N) where N is the number of keys to set.",
        .summary = "Set multiple keys to multiple values, only if none of the keys exist",
        .tips = "request_policy:multi_shard response_policy:agg_min",
    },
    {
        .name = "msetex",
        .handler = msetex_run,
        .id = COMMAND_ID_MSETEX,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .level = LEVEL_REDIS_8,
        .arity = -4,
        .syntax = "numkeys:int <key value> ... [NX | XX] [EX seconds:int | PX milliseconds:int "
                  "| EXAT unix-time-seconds:time | PXAT unix-time-milliseconds:time | KEEPTTL]",
        .flags = COMMAND_WRITE | COMMAND_GROWS,
        .keys = {.first = 2, .last = -1, .step = 2, .is_counted = true, .access = "OW update"},
        .since = "8.4.0",
        .complexity = "O(N) where N is the number of keys to set.",
        .summary = "Set multiple keys to multiple values, with one condition and one expiration",
        .tips = "request_policy:multi_shard response_policy:all_succeeded",
    },
    {.name = NULL},
};

/* ---- MGET ------------------------------------------------------------------------------------ */

/* Sums the sizes of all values. Returns false if a row is not cached. */
static bool mget_size(struct command_call *call, uint64_t *out_size)
{
    uint64_t size = 0;
    for (size_t i = 1; i < call->arg_count; i++) {
        struct object object;
        enum status s = view_get(call->view, call->args[i], &object);
        if (s == STATUS_NOT_CACHED) {
            return false;
        }
        size += s == STATUS_OK && object.type == OBJECT_TYPE_STRING ? string_size_of(&object) : 0;
    }
    *out_size = size;
    return true;
}

/* The same key may be named many times, so a short command could ask for a reply of any size. */
static enum command_result mget_run(struct command_call *call)
{
    uint64_t size = 0;
    if (!mget_size(call, &size)) {
        return COMMAND_NOT_CACHED;
    }
    if (size > LIMIT_REPLY_VALUES_BYTES) {
        return command_failf(call,
                             "ERR values of more than %u bytes in one reply",
                             LIMIT_REPLY_VALUES_BYTES);
    }
    resp_write_array(call->reply, call->arg_count - 1);
    for (size_t i = 1; i < call->arg_count; i++) {
        struct object object;
        enum status s = command_look_up(call, call->args[i], &object);
        ensure(s != STATUS_NOT_CACHED); /* mget_size has just read it */
        struct string string;
        bool is_string = s == STATUS_OK && object.type == OBJECT_TYPE_STRING;
        string_open(&string, call->view, call->args[i], is_string ? &object : NULL);
        if (!string_write(call, &string)) {
            return COMMAND_NOT_CACHED;
        }
    }
    return COMMAND_DONE;
}

/* ---- MSET, MSETNX, MSETEX -------------------------------------------------------------------- */

/* Keys and values alternate in the arguments from `first` up to `end`. */
struct pairs {
    size_t first;
    size_t end;
    int64_t expires_ms;
    enum set_condition condition; /* It must hold for every key. */
    bool keeps_expiry;
};

/*
 * Reads all keys, because a handler must not meet an uncached row after its first write (DATA-3).
 * Returns false if a row is not cached.
 */
static bool read_keys(struct command_call *call, const struct pairs *p, bool *out_holds)
{
    *out_holds = true;
    for (size_t i = p->first; i < p->end; i += 2) {
        struct object object;
        enum status s = view_get(call->view, call->args[i], &object);
        if (s == STATUS_NOT_CACHED) {
            return false;
        }
        if (p->condition == (s == STATUS_OK ? SET_IF_ABSENT : SET_IF_PRESENT)) {
            *out_holds = false;
        }
    }
    return true;
}

/* Holds the pages of one long value until all pairs can be written. */
struct long_value {
    struct long_value *next;
    size_t arg; /* of its key */
    struct string string;
};

static struct object object_of_pair(const struct command_call *call,
                                    const struct pairs *p,
                                    size_t arg)
{
    struct object old;
    bool keeps = p->keeps_expiry && view_get(call->view, call->args[arg], &old) == STATUS_OK;
    return (struct object){
        .type = OBJECT_TYPE_STRING,
        .expires_ms = keeps ? old.expires_ms : (uint64_t)p->expires_ms,
        .value = call->args[arg + 1],
    };
}

/* Lists the values that need pages, in argument order. False is as in view_spend. */
static bool split_long_values(struct command_call *call,
                              const struct pairs *p,
                              struct long_value **out_first)
{
    struct long_value **end = out_first;
    for (size_t i = p->first; i < p->end; i += 2) {
        struct object object = object_of_pair(call, p, i);
        if (string_needs_pages(call->view, &object)) {
            struct long_value *value = mem_alloc_zero(sizeof *value);
            *end = value;
            end = &value->next;
            value->arg = i;
            string_open(&value->string, call->view, call->args[i], &object);
            string_split(&value->string);
            if (!string_is_ok(&value->string)) {
                return false;
            }
        }
    }
    return true;
}

/* Writes the pairs in argument order, so the last value of a repeated key wins. */
static enum command_result put_pairs(struct command_call *call, const struct pairs *p)
{
    struct long_value *first = NULL;
    bool is_ready = split_long_values(call, p, &first);
    struct long_value *next = first;
    for (size_t i = p->first; is_ready && i < p->end; i += 2) {
        if (next != NULL && next->arg == i) {
            string_save(&next->string);
            next = next->next;
        } else {
            struct object object = object_of_pair(call, p, i);
            enum status s = view_put(call->view, call->args[i], &object);
            ensure(s == STATUS_OK); /* read_keys has read it. */
        }
    }
    for (; first != NULL; first = next) {
        next = first->next;
        string_close(&first->string);
        mem_free(first);
    }
    return is_ready ? COMMAND_DONE : COMMAND_NOT_CACHED;
}

static enum command_result set_pairs(struct command_call *call, const struct pairs *p)
{
    bool holds = false;
    if (!read_keys(call, p, &holds)) {
        return COMMAND_NOT_CACHED;
    }
    if (call->command->id == COMMAND_ID_MSET) {
        resp_write_simple(call->reply, "OK");
    } else {
        resp_write_integer(call->reply, holds ? 1 : 0);
    }
    return holds ? put_pairs(call, p) : COMMAND_DONE;
}

static enum command_result mset_run(struct command_call *call)
{
    if (call->arg_count % 2 == 0) {
        return command_refuse_arity(call->command, call->reply);
    }
    struct pairs p = {.first = 1, .end = call->arg_count, .condition = call->command->form};
    return set_pairs(call, &p);
}

static enum command_result msetex_run(struct command_call *call)
{
    int64_t count = 0;
    if (!bytes_to_i64(call->args[1], &count) || count < 1 || count > INT32_MAX) {
        return command_fail(call, "ERR invalid numkeys value");
    }
    struct pairs p = {.first = 2, .end = 2 + 2 * (size_t)count};
    if (p.end > call->arg_count) {
        return command_fail(call, "ERR wrong number of key-value pairs");
    }
    struct set_options o;
    if (!set_options_read(call, &o, &p.expires_ms)) {
        return COMMAND_ERROR;
    }
    p.condition = o.condition;
    p.keeps_expiry = o.expiry == SET_KEEPS_EXPIRY;
    return set_pairs(call, &p);
}
