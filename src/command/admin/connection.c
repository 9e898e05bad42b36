/* Commands about the connection itself. They run on the gateway. */
#include "base/protocol/error_texts.h"
#include "base/protocol/resp_writer.h"
#include "base/redis_version.h"
#include "command/admin/admin.h"
#include "command/admin/client_name.h"
#include "command/admin/login.h"
#include "command/admin/modules.h"
#include "command/argument.h"
#include "command/command.h"

static enum command_result ping_run(struct command_call *call);
static enum command_result echo_run(struct command_call *call);
static enum command_result hello_run(struct command_call *call);
static enum command_result auth_run(struct command_call *call);
static enum command_result select_run(struct command_call *call);
static enum command_result reset_run(struct command_call *call);
static enum command_result quit_run(struct command_call *call);

#define BEFORE_LOGIN_FLAGS                                                                         \
    (COMMAND_NO_SCRIPT | COMMAND_STALE_OK | COMMAND_FAST | COMMAND_NO_AUTH | COMMAND_ALLOW_BUSY)

const struct command command_table_connection[] = {
    {
        .name = "ping",
        .is_of_sentinel = true,
        .serves_subscribers = true,
        .runs_on_any_node = true,
        .handler = ping_run,
        .arity = -1,
        .syntax = "[message]",
        .flags = COMMAND_FAST,
        .section = SECTION_CONNECTION,
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Ping the server",
        .tips = "request_policy:all_shards response_policy:all_succeeded",
    },
    {
        .name = "echo",
        .runs_on_any_node = true,
        .handler = echo_run,
        .arity = 2,
        .syntax = "message",
        .flags = COMMAND_STALE_OK | COMMAND_FAST,
        .section = SECTION_CONNECTION,
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Echo the given string",
    },
    {
        .name = "hello",
        .outage = OUTAGE_OBSERVES,
        .is_of_sentinel = true,
        .ignores_pause = true,
        .secrets = SECRETS_LOGIN_OPTION,
        .handler = hello_run,
        .arity = -1,
        .syntax = "[protover:int [AUTH username password] [SETNAME clientname]]",
        .flags = BEFORE_LOGIN_FLAGS,
        .section = SECTION_CONNECTION,
        .since = "6.0.0",
        .complexity = "O(1)",
        .summary = "Handshake with Redis",
    },
    {
        .name = "auth",
        .outage = OUTAGE_OBSERVES,
        .is_of_sentinel = true,
        .ignores_pause = true,
        .secrets = SECRETS_LOGIN,
        .handler = auth_run,
        .arity = -2,
        .syntax = "[username] password",
        .flags = BEFORE_LOGIN_FLAGS,
        .section = SECTION_CONNECTION,
        .since = "1.0.0",
        .complexity = "O(N) where N is the number of passwords defined for the user",
        .summary = "Authenticate to the server",
    },
    {
        .name = "select",
        .role = ROLE_SELECTS,
        .sets_context = true,
        .runs_on_any_node = true,
        .handler = select_run,
        .arity = 2,
        .syntax = "index:int",
        .flags = COMMAND_STALE_OK | COMMAND_FAST,
        .section = SECTION_CONNECTION,
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Change the selected database for the current connection",
    },
    {
        .name = "reset",
        .sets_context = true,
        .serves_subscribers = true,
        .handler = reset_run,
        .arity = 1,
        .flags = BEFORE_LOGIN_FLAGS | COMMAND_NOT_QUEUED,
        .section = SECTION_CONNECTION,
        .since = "6.2.0",
        .complexity = "O(1)",
        .summary = "Reset the connection",
    },
    {
        .name = "quit",
        .is_of_sentinel = true,
        .sets_context = true,
        .serves_subscribers = true,
        .handler = quit_run,
        .arity = -1,
        .flags = BEFORE_LOGIN_FLAGS | COMMAND_NOT_QUEUED,
        .section = SECTION_CONNECTION,
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Close the connection",
    },
    {.name = NULL},
};

/* The handler, not the arity check, rejects extra arguments, so they do not abort a transaction. */
static enum command_result ping_run(struct command_call *call)
{
    if (call->arg_count > 2) {
        return command_refuse_arity(call->command, call->reply);
    }
    if (client_only_listens(call->client)) {
        resp_write_array(call->reply, 2);
        resp_field_bulk(call->reply,
                        "pong",
                        call->arg_count == 2 ? call->args[1] : bytes_of_text(""));
    } else if (call->arg_count == 2) {
        resp_write_bulk(call->reply, call->args[1]);
    } else {
        resp_write_simple(call->reply, "PONG");
    }
    return COMMAND_DONE;
}

static enum command_result echo_run(struct command_call *call)
{
    resp_write_bulk(call->reply, call->args[1]);
    return COMMAND_DONE;
}

static enum command_result select_run(struct command_call *call)
{
    const char *error = argument_database(call->args[1], &call->client->database);
    return error == NULL ? command_ok(call) : command_fail(call, error);
}

static enum command_result quit_run(struct command_call *call)
{
    call->client->must_close = true;
    return command_ok(call);
}

/* Undoes all that a client can have set, including AUTH, MULTI, WATCH and its subscriptions. */
static enum command_result reset_run(struct command_call *call)
{
    struct client *c = call->client;
    if (subscriber_is_active(&c->subscriber)) {
        pubsub_leave(call->server->pubsub, &c->subscriber);
        c->has_subscribed = true;
    }
    tracker_stop(c->tracker);
    client_log_out(c, call->server->acl);
    c->resp = 2;
    c->database = 0;
    c->is_silent = false;
    c->will_skip = false;
    c->is_monitor = false;
    c->is_no_touch = false;
    c->order = CLIENT_ORDER_DEFAULT;
    c->scope = CLIENT_SCOPE_DEFAULT;
    c->staleness_ms = 0;
    c->wish = CLIENT_WISH_FORGET;
    buf_clear(&c->name, 0);
    resp_write_simple(call->reply, "RESET");
    return COMMAND_DONE;
}

/* ---- AUTH and HELLO -------------------------------------------------------------------------- */

static enum command_result auth_run(struct command_call *call)
{
    struct credentials credentials;
    if (call->arg_count > 3 ||
        !command_credentials(call->command, call->args, call->arg_count, &credentials)) {
        return command_fail(call, ERROR_SYNTAX);
    }
    if (call->arg_count == 2 &&
        (users_default(acl_last_users(call->server->acl))->flags & USER_NOPASS) != 0) {
        return command_fail(call,
                            ERROR_NEEDLESS_AUTH
                            " <password> called without any password configured for the "
                            "default user. Are you sure your configuration is correct?");
    }
    return client_log_in(call, &credentials) ? command_ok(call) : COMMAND_ERROR;
}

static void hello_reply(struct command_call *call)
{
    struct buf *out = call->reply;
    uint8_t resp = call->client->resp;
    resp_write_map(out, resp, call->client->is_at_sentinel ? 6 : 7);
    resp_field_text(out, "server", "redis");
    resp_field_text(out, "version", redis_version(command_is_held_back(call->server)).text);
    resp_field_integer(out, "proto", resp);
    resp_field_integer(out, "id", (int64_t)call->client->id);
    if (call->client->is_at_sentinel) {
        resp_field_text(out, "mode", "sentinel");
    } else {
        resp_field_text(out, "mode", call->client->topology != NULL ? "cluster" : "standalone");
        bool is_replica = call->server != NULL && admin_is_replica(call->server->admin);
        resp_field_text(out, "role", is_replica ? "replica" : "master");
    }
    resp_write_bulk_text(out, "modules");
    modules_write(call, resp);
}

/*
 * Applies the options after the protocol version one by one. As in Redis, a name stays set even if
 * a later option fails.
 */
static bool hello_options(struct command_call *call)
{
    bool has_logged_in = false;
    for (size_t i = 2; i < call->arg_count; i++) {
        size_t left = call->arg_count - i - 1;
        if (bytes_equal_nocase(call->args[i], "auth") && left >= 2) {
            struct credentials given = {call->args[i + 1], call->args[i + 2]};
            has_logged_in =
                has_logged_in ? client_log_in_again(call, &given) : client_log_in(call, &given);
            if (!has_logged_in) {
                return false;
            }
            i += 2;
        } else if (bytes_equal_nocase(call->args[i], "setname") && left >= 1) {
            if (!client_name_set(call, call->args[++i])) {
                return false;
            }
        } else {
            resp_write_errorf(call->reply,
                              "ERR Syntax error in HELLO option '%s'",
                              argument_shown(call->args[i]).text);
            return false;
        }
    }
    return true;
}

static enum command_result hello_run(struct command_call *call)
{
    int64_t version = call->client->resp;
    if (call->arg_count > 1 && !bytes_to_i64(call->args[1], &version)) {
        return command_fail(call, "ERR Protocol version is not an integer or out of range");
    }
    if (version < 2 || version > 3) {
        return command_fail(call, "NOPROTO unsupported protocol version");
    }
    if (!hello_options(call)) {
        return COMMAND_ERROR;
    }
    if (client_must_log_in(call->client)) {
        return command_fail(call,
                            "NOAUTH HELLO must be called with the client already authenticated, "
                            "otherwise the HELLO AUTH <user> <pass> option can be used to "
                            "authenticate the client and select the RESP protocol version at the "
                            "same time");
    }
    /* Messages in the new protocol must not overtake this reply. */
    call->client->has_subscribed = subscriber_is_active(&call->client->subscriber);
    call->client->resp = (uint8_t)version;
    hello_reply(call);
    return COMMAND_DONE;
}
