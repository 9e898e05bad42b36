/* This file writes a line to the node's log for each administrative command that is admitted. */
#include "acl/rules.h"
#include "command/monitor_text.h"
#include "command/secret.h"
#include "gateway/session/internal.h"

/* A line of the log has room for this, and then for one more argument. */
#define LINE_BYTES 400u
#define ARGUMENT_BYTES 64u

/* Monitoring calls these all the time, and they change nothing. */
static bool only_looks(const struct command *command, const struct bytes *args, size_t arg_count)
{
    static const char *const names[] = {
        "doctor",
        "dryrun",
        "get",
        "getuser",
        "graph",
        "histogram",
        "history",
        "hotkeys",
        "latest",
        "len",
        "list",
        "users",
    };
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(command->name, names[i]) == 0) {
            return true;
        }
    }
    return strcmp(command->name, "log") == 0 && !bytes_equal_nocase(args[arg_count - 1], "reset");
}

static bool is_administrative(const struct command *command,
                              const struct bytes *args,
                              size_t arg_count)
{
    if ((command->flags & COMMAND_ADMIN) != 0) {
        return !only_looks(command, args, arg_count);
    }
    if ((command->flags & (COMMAND_PREPARED | COMMAND_SCRIPT)) == COMMAND_PREPARED) {
        return catalog_has_effect(command);
    }
    if (command->policy == COMMAND_LOCKER) {
        return strcmp(command->name, "lock.break") == 0;
    }
    return command->policy == COMMAND_ALL_GROUPS && (command->flags & COMMAND_WRITE) != 0;
}

/* Redis hides all arguments of ACL SETUSER, but here it matters who was given which rights. */
static bool is_shown(const struct command *command,
                     const struct bytes *args,
                     size_t arg_count,
                     size_t arg)
{
    return !command_arg_is_secret(command, args, arg_count, arg) ||
           (strcmp(command->name, "setuser") == 0 && (arg == 2 || rule_is_public(args[arg])));
}

void session_audit(const struct session *session,
                   const struct command *command,
                   const struct bytes *args,
                   size_t arg_count)
{
    struct buf line;
    size_t i = 0;
    if (!is_administrative(command, args, arg_count)) {
        return;
    }
    buf_init(&line, SIZE_MAX / 2);
    buf_printf(&line, "client=%s user", session->client.peer);
    monitor_append_quoted("=", client_user_name(&session->client), ARGUMENT_BYTES, &line);
    buf_append_text(&line, session->client.is_multi ? " queued" : " command");
    for (; i < arg_count && line.size < LINE_BYTES; i++) {
        bool shows = is_shown(command, args, arg_count, i);
        struct bytes arg = shows ? args[i] : bytes_of_text(COMMAND_SECRET_SHOWN);
        monitor_append_quoted(i == 0 ? "=" : " ", arg, ARGUMENT_BYTES, &line);
    }
    if (i < arg_count) {
        buf_printf(&line, " ... (%zu more arguments)", arg_count - i);
    }
    env_log(session->server->env,
            ENV_LEVEL_INFO,
            "admin %.*s",
            (int)line.size,
            (const char *)line.data);
    buf_deinit(&line);
}
