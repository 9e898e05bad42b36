/* CLIENT and MONITOR. A handler does this node's part, and relays the rest. */
#include "base/assert.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/admin.h"
#include "command/admin/client_filter.h"
#include "command/admin/client_name.h"
#include "command/admin/client_tracking.h"
#include "command/admin/clients.h"
#include "command/argument.h"
#include "command/command.h"
#include "command/help.h"

static enum command_result client_getname_run(struct command_call *call);
static enum command_result client_id_run(struct command_call *call);
static enum command_result client_info_run(struct command_call *call);
static enum command_result client_kill_run(struct command_call *call);
static enum command_result client_list_run(struct command_call *call);
static enum command_result client_no_evict_run(struct command_call *call);
static enum command_result client_no_touch_run(struct command_call *call);
static enum command_result client_order_run(struct command_call *call);
static enum command_result client_pause_run(struct command_call *call);
static enum command_result client_reply_run(struct command_call *call);
static enum command_result client_scope_run(struct command_call *call);
static enum command_result client_setname_run(struct command_call *call);
static enum command_result client_staleness_run(struct command_call *call);
static enum command_result client_unblock_run(struct command_call *call);
static enum command_result client_unpause_run(struct command_call *call);
static enum command_result monitor_run(struct command_call *call);
static enum command_result client_setinfo_run(struct command_call *call);

#define CLIENT_COMMAND(more)                                                                       \
    .container = "client", .section = SECTION_CONNECTION,                                          \
    .flags = COMMAND_NO_SCRIPT | COMMAND_STALE_OK | (more)

static const char *const help_lines[] = {
    "CACHING (YES|NO)",
    "    Enable/disable tracking of the keys for next command in OPTIN/OPTOUT modes.",
    "GETREDIR",
    "    Return the client ID we are redirecting to when tracking is enabled.",
    "GETNAME",
    "    Return the name of the current connection.",
    "ID",
    "    Return the ID of the current connection.",
    "INFO",
    "    Return information about the current client connection.",
    "KILL <ip:port>",
    "    Kill connection made from <ip:port>.",
    "KILL <option> <value> [<option> <value> [...]]",
    "    Kill connections. Options are:",
    "    * ADDR (<ip:port>|<unixsocket>:0)",
    "      Kill connections made from the specified address",
    "    * LADDR (<ip:port>|<unixsocket>:0)",
    "      Kill connections made to specified local address",
    "    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
    "      Kill connections by type.",
    "    * USER <username>",
    "      Kill connections authenticated by <username>.",
    "    * SKIPME (YES|NO)",
    "      Skip killing current connection (default: yes).",
    "    * ID <client-id>",
    "      Kill connections by client id.",
    "    * MAXAGE <maxage>",
    "      Kill connections older than the specified age.",
    "LIST [options ...]",
    "    Return information about client connections. Options:",
    "    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
    "      Return clients of specified type.",
    "UNPAUSE",
    "    Stop the current client pause, resuming traffic.",
    "PAUSE <timeout> [WRITE|ALL]",
    "    Suspend all, or just write, clients for <timeout> milliseconds.",
    "REPLY (ON|OFF|SKIP)",
    "    Control the replies sent to the current connection.",
    "SETNAME <name>",
    "    Assign the name <name> to the current connection.",
    "SETINFO <option> <value>",
    "    Set client meta attr. Options are:",
    "    * LIB-NAME: the client lib name.",
    "    * LIB-VER: the client lib version.",
    "UNBLOCK <clientid> [TIMEOUT|ERROR]",
    "    Unblock the specified blocked client.",
    "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]",
    "         [OPTIN] [OPTOUT] [NOLOOP]",
    "    Control server assisted client side caching.",
    "TRACKINGINFO",
    "    Report tracking status for the current connection.",
    "NO-EVICT (ON|OFF)",
    "    Protect current client connection from eviction.",
    "NO-TOUCH (ON|OFF)",
    "    Will not touch LRU/LFU stats when this mode is on.",
    "ORDER [KEY|STRICT]",
    "    Keep the order of pipelined commands for each key, or for all. Or report which.",
    "SCOPE [CLUSTER|NODE]",
    "    Let CLIENT LIST, KILL, PAUSE, MONITOR, CONFIG SET etc. reach all nodes, or this one.",
    "STALENESS [<milliseconds>]",
    "    Let reads be that old, so that the nearest replica answers; 0 ends it. Or report it.",
    NULL,
};

static const struct command client_subcommands[] = {
    {
        .name = "caching",
        CLIENT_COMMAND(0),
        .handler = client_caching_run,
        .arity = 3,
        .syntax = "<YES | NO>",
        .since = "6.0.0",
        .complexity = "O(1)",
        .summary = "Instruct the server about tracking or not keys in the next request",
    },
    {
        .name = "getname",
        .is_of_sentinel = true,
        CLIENT_COMMAND(0),
        .handler = client_getname_run,
        .arity = 2,
        .since = "2.6.9",
        .complexity = "O(1)",
        .summary = "Get the current connection name",
    },
    {
        .name = "getredir",
        CLIENT_COMMAND(0),
        .handler = client_getredir_run,
        .arity = 2,
        .since = "6.0.0",
        .complexity = "O(1)",
        .summary = "Get tracking notifications redirection client ID if any",
    },
    {
        HELP_COMMAND(help_lines),
        .is_of_sentinel = true,
        .container = "client",
        .section = SECTION_CONNECTION,
        .since = "5.0.0",
        .summary = HELP_SUMMARY,
    },
    {
        .name = "id",
        .outage = OUTAGE_OBSERVES,
        .is_of_sentinel = true,
        CLIENT_COMMAND(0),
        .handler = client_id_run,
        .arity = 2,
        .since = "5.0.0",
        .complexity = "O(1)",
        .summary = "Returns the client ID for the current connection",
    },
    {
        .name = "info",
        .is_of_sentinel = true,
        CLIENT_COMMAND(0),
        .handler = client_info_run,
        .arity = 2,
        .since = "6.2.0",
        .complexity = "O(1)",
        .summary = "Returns information about the current client connection.",
        .tips = "nondeterministic_output",
    },
    {
        .name = "kill",
        .role = ROLE_RELAYED,
        CLIENT_COMMAND(COMMAND_ADMIN),
        .handler = client_kill_run,
        .arity = -3,
        .syntax = "<ip:port | <[ID client-id:int] | "
                  "[TYPE <NORMAL | MASTER | SLAVE | REPLICA | PUBSUB>] | [USER username] | "
                  "[ADDR ip:port] | [LADDR ip:port] | [SKIPME <YES | NO>] | "
                  "[MAXAGE maxage:int]> ...>",
        .since = "2.4.0",
        .complexity = "O(N) where N is the number of client connections",
        .summary = "Kill the connection of a client",
    },
    {
        .name = "list",
        .outage = OUTAGE_FAILS,
        .is_of_sentinel = true,
        .audit = AUDIT_NEVER,
        CLIENT_COMMAND(COMMAND_ADMIN),
        .handler = client_list_run,
        .arity = -2,
        .syntax = "[TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [ID client-id:int ...]",
        .since = "2.4.0",
        .complexity = "O(N) where N is the number of client connections",
        .summary = "Get the list of client connections",
        .tips = "nondeterministic_output",
    },
    {
        .name = "no-evict",
        CLIENT_COMMAND(COMMAND_ADMIN),
        .handler = client_no_evict_run,
        .arity = 3,
        .syntax = "<ON | OFF>",
        .since = "7.0.0",
        .complexity = "O(1)",
        .summary = "Set client eviction mode for the current connection",
    },
    {
        .name = "no-touch",
        CLIENT_COMMAND(0),
        .handler = client_no_touch_run,
        .arity = 3,
        .syntax = "<ON | OFF>",
        .since = "7.2.0",
        .complexity = "O(1)",
        .summary = "Keep the connection's commands from changing the access times of keys",
    },
    {
        .name = "order",
        CLIENT_COMMAND(COMMAND_NO_MULTI),
        .handler = client_order_run,
        .arity = -2,
        .syntax = "[KEY | STRICT]",
        .since = "7.0.0",
        .complexity = "O(1)",
        .summary = "Choose or report which of the connection's commands keep their order",
    },
    {
        .name = "pause",
        CLIENT_COMMAND(COMMAND_ADMIN),
        .handler = client_pause_run,
        .arity = -3,
        .syntax = "timeout:int [WRITE | ALL]",
        .since = "2.9.50",
        .complexity = "O(1)",
        .summary = "Stop processing commands from clients for some time",
    },
    {
        .name = "reply",
        .role = ROLE_SILENCES,
        CLIENT_COMMAND(0),
        .handler = client_reply_run,
        .arity = 3,
        .syntax = "<ON | OFF | SKIP>",
        .since = "3.2.0",
        .complexity = "O(1)",
        .summary = "Instruct the server whether to reply to commands",
    },
    {
        .name = "scope",
        .ignores_pause = true,
        CLIENT_COMMAND(0),
        .handler = client_scope_run,
        .arity = -2,
        .syntax = "[CLUSTER | NODE]",
        .since = "7.0.0",
        .complexity = "O(1)",
        .summary = "Choose or report which nodes the commands about clients and settings reach",
    },
    {
        .name = "setname",
        .outage = OUTAGE_OBSERVES,
        .is_of_sentinel = true,
        CLIENT_COMMAND(0),
        .handler = client_setname_run,
        .arity = 3,
        .syntax = "connection-name",
        .since = "2.6.9",
        .complexity = "O(1)",
        .summary = "Set the current connection name",
    },
    {
        .name = "staleness",
        CLIENT_COMMAND(COMMAND_NO_MULTI),
        .handler = client_staleness_run,
        .arity = -2,
        .syntax = "[milliseconds:int]",
        .since = "7.0.0",
        .complexity = "O(1)",
        .summary = "Choose or report how old the connection's reads may be",
    },
    {
        .name = "tracking",
        CLIENT_COMMAND(0),
        .handler = client_tracking_run,
        .level = LEVEL_CHANGES,
        .arity = -3,
        .syntax = "<ON | OFF> [REDIRECT client-id:int] [<PREFIX prefix> ...] [BCAST] [OPTIN] "
                  "[OPTOUT] [NOLOOP]",
        .since = "6.0.0",
        .complexity = "O(1). Some options may introduce additional complexity.",
        .summary = "Enable or disable server assisted client side caching support",
    },
    {
        .name = "trackinginfo",
        CLIENT_COMMAND(0),
        .handler = client_trackinginfo_run,
        .arity = 2,
        .since = "6.2.0",
        .complexity = "O(1)",
        .summary = "Return information about server assisted client side caching for the current "
                   "connection",
    },
    {
        .name = "unblock",
        .role = ROLE_RELAYED,
        CLIENT_COMMAND(COMMAND_ADMIN),
        .handler = client_unblock_run,
        .arity = -3,
        .syntax = "client-id:int [TIMEOUT | ERROR]",
        .since = "5.0.0",
        .complexity = "O(log N) where N is the number of client connections",
        .summary = "Unblock a client blocked in a blocking command from a different connection",
    },
    {
        .name = "unpause",
        .ignores_pause = true,
        CLIENT_COMMAND(COMMAND_ADMIN),
        .handler = client_unpause_run,
        .arity = 2,
        .since = "6.2.0",
        .complexity = "O(N) Where N is the number of paused clients",
        .summary = "Resume processing of clients that were paused",
    },
    {
        .name = "setinfo",
        .outage = OUTAGE_OBSERVES,
        .is_of_sentinel = true,
        .ignores_pause = true,
        CLIENT_COMMAND(0),
        .handler = client_setinfo_run,
        .arity = 4,
        .syntax = "<LIB-NAME libname | LIB-VER libver>",
        .since = "7.2.0",
        .complexity = "O(1)",
        .summary = "Set client or connection specific info",
        .tips = "request_policy:all_nodes response_policy:all_succeeded",
    },
    {.name = NULL},
};

const struct command command_table_client[] = {
    {
        .name = "client",
        .is_of_sentinel = true,
        .role = ROLE_OF_CLIENTS,
        CONTAINER_COMMAND(client_subcommands),
        .section = SECTION_CONNECTION,
        .since = "2.4.0",
        .summary = "A container for client connection commands",
    },
    {
        .name = "monitor",
        .handler = monitor_run,
        .arity = 1,
        .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT | COMMAND_STALE_OK,
        .section = SECTION_SERVER,
        .since = "1.0.0",
        .complexity = "",
        .summary = "Listen for all requests received by the server in real time",
    },
    {.name = NULL},
};

/* ---- the caller's connection ----------------------------------------------------------------- */

static enum command_result client_id_run(struct command_call *call)
{
    return command_integer(call, (int64_t)call->client->id);
}

static enum command_result client_getname_run(struct command_call *call)
{
    if (call->client->name.size == 0) {
        resp_write_null(call->reply, call->resp);
    } else {
        resp_write_bulk(call->reply, buf_bytes(&call->client->name));
    }
    return COMMAND_DONE;
}

static enum command_result client_setname_run(struct command_call *call)
{
    return client_name_set(call, call->args[2]) ? command_ok(call) : COMMAND_ERROR;
}

static enum command_result client_setinfo_run(struct command_call *call)
{
    const char *what = NULL;
    struct buf *kept = NULL;
    if (bytes_equal_nocase(call->args[2], "lib-name")) {
        what = "lib-name";
        kept = &call->client->library_name;
    } else if (bytes_equal_nocase(call->args[2], "lib-ver")) {
        what = "lib-ver";
        kept = &call->client->library_version;
    } else {
        return command_failf(call,
                             "ERR Unrecognized option '%s'",
                             argument_shown(call->args[2]).text);
    }
    return client_text_set(call, kept, call->args[3], what) ? command_ok(call) : COMMAND_ERROR;
}

static enum command_result client_reply_run(struct command_call *call)
{
    struct client *c = call->client;
    if (bytes_equal_nocase(call->args[2], "on")) {
        c->is_silent = false;
        c->is_skipping = false;
        return command_ok(call);
    }
    if (bytes_equal_nocase(call->args[2], "off")) {
        c->is_silent = true;
        return COMMAND_DONE;
    }
    if (bytes_equal_nocase(call->args[2], "skip")) {
        c->will_skip = !c->is_silent;
        return COMMAND_DONE;
    }
    return command_fail(call, ERROR_SYNTAX);
}

static enum command_result set_switch(struct command_call *call, bool *out_is_on)
{
    bool is_on = bytes_equal_nocase(call->args[2], "on");
    if (!is_on && !bytes_equal_nocase(call->args[2], "off")) {
        return command_fail(call, ERROR_SYNTAX);
    }
    *out_is_on = is_on;
    return command_ok(call);
}

static enum command_result client_no_evict_run(struct command_call *call)
{
    return set_switch(call, &call->client->is_protected);
}

static enum command_result client_no_touch_run(struct command_call *call)
{
    return set_switch(call, &call->client->is_no_touch);
}

static enum command_result client_order_run(struct command_call *call)
{
    if (call->arg_count == 2) {
        enum client_order order = client_order_of(call->client, call->server->admin->settings);
        resp_write_bulk_text(call->reply, client_order_name(order));
        return COMMAND_DONE;
    }
    bool is_key = bytes_equal_nocase(call->args[2], "key");
    if (call->arg_count > 3 || (!is_key && !bytes_equal_nocase(call->args[2], "strict"))) {
        return command_fail(call, ERROR_SYNTAX);
    }
    call->client->order = is_key ? CLIENT_ORDER_KEY : CLIENT_ORDER_STRICT;
    return command_ok(call);
}

static enum command_result client_staleness_run(struct command_call *call)
{
    int64_t ms = 0;
    if (call->arg_count == 2) {
        return command_integer(call, call->client->staleness_ms);
    }
    if (call->arg_count > 3) {
        return command_fail(call, ERROR_SYNTAX);
    }
    if (!bytes_to_i64(call->args[2], &ms) || ms < 0 || ms > (int64_t)LIMIT_STALENESS_MS) {
        return command_failf(call,
                             "ERR the staleness must be a whole number of milliseconds up to %u, "
                             "or 0 for strict reads",
                             LIMIT_STALENESS_MS);
    }
    call->client->staleness_ms = (uint32_t)ms;
    return command_ok(call);
}

static enum command_result monitor_run(struct command_call *call)
{
    if (call->client->is_executing) {
        return command_fail(call, "ERR MONITOR isn't allowed for DENY BLOCKING client");
    }
    if (call->client->is_monitor) {
        return COMMAND_DONE; /* no reply, as in Redis */
    }
    call->client->is_monitor = true;
    command_relay(call, (struct relay_order){.kind = RELAY_MONITOR});
    return command_ok(call);
}

/* ---- other connections ----------------------------------------------------------------------- */

static const struct command_clients *clients_of(const struct command_call *call)
{
    ensure(call->server->clients != NULL);
    return call->server->clients;
}

static enum command_result client_info_run(struct command_call *call)
{
    struct buf text = buf_empty(CLIENT_LINE_BYTES_MAX);
    client_describe(call->client, &text);
    resp_write_verbatim(call->reply, call->resp, "txt", buf_bytes(&text));
    buf_deinit(&text);
    return COMMAND_DONE;
}

static enum command_result client_scope_run(struct command_call *call)
{
    if (call->arg_count == 2) {
        const struct command_clients *clients = clients_of(call);
        bool is_cluster = clients->has_cluster_scope(clients->owner, call->client);
        resp_write_bulk_text(call->reply, is_cluster ? "cluster" : "node");
        return COMMAND_DONE;
    }
    bool is_node = bytes_equal_nocase(call->args[2], "node");
    if (call->arg_count > 3 || (!is_node && !bytes_equal_nocase(call->args[2], "cluster"))) {
        return command_fail(call, ERROR_SYNTAX);
    }
    call->client->scope = is_node ? CLIENT_SCOPE_NODE : CLIENT_SCOPE_CLUSTER;
    return command_ok(call);
}

/* Describes the connections in the order of the given ids, skipping unknown ids. */
static bool list_ids(struct command_call *call, struct buf *text)
{
    for (size_t i = 3; i < call->arg_count; i++) {
        int64_t id = 0;
        if (!bytes_to_i64(call->args[i], &id)) {
            return argument_refuse(call, "ERR Invalid client ID");
        }
        if (buf_room(text) < CLIENT_LINE_BYTES_MAX) {
            return argument_refuse(call, CLIENT_LIST_TOO_LONG);
        }
        const struct client *found = client_find(clients_of(call), (uint64_t)id);
        if (found != NULL) {
            client_describe(found, text);
        }
    }
    command_relay(call, (struct relay_order){.kind = RELAY_LIST_IDS});
    return true;
}

static bool list_wanted(struct command_call *call, struct buf *text)
{
    enum client_type type = CLIENT_TYPE_ANY;
    if (call->arg_count >= 4 && bytes_equal_nocase(call->args[2], "id")) {
        return list_ids(call, text);
    }
    if (call->arg_count == 4 && bytes_equal_nocase(call->args[2], "type")) {
        if (!client_type_read(call, call->args[3], &type)) {
            return false;
        }
    } else if (call->arg_count != 2) {
        return argument_refuse(call, ERROR_SYNTAX);
    }
    uint64_t cursor = client_list_page(clients_of(call), type, 0, text);
    command_relay(call, (struct relay_order){RELAY_LIST, .cursor = cursor, .type = (uint8_t)type});
    return true;
}

static enum command_result client_list_run(struct command_call *call)
{
    struct buf text = buf_empty(LIMIT_REPLY_VALUES_BYTES);
    bool is_right = list_wanted(call, &text);
    if (is_right) {
        resp_write_verbatim(call->reply, call->resp, "txt", buf_bytes(&text));
    }
    buf_deinit(&text);
    return is_right ? COMMAND_DONE : COMMAND_ERROR;
}

struct killing {
    struct command_call *call;
    struct client_filter filter;
    int64_t count;
};

static bool kill_one(void *ctx, struct client *client)
{
    struct killing *k = ctx;
    struct client *me = k->call->client;
    if (client_filter_fits(&k->filter, client, me)) {
        k->count++;
        if (client == me) {
            me->must_close = true; /* after this reply is sent */
        } else {
            const struct command_clients *clients = clients_of(k->call);
            clients->kill(clients->owner, client);
        }
    }
    return k->filter.id == 0;
}

static enum command_result client_kill_run(struct command_call *call)
{
    struct killing k = {.call = call};
    if (!client_filter_read(call, &k.filter)) {
        return COMMAND_ERROR;
    }
    const struct command_clients *clients = clients_of(call);
    clients->each(clients->owner, (uint64_t)k.filter.id, kill_one, &k);
    command_relay(call, (struct relay_order){RELAY_COUNT, .client_id = (uint64_t)k.filter.id});
    bool is_old_form = call->arg_count == 3;
    if (!is_old_form) {
        return command_integer(call, k.count);
    }
    return k.count > 0 ? command_ok(call) : command_fail(call, "ERR No such client");
}

static enum command_result client_pause_run(struct command_call *call)
{
    if (call->arg_count > 4) {
        return command_refuse_subcommand(call);
    }
    bool is_all = call->arg_count == 3 || bytes_equal_nocase(call->args[3], "all");
    if (!is_all && !bytes_equal_nocase(call->args[3], "write")) {
        return command_fail(call, "ERR CLIENT PAUSE mode must be WRITE or ALL");
    }
    int64_t timeout_ms = 0;
    if (!argument_timeout(call, call->args[2], &timeout_ms)) {
        return COMMAND_ERROR;
    }
    const struct command_clients *clients = clients_of(call);
    clients->pause(clients->owner, (uint64_t)timeout_ms, is_all);
    command_relay(
        call,
        (struct relay_order){RELAY_PAUSE, .pause_ms = (uint64_t)timeout_ms, .pauses_all = is_all});
    return command_ok(call);
}

static enum command_result client_unpause_run(struct command_call *call)
{
    const struct command_clients *clients = clients_of(call);
    clients->unpause(clients->owner);
    command_relay(call, (struct relay_order){.kind = RELAY_UNPAUSE});
    return command_ok(call);
}

static enum command_result client_unblock_run(struct command_call *call)
{
    if (call->arg_count > 4) {
        return command_refuse_subcommand(call);
    }
    bool is_error = call->arg_count == 4 && bytes_equal_nocase(call->args[3], "error");
    if (call->arg_count == 4 && !is_error && !bytes_equal_nocase(call->args[3], "timeout")) {
        return command_fail(call, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    }
    int64_t id = 0;
    if (!bytes_to_i64(call->args[2], &id)) {
        return command_fail(call, ERROR_NOT_AN_INTEGER);
    }
    const struct command_clients *clients = clients_of(call);
    struct client *client = client_find(clients, (uint64_t)id);
    const char *error = is_error ? "UNBLOCKED client unblocked via CLIENT UNBLOCK" : NULL;
    bool was_blocked = client != NULL && clients->unblock(clients->owner, client, error);
    if (id > 0) {
        command_relay(call, (struct relay_order){RELAY_COUNT, .client_id = (uint64_t)id});
    }
    return command_integer(call, was_blocked ? 1 : 0);
}
