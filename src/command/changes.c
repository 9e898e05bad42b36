#include "command/changes.h"

#include "base/level.h"
#include "command/argument.h"

#define COUNT_DEFAULT 1000u

static enum command_result position_run(struct command_call *call);
static enum command_result read_run(struct command_call *call);

#define FEED_ROW(name_, run, arity_)                                                               \
    .name = (name_), .handler = (run), .level = LEVEL_HISTORY, .arity = (arity_),                  \
    .flags = COMMAND_READ | COMMAND_NO_MULTI | COMMAND_NO_SCRIPT, .policy = COMMAND_CHANGE_FEED,   \
    .section = SECTION_CHANGES, .since = "7.0.0"

const struct command command_table_changes[] = {
    {
        FEED_ROW("changes.position", position_run, 1),
        .complexity = "O(N) where N is the number of groups",
        .summary = "Get the position from which all later changes can be read",
    },
    {
        FEED_ROW("changes.read", read_run, -2),
        .syntax = "position [PREFIX prefix] [ALLDB] [COUNT n:int] [BLOCK ms:int] [WHOLE]",
        .complexity = "O(N+M) where N is the number of groups and M that of the changes passed",
        .summary = "Read the changes of keys behind a position, or wait for some",
        .also_in = CATEGORY_BLOCKING,
    },
    {0},
};

const struct command *changes_read_command(void)
{
    return &command_table_changes[1];
}

static enum command_result position_run(struct command_call *call)
{
    *call->query = (struct changes_query){0};
    return COMMAND_DONE;
}

static bool take_option(struct command_call *call, struct bytes name, struct bytes value)
{
    struct changes_query *q = call->query;
    int64_t number = 0;
    if (bytes_equal_nocase(name, "prefix") && q->prefix.data == NULL) {
        q->prefix = value;
        return true;
    }
    if (bytes_equal_nocase(name, "block")) {
        q->blocks = argument_timeout(call, value, &number);
        q->block_ms = (uint64_t)number;
        return q->blocks;
    }
    if (!bytes_equal_nocase(name, "count")) {
        return argument_refuse(call, ERROR_SYNTAX);
    }
    if (!argument_integer(call, value, &number)) {
        return false;
    }
    q->count = (uint32_t)MIN(number, (int64_t)LIMIT_FEED_CHANGES);
    return number > 0 || argument_refuse(call, "ERR COUNT must be > 0");
}

static enum command_result read_run(struct command_call *call)
{
    struct changes_query *q = call->query;
    *q = (struct changes_query){
        .position = call->args[1],
        .count = COUNT_DEFAULT,
        .databases = (uint16_t)(1u << call->database),
    };
    for (size_t at = 2; at < call->arg_count; at++) {
        struct bytes name = call->args[at];
        if (bytes_equal_nocase(name, "alldb")) {
            q->databases = (1u << LIMIT_DATABASES) - 1;
        } else if (bytes_equal_nocase(name, "whole")) {
            q->wants_whole = true;
        } else if (++at == call->arg_count) {
            return command_fail(call, ERROR_SYNTAX);
        } else if (!take_option(call, name, call->args[at])) {
            return COMMAND_ERROR;
        }
    }
    if (q->prefix.size > LIMIT_FEED_PREFIX_BYTES) {
        return command_failf(call, "ERR a prefix has at most %u bytes", LIMIT_FEED_PREFIX_BYTES);
    }
    return COMMAND_DONE;
}
