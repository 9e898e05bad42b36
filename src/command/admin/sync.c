/*
 * `redis-cli --rdb` asks for a dump as a replica would, and first says that it wants nothing after
 * it. No stream of changes can follow here, so whoever does not say so is refused (DUMP-1).
 */
#include "command/admin/sync.h"

#include "command/argument.h"
#include "command/client.h"
#include "command/command.h"

static enum command_result replconf_run(struct command_call *call);
static enum command_result sync_run(struct command_call *call);

const struct command command_table_sync[] = {
    {
        .name = "replconf",
        .handler = replconf_run,
        .arity = -1,
        .syntax = "[option value ...]",
        .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT | COMMAND_STALE_OK | COMMAND_ALLOW_BUSY,
        .section = SECTION_SERVER,
        .since = "3.0.0",
        .complexity = "O(1)",
        .summary = "An internal command for configuring the replication stream",
    },
    {
        .name = "sync",
        .handler = sync_run,
        .arity = 1,
        .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT | COMMAND_NO_MULTI,
        .section = SECTION_SERVER,
        .since = "1.0.0",
        .complexity = "",
        .summary = "Internal command used for replication",
    },
    {.name = NULL},
};

static enum command_result replconf_run(struct command_call *call)
{
    bool is_rdb_only = call->client->is_rdb_only;
    if (call->arg_count % 2 == 0) {
        return command_fail(call, ERROR_SYNTAX);
    }
    for (size_t i = 1; i < call->arg_count; i += 2) {
        if (bytes_equal_nocase(call->args[i], "rdb-only")) {
            is_rdb_only = bytes_equal_text(call->args[i + 1], "1");
        } else if (!bytes_equal_nocase(call->args[i], "capa")) {
            return command_fail(call, SYNC_NO_STREAM);
        }
    }
    call->client->is_rdb_only = is_rdb_only;
    return command_ok(call);
}

/* The dump takes the place of the reply, once all earlier ones are sent. */
static enum command_result sync_run(struct command_call *call)
{
    struct client *client = call->client;
    if (!client->is_rdb_only) {
        return command_fail(call, SYNC_NO_STREAM);
    }
    if (client->topology != NULL) {
        /* `redis-cli --cluster backup` would get all keys from each node. */
        return command_fail(call, "ERR a dump has the keys of all nodes; ask the ordinary port");
    }
    client->wants_dump = true;
    client->must_close = true;
    return COMMAND_DONE;
}
