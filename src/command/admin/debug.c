/* The few DEBUG subcommands that the test suites of client libraries use. */
#include <math.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/units.h"
#include "command/admin/admin.h"
#include "command/command.h"
#include "command/help.h"

#define SLEEP_SECONDS_MAX 86400.0
#define NUMBER_BYTES 64u

static enum command_result debug_run(struct command_call *call);

static const char *const help_lines[] = {
    "JMAP",
    "    Do nothing.",
    "SET-ACTIVE-EXPIRE <0|1>",
    "    Setting it to 0 disables the deletion of expired keys that nobody asks for,",
    "    in the groups that this node leads.",
    "SLEEP <seconds>",
    "    Stop this connection for <seconds>. Decimals allowed.",
    NULL,
};

const struct command command_table_debug[] = {
    {
        .name = "debug",
        .handler = debug_run,
        .arity = -2,
        .syntax = "<SLEEP seconds:double | SET-ACTIVE-EXPIRE <0 | 1> | JMAP | HELP>",
        .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT | COMMAND_STALE_OK,
        .section = SECTION_SERVER,
        .since = "1.0.0",
        .complexity = "Depends on subcommand.",
        .summary = "A container for debugging commands",
        .help = help_lines,
    },
    {.name = NULL},
};

/* As with strtod, text that is not a number reads as 0. */
static double seconds_of(struct bytes text)
{
    char copy[NUMBER_BYTES] = {0};
    memcpy(copy, text.data, MIN(text.size, sizeof copy - 1));
    double seconds = strtod(copy, NULL);
    if (isnan(seconds) || seconds < 0) {
        return 0;
    }
    return MIN(seconds, SLEEP_SECONDS_MAX);
}

static bool is_subcommand(const struct command_call *call, const char *name, size_t arg_count)
{
    return call->arg_count == arg_count && bytes_equal_nocase(call->args[1], name);
}

static enum command_result debug_run(struct command_call *call)
{
    if (is_subcommand(call, "help", 2)) {
        return command_help(call);
    }
    if (is_subcommand(call, "sleep", 3)) {
        /* Only this connection sleeps, whereas Redis would block all clients. */
        call->client->sleep_us = (uint64_t)(seconds_of(call->args[2]) * SECOND_US);
        return command_ok(call);
    }
    if (is_subcommand(call, "set-active-expire", 3)) {
        ensure(call->server->admin != NULL);
        call->server->admin->settings->is_expiring = seconds_of(call->args[2]) >= 1;
        return command_ok(call);
    }
    if (is_subcommand(call, "jmap", 2)) {
        return command_ok(call); /* There is no Java heap to dump. */
    }
    return command_refuse_subcommand(call);
}
