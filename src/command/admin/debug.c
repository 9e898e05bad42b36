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

/* Only this connection sleeps, whereas Redis would block all clients. */
static void debug_sleep(struct command_call *call)
{
    call->client->sleep_us = (uint64_t)(seconds_of(call->args[2]) * SECOND_US);
}

static void set_active_expire(struct command_call *call)
{
    ensure(call->server->admin != NULL);
    call->server->admin->settings->is_expiring = seconds_of(call->args[2]) >= 1;
}

/* JMAP is accepted and does nothing, as there is no Java heap to dump. */
static void debug_jmap(struct command_call *call)
{
    (void)call;
}

static const struct {
    const char *name;
    size_t arg_count;
    void (*run)(struct command_call *call);
} subcommands[] = {
    {"sleep", 3, debug_sleep},
    {"jmap", 2, debug_jmap},
    {"set-active-expire", 3, set_active_expire},
};

static enum command_result debug_run(struct command_call *call)
{
    struct bytes name = call->args[1];
    if (call->arg_count == 2 && bytes_equal_nocase(name, "help")) {
        return command_help(call);
    }
    for (size_t i = 0; i < COUNT_OF(subcommands); i++) {
        if (call->arg_count == subcommands[i].arg_count &&
            bytes_equal_nocase(name, subcommands[i].name)) {
            subcommands[i].run(call);
            return command_ok(call);
        }
    }
    return command_refuse_subcommand(call);
}
