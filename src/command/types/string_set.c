/* SET, and the older commands that each equal SET with certain options. */
#include "base/assert.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/types/string_access.h"
#include "command/types/string_compare.h"

static enum command_result set_run(struct command_call *call);
static enum command_result setex_run(struct command_call *call);
static enum command_result setnx_run(struct command_call *call);
static bool has_comparison(const struct bytes *args, size_t arg_count);

#define SET_COMMAND_ROW                                                                            \
    .name = "set", .handler = set_run, ONE_SHARD_COMMAND(SECTION_STRING), .arity = -3,             \
    .syntax = "key value [NX | XX | IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest "       \
              "| IFDNE ifdne-digest] [GET] [EX seconds:int | PX milliseconds:int "                 \
              "| EXAT unix-time-seconds:time | PXAT unix-time-milliseconds:time | KEEPTTL]",       \
    .flags = COMMAND_WRITE | COMMAND_GROWS,                                                        \
    .keys = {.first = 1,                                                                           \
             .last = 1,                                                                            \
             .step = 1,                                                                            \
             .access = "RW access update variable_flags",                                          \
             .note = "RW and ACCESS due to the optional `GET` argument"},                          \
    .since = "1.0.0", .complexity = "O(1)", .summary = "Set the string value of a key"

static const struct command set_if = {SET_COMMAND_ROW,
                                      .id = COMMAND_ID_SET_IF,
                                      .level = LEVEL_REDIS_8};

#define SETEX_COMMAND                                                                              \
    .handler = setex_run, ONE_SHARD_COMMAND(SECTION_STRING), .arity = 4,                           \
    .flags = COMMAND_WRITE | COMMAND_GROWS,                                                        \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "OW update"}, .complexity = "O(1)"

const struct command command_table_string_set[] = {
    {SET_COMMAND_ROW, .id = COMMAND_ID_SET, .extension = &set_if, .is_extended = has_comparison},
    {
        .name = "setex",
        SETEX_COMMAND,
        .form = EXPIRY_EX,
        .id = COMMAND_ID_SETEX,
        .syntax = "key seconds:int value",
        .since = "2.0.0",
        .summary = "Set the value and expiration of a key",
    },
    {
        .name = "psetex",
        SETEX_COMMAND,
        .form = EXPIRY_PX,
        .id = COMMAND_ID_PSETEX,
        .syntax = "key milliseconds:int value",
        .since = "2.6.0",
        .summary = "Set the value and expiration in milliseconds of a key",
    },
    {
        .name = "setnx",
        .handler = setnx_run,
        .id = COMMAND_ID_SETNX,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .arity = 3,
        .syntax = "key value",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "OW insert"},
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Set the value of a key, only if the key does not exist",
    },
    {.name = NULL},
};

static enum command_result put_new(struct command_call *call,
                                   struct bytes value,
                                   int64_t expires_ms)
{
    ensure(expires_ms >= 0);
    struct object object = {
        .type = OBJECT_TYPE_STRING,
        .expires_ms = (uint64_t)expires_ms,
        .value = value,
    };
    return string_put(call, call->args[1], &object);
}

/* ---- SET ------------------------------------------------------------------------------------- */

static bool has_comparison(const struct bytes *args, size_t arg_count)
{
    for (size_t i = 3; i + 1 < arg_count; i++) {
        if (set_comparison_of(args[i]) != SET_ALWAYS) {
            return true;
        }
    }
    return false;
}

/*
 * Reads the old value, which has to be a string only for SET with GET or a comparison. Otherwise
 * this sets only is_there and, if that is true, the object.
 */
static bool set_read(struct command_call *call,
                     bool must_be_string,
                     struct string *out_old,
                     enum command_result *out_stop)
{
    if (must_be_string) {
        return string_look_up(call, call->args[1], out_old, out_stop);
    }
    enum status s = view_get(call->view, call->args[1], &out_old->object);
    out_old->is_there = s == STATUS_OK;
    *out_stop = COMMAND_NOT_CACHED;
    return s != STATUS_NOT_CACHED;
}

static enum command_result set_run(struct command_call *call)
{
    struct set_options o;
    int64_t expires_ms = 0;
    if (!set_options_read(call, &o, &expires_ms)) {
        return COMMAND_ERROR;
    }
    struct string old;
    enum command_result stop;
    bool compares = o.condition >= SET_IF_EQUAL;
    if (!set_read(call, o.returns_old || compares, &old, &stop)) {
        return stop;
    }
    bool is_set = o.condition == SET_ALWAYS || old.is_there == (o.condition == SET_IF_PRESENT);
    stop = compares ? string_compare(call, &old, o.condition, o.operand, &is_set) : COMMAND_DONE;
    if (stop != COMMAND_DONE) {
        return stop;
    }
    if (o.returns_old) {
        if (!string_write(call, &old)) {
            return COMMAND_NOT_CACHED;
        }
    } else if (is_set) {
        resp_write_simple(call->reply, "OK");
    } else {
        resp_write_null(call->reply, call->resp);
    }
    if (is_set) {
        bool keeps = o.expiry == SET_KEEPS_EXPIRY && old.is_there;
        return put_new(call, call->args[2], keeps ? (int64_t)old.object.expires_ms : expires_ms);
    }
    return COMMAND_DONE;
}

/* ---- SETEX, PSETEX, SETNX -------------------------------------------------------------------- */

static enum command_result setex_run(struct command_call *call)
{
    int64_t expires_ms = 0;
    if (!expiry_parse_positive(call, call->args[2], call->command->form, &expires_ms)) {
        return COMMAND_ERROR;
    }
    struct string old;
    enum command_result stop;
    if (!set_read(call, false, &old, &stop)) {
        return stop;
    }
    resp_write_simple(call->reply, "OK");
    return put_new(call, call->args[3], expires_ms);
}

static enum command_result setnx_run(struct command_call *call)
{
    struct string old;
    enum command_result stop;
    if (!set_read(call, false, &old, &stop)) {
        return stop;
    }
    resp_write_integer(call->reply, old.is_there ? 0 : 1);
    return old.is_there ? COMMAND_DONE : put_new(call, call->args[2], 0);
}
