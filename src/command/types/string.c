/* GET, and the commands that return a key's value while changing or deleting it. */
#include "command/argument.h"
#include "command/keys/expiry.h"
#include "command/types/string_access.h"

static enum command_result get_run(struct command_call *call);
static enum command_result getdel_run(struct command_call *call);
static enum command_result getex_run(struct command_call *call);
static enum command_result getset_run(struct command_call *call);

const struct command command_table_string[] = {
    {
        .name = "get",
        .handler = get_run,
        .id = COMMAND_ID_GET,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Get the value of a key",
    },
    {
        .name = "getdel",
        .handler = getdel_run,
        .id = COMMAND_ID_GETDEL,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access delete"},
        .since = "6.2.0",
        .complexity = "O(1)",
        .summary = "Get the value of a key and delete the key",
    },
    {
        .name = "getex",
        .handler = getex_run,
        .id = COMMAND_ID_GETEX,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .arity = -2,
        .syntax = "key [EX seconds:int | PX milliseconds:int | EXAT unix-time-seconds:time "
                  "| PXAT unix-time-milliseconds:time | PERSIST]",
        .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_FAST,
        .keys = {.first = 1,
                 .last = 1,
                 .step = 1,
                 .access = "RW access update",
                 .note = "RW and UPDATE because it changes the TTL"},
        .since = "6.2.0",
        .complexity = "O(1)",
        .summary = "Get the value of a key and optionally set its expiration",
    },
    {
        .name = "getset",
        .handler = getset_run,
        .id = COMMAND_ID_GETSET,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .arity = 3,
        .syntax = "key value",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access update"},
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Set the string value of a key and return its old value",
    },
    {.name = NULL},
};

/* ---- GET, GETDEL, GETSET --------------------------------------------------------------------- */

static enum command_result get_run(struct command_call *call)
{
    struct string string;
    enum command_result stop;
    if (!string_look_up(call, call->args[1], &string, &stop)) {
        return stop;
    }
    return string_write(call, &string) ? COMMAND_DONE : COMMAND_NOT_CACHED;
}

static enum command_result getdel_run(struct command_call *call)
{
    struct string string;
    enum command_result stop;
    if (!string_look_up(call, call->args[1], &string, &stop)) {
        return stop;
    }
    if (!string_write(call, &string)) {
        return COMMAND_NOT_CACHED;
    }
    if (string.is_there) {
        string_delete(call, call->args[1]);
    }
    return COMMAND_DONE;
}

static enum command_result getset_run(struct command_call *call)
{
    struct string string;
    enum command_result stop;
    if (!string_look_up(call, call->args[1], &string, &stop)) {
        return stop;
    }
    if (!string_write(call, &string)) {
        return COMMAND_NOT_CACHED;
    }
    struct object object = {.type = OBJECT_TYPE_STRING, .value = call->args[2]};
    return string_put(call, call->args[1], &object);
}

/* ---- GETEX ----------------------------------------------------------------------------------- */

struct getex_options {
    bool has_expiry;
    bool persists;
    enum expiry_form form;
    struct bytes expiry_text;
};

/* Accepts PERSIST or one form of expiry. The same option may be repeated, and the last one wins. */
static bool getex_parse(const struct command_call *call, struct getex_options *out_options)
{
    struct getex_options o = {0};
    for (size_t i = 2; i < call->arg_count; i++) {
        enum expiry_form form;
        if (bytes_equal_nocase(call->args[i], "persist")) {
            o.persists = true;
        } else if (expiry_option(call->args[i], &form) && i + 1 < call->arg_count) {
            if (o.has_expiry && o.form != form) {
                return false;
            }
            o.has_expiry = true;
            o.form = form;
            o.expiry_text = call->args[++i];
        } else {
            return false;
        }
        if (o.persists && o.has_expiry) {
            return false;
        }
    }
    *out_options = o;
    return true;
}

static enum command_result getex_set_expiry(struct command_call *call,
                                            struct object *object,
                                            int64_t expires_ms)
{
    if (expires_ms <= (int64_t)command_expired_ms(call)) {
        string_delete(call, call->args[1]);
        return COMMAND_DONE;
    }
    object->expires_ms = (uint64_t)expires_ms;
    return string_put(call, call->args[1], object);
}

/* As in Redis, the time is not checked if the key is absent. */
static enum command_result getex_run(struct command_call *call)
{
    struct getex_options o;
    if (!getex_parse(call, &o)) {
        return command_fail(call, ERROR_SYNTAX);
    }
    struct string string;
    enum command_result stop;
    if (!string_look_up(call, call->args[1], &string, &stop)) {
        return stop;
    }
    int64_t expires_ms = 0;
    if (string.is_there && o.has_expiry &&
        !expiry_parse_positive(call, o.expiry_text, o.form, &expires_ms)) {
        return COMMAND_ERROR;
    }
    if (!string_write(call, &string)) {
        return COMMAND_NOT_CACHED;
    }
    if (string.is_there && o.has_expiry) {
        return getex_set_expiry(call, &string.object, expires_ms);
    }
    if (o.persists && string.object.expires_ms != 0) {
        string.object.expires_ms = 0;
        return string_put(call, call->args[1], &string.object);
    }
    return COMMAND_DONE;
}
