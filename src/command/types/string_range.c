/* Commands on parts of strings: APPEND, GETRANGE, SUBSTR, SETRANGE and STRLEN. */
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/string_access.h"

static enum command_result append_run(struct command_call *call);
static enum command_result strlen_run(struct command_call *call);
static enum command_result getrange_run(struct command_call *call);
static enum command_result setrange_run(struct command_call *call);

static uint64_t setrange_growth(const struct bytes *args, size_t arg_count);

#define GETRANGE_COMMAND                                                                           \
    .handler = getrange_run, ONE_SHARD_COMMAND(SECTION_STRING), .arity = 4,                        \
    .syntax = "key start:int end:int", .flags = COMMAND_READ,                                      \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},                             \
    .complexity =                                                                                  \
        "O(N) where N is the length of the returned string. The complexity is ultimately "         \
        "determined by the returned length, but because creating a substring from an existing "    \
        "string is very cheap, it can be considered O(1) for small strings.",                      \
    .summary = "Get a substring of the string stored at a key"

const struct command command_table_string_range[] = {
    {
        .name = "append",
        .handler = append_run,
        .id = COMMAND_ID_APPEND,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .arity = 3,
        .syntax = "key value",
        .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW insert"},
        .since = "2.0.0",
        .complexity = "O(N) where N is the length of the appended value.",
        .summary = "Append a value to a key",
    },
    {
        .name = "strlen",
        .handler = strlen_run,
        .id = COMMAND_ID_STRLEN,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO"},
        .since = "2.2.0",
        .complexity = "O(1)",
        .summary = "Get the length of the value stored in a key",
    },
    {
        .name = "getrange",
        GETRANGE_COMMAND,
        .id = COMMAND_ID_GETRANGE,
        .since = "2.4.0",
    },
    {
        .name = "substr",
        GETRANGE_COMMAND,
        .id = COMMAND_ID_SUBSTR,
        .since = "1.0.0",
    },
    {
        .name = "setrange",
        .handler = setrange_run,
        .id = COMMAND_ID_SETRANGE,
        .growth_of = setrange_growth,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .arity = 4,
        .syntax = "key offset:int value",
        .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_GROWS,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW update"},
        .since = "2.2.0",
        .complexity = "O(N) where N is the length of the value plus the number of bytes by which "
                      "the string grows.",
        .summary = "Overwrite part of a string at key starting at the specified offset",
    },
    {.name = NULL},
};

/* Only bit commands make a string too long for GET, so that nobody gets there by appending. */
static size_t size_max_of(const struct string *string)
{
    return string_is_sparse(string) ? LIMIT_BITMAP_BYTES : LIMIT_VALUE_BYTES;
}

/* Overwrites the value with `part` at offset, stores it, and replies with the new length. */
static enum command_result put_part(struct command_call *call,
                                    struct string *string,
                                    size_t offset,
                                    struct bytes part)
{
    string_change(string, offset, part);
    return string_end_integer(call, string, (int64_t)string->size);
}

/* ---- APPEND, STRLEN -------------------------------------------------------------------------- */

static enum command_result append_run(struct command_call *call)
{
    struct string string;
    enum command_result stop;
    if (!string_get_in_parts(call, call->args[1], &string, &stop)) {
        return stop;
    }
    struct bytes tail = call->args[2];
    size_t old_size = string.size;
    if (old_size + tail.size > size_max_of(&string)) {
        return command_fail(call, STRING_TOO_LONG);
    }
    return put_part(call, &string, old_size, tail);
}

static enum command_result strlen_run(struct command_call *call)
{
    struct string string;
    enum command_result stop;
    if (!string_look_up_in_parts(call, call->args[1], &string, &stop)) {
        return stop;
    }
    return command_integer(call, (int64_t)string.size);
}

/* ---- GETRANGE, SUBSTR ------------------------------------------------------------------------ */

static enum command_result getrange_run(struct command_call *call)
{
    struct string_range range;
    if (!argument_integer(call, call->args[2], &range.first) ||
        !argument_integer(call, call->args[3], &range.last)) {
        return COMMAND_ERROR;
    }
    struct string string;
    enum command_result stop;
    if (!string_look_up_in_parts(call, call->args[1], &string, &stop)) {
        return stop;
    }
    bool is_any = !string_range_is_reversed(&range) && string_range_clamp(&range, string.size);
    size_t offset = is_any ? (size_t)range.first : 0;
    size_t size = is_any ? (size_t)(range.last - range.first) + 1 : 0;
    if (size > LIMIT_VALUE_BYTES) {
        return command_fail(call, STRING_NOT_WHOLE);
    }
    return string_write_part(call, &string, offset, size) ? COMMAND_DONE : COMMAND_NOT_CACHED;
}

/* ---- SETRANGE -------------------------------------------------------------------------------- */

static enum command_result setrange_run(struct command_call *call)
{
    int64_t offset = 0;
    if (!argument_integer(call, call->args[2], &offset)) {
        return COMMAND_ERROR;
    }
    if (offset < 0) {
        return command_fail(call, "ERR offset is out of range");
    }
    struct string string;
    enum command_result stop;
    if (!string_get_in_parts(call, call->args[1], &string, &stop)) {
        return stop;
    }
    struct bytes part = call->args[3];
    if (part.size == 0) { /* nothing changes, however large the offset */
        return command_integer(call, (int64_t)string.size);
    }
    if (part.size > LIMIT_VALUE_BYTES || offset > (int64_t)(size_max_of(&string) - part.size)) {
        return command_fail(call, STRING_TOO_LONG);
    }
    return put_part(call, &string, (size_t)offset, part);
}

static uint64_t setrange_growth(const struct bytes *args, size_t arg_count)
{
    (void)arg_count;
    int64_t offset = 0;
    bool is_place = bytes_to_i64(args[2], &offset) && offset >= 0 && offset < LIMIT_VALUE_BYTES;
    return is_place && args[3].size > 0 ? (uint64_t)offset : 0;
}
