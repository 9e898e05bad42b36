/*
 * SCRIPT and FUNCTION. Their subcommands wait for other nodes, which no handler can do. So the
 * gateway's routines carry them out beforehand, and the handler passes its reply on.
 */
#include "base/level.h"
#include "command/help.h"

#define PREPARED(parent, job, more)                                                                \
    .container = (parent), .preparation = (job), .handler = command_reply_prepared,                \
    .level = LEVEL_SCRIPTS, .flags = COMMAND_PREPARED | COMMAND_NO_SCRIPT | (more),                \
    .section = SECTION_SCRIPTING

static const char *const script_help[] = {
    "DEBUG NO",
    "    Does nothing, because there is no debugger.",
    "EXISTS <sha1> [<sha1> ...]",
    "    Tell for each digest whether EVALSHA would find its script.",
    "FLUSH [ASYNC|SYNC]",
    "    Forget all scripts, on all nodes.",
    "KILL",
    "    End the scripts that are running on any node. They change nothing.",
    "LOAD <script>",
    "    Store a script in the cluster without running it, and return its digest.",
    NULL,
};

static const struct command script_subcommands[] = {
    {
        .name = "debug",
        PREPARED("script", PREPARE_SCRIPT_DEBUG, 0),
        .arity = 3,
        .syntax = "NO",
        .since = "3.2.0",
        .complexity = "O(1)",
        .summary = "Set the debug mode for executed scripts.",
    },
    {
        .name = "exists",
        PREPARED("script", PREPARE_SCRIPT_EXISTS, 0),
        .arity = -3,
        .syntax = "sha1 ...",
        .since = "2.6.0",
        .complexity = "O(N) with N being the number of scripts to check (so checking a single "
                      "script is an O(1) operation).",
        .summary = "Check existence of scripts in the script cache.",
        .tips = "request_policy:all_shards response_policy:agg_logical_and",
    },
    {
        .name = "flush",
        PREPARED("script", PREPARE_SCRIPT_FLUSH, 0),
        .arity = -2,
        .syntax = "[ASYNC | SYNC]",
        .since = "2.6.0",
        .complexity = "O(N) with N being the number of scripts in cache",
        .summary = "Remove all the scripts from the script cache.",
        .tips = "request_policy:all_nodes response_policy:all_succeeded",
    },
    {
        HELP_COMMAND(script_help),
        .container = "script",
        .section = SECTION_SCRIPTING,
        .since = "5.0.0",
        .summary = HELP_SUMMARY,
    },
    {
        .name = "kill",
        PREPARED("script", PREPARE_SCRIPT_KILL, COMMAND_ALLOW_BUSY),
        .arity = 2,
        .since = "2.6.0",
        .complexity = "O(1)",
        .summary = "Kill the script currently in execution.",
        .tips = "request_policy:all_shards response_policy:one_succeeded",
    },
    {
        .name = "load",
        PREPARED("script", PREPARE_SCRIPT_LOAD, COMMAND_STALE_OK),
        .arity = 3,
        .syntax = "script",
        .since = "2.6.0",
        .complexity = "O(N) with N being the length in bytes of the script body.",
        .summary = "Load the specified Lua script into the script cache.",
        .tips = "request_policy:all_nodes response_policy:all_succeeded",
    },
    {.name = NULL},
};

static const char *const function_help[] = {
    "LOAD [REPLACE] <code>",
    "    Store a library in the cluster, and return its name.",
    "DELETE <library>",
    "    Delete a library with its functions.",
    "LIST [LIBRARYNAME <pattern>] [WITHCODE]",
    "    Describe the libraries and their functions.",
    "STATS",
    "    Count libraries and functions, and show one that is running on this node.",
    "KILL",
    "    End the functions that are running on any node. They change nothing.",
    "FLUSH [ASYNC|SYNC]",
    "    Delete all libraries.",
    "DUMP",
    "    Return all libraries as a payload for RESTORE.",
    "RESTORE <payload> [FLUSH|APPEND|REPLACE]",
    "    Load the libraries of a payload: instead of all others, beside them (the default),",
    "    or instead of those with the same names.",
    NULL,
};

static const struct command function_subcommands[] = {
    {
        .name = "delete",
        PREPARED("function", PREPARE_FUNCTION_DELETE, COMMAND_WRITE),
        .arity = 3,
        .syntax = "library-name",
        .since = "7.0.0",
        .complexity = "O(1)",
        .summary = "Delete a function by name",
        .tips = "request_policy:all_shards response_policy:all_succeeded",
    },
    {
        .name = "dump",
        PREPARED("function", PREPARE_FUNCTION_DUMP, 0),
        .arity = 2,
        .since = "7.0.0",
        .complexity = "O(N) where N is the number of functions",
        .summary = "Dump all functions into a serialized binary payload",
    },
    {
        .name = "flush",
        PREPARED("function", PREPARE_FUNCTION_FLUSH, COMMAND_WRITE),
        .arity = -2,
        .syntax = "[ASYNC | SYNC]",
        .since = "7.0.0",
        .complexity = "O(N) where N is the number of functions deleted",
        .summary = "Deleting all functions",
        .tips = "request_policy:all_shards response_policy:all_succeeded",
    },
    {
        HELP_COMMAND(function_help),
        .container = "function",
        .section = SECTION_SCRIPTING,
        .since = "7.0.0",
        .summary = HELP_SUMMARY,
    },
    {
        .name = "kill",
        PREPARED("function", PREPARE_FUNCTION_KILL, COMMAND_ALLOW_BUSY),
        .arity = 2,
        .since = "7.0.0",
        .complexity = "O(1)",
        .summary = "Kill the function currently in execution.",
        .tips = "request_policy:all_shards response_policy:one_succeeded",
    },
    {
        .name = "list",
        PREPARED("function", PREPARE_FUNCTION_LIST, 0),
        .arity = -2,
        .syntax = "[LIBRARYNAME library-name-pattern] [WITHCODE]",
        .since = "7.0.0",
        .complexity = "O(N) where N is the number of functions",
        .summary = "List information about all the functions",
        .tips = "nondeterministic_output_order",
    },
    {
        .name = "load",
        PREPARED("function", PREPARE_FUNCTION_LOAD, COMMAND_WRITE | COMMAND_GROWS),
        .arity = -3,
        .syntax = "[REPLACE] function-code",
        .since = "7.0.0",
        .complexity = "O(1) (considering compilation time is redundant)",
        .summary = "Create a function with the given arguments (name, code, description)",
        .tips = "request_policy:all_shards response_policy:all_succeeded",
    },
    {
        .name = "restore",
        PREPARED("function", PREPARE_FUNCTION_RESTORE, COMMAND_WRITE | COMMAND_GROWS),
        .arity = -3,
        .syntax = "serialized-value [FLUSH | APPEND | REPLACE]",
        .since = "7.0.0",
        .complexity = "O(N) where N is the number of functions on the payload",
        .summary = "Restore all the functions on the given payload",
        .tips = "request_policy:all_shards response_policy:all_succeeded",
    },
    {
        .name = "stats",
        PREPARED("function", PREPARE_FUNCTION_STATS, COMMAND_ALLOW_BUSY),
        .arity = 2,
        .since = "7.0.0",
        .complexity = "O(1)",
        .summary =
            "Return information about the function currently running (name, description, duration)",
        .tips = "nondeterministic_output request_policy:all_shards response_policy:special",
    },
    {.name = NULL},
};

const struct command command_table_script_admin[] = {
    {
        .name = "script",
        CONTAINER_COMMAND(script_subcommands),
        .section = SECTION_SCRIPTING,
        .since = "2.6.0",
        .summary = "A container for Lua scripts management commands",
    },
    {
        .name = "function",
        CONTAINER_COMMAND(function_subcommands),
        .section = SECTION_SCRIPTING,
        .since = "7.0.0",
        .summary = "A container for function commands",
    },
    {.name = NULL},
};

enum command_result command_reply_prepared(struct command_call *call)
{
    buf_append_bytes(call->reply, call->args[call->arg_count - 1]);
    return COMMAND_DONE;
}
