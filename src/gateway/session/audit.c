/* This file writes a line to the node's log for each administrative command that is admitted. */
#include "acl/rules.h"
#include "command/admin/login.h"
#include "command/monitor_text.h"
#include "command/secret.h"
#include "gateway/session/internal.h"
#include "znode/import.h"

/* A line of the log has room for this, and then for one more argument. */
#define LINE_BYTES 400u
#define ARGUMENT_BYTES 64u

static bool is_administrative(const struct txn_command *c)
{
    unsigned flags = c->command->flags;
    switch (c->command->audit) {
    case AUDIT_BY_FLAGS:
        return (flags & COMMAND_ADMIN) != 0 ||
               ((flags & (COMMAND_PREPARED | COMMAND_SCRIPT)) == COMMAND_PREPARED &&
                catalog_has_effect(c->command)) ||
               (c->command->policy == COMMAND_ALL_GROUPS && (flags & COMMAND_WRITE) != 0);
    case AUDIT_NEVER:
        return false;
    case AUDIT_RESET:
        return bytes_equal_nocase(c->args[c->arg_count - 1], "reset");
    case AUDIT_SERVE:
        return bytes_equal_nocase(c->args[c->arg_count - 1], "serve");
    case AUDIT_RECORDS: /* A backup may have many scripts, and SCRIPT LOAD gets no line either. */
        return !bytes_equal_nocase(c->args[2], "state") &&
               !bytes_equal_nocase(c->args[2], "scripts") &&
               !(c->arg_count > 3 && bytes_equal_nocase(c->args[3], "script"));
    case AUDIT_IMPORT:
        return !znode_step_is(c->args[3], ZNODE_STEP_LOAD) &&
               !znode_step_is(c->args[3], ZNODE_STEP_COMPARE);
    case AUDIT_ALWAYS:
        break;
    }
    return true;
}

/* Redis hides all arguments of ACL SETUSER, but here it matters who was given which rights. */
static bool is_shown(const struct txn_command *c, size_t arg)
{
    return !command_arg_is_secret(c->command, c->args, arg) ||
           (c->command->secrets == SECRETS_RULES && (arg == 2 || rule_is_public(c->args[arg])));
}

static bool is_step_of_backup(const struct txn_command *c)
{
    return c->command->preparation == PREPARE_BACKUP || c->command->id == COMMAND_ID_CUT ||
           (c->command->preparation == PREPARE_RECORDS && !bytes_equal_nocase(c->args[2], "store"));
}

/* The line of BACKUP FOLLOW stands for all backups that its connection takes afterwards. */
void session_audit(struct session *session, const struct txn_command *c)
{
    struct buf line = buf_empty(BUF_UNBOUNDED);
    size_t i = 0;
    if (session->takes_deltas && c->command->preparation != PREPARE_PULL && !is_step_of_backup(c)) {
        session->takes_deltas = false; /* It might log in as another user. */
    }
    if (!is_administrative(c) || session->is_inquiry) {
        return;
    }
    if (c->command->preparation == PREPARE_BACKUP && bytes_equal_nocase(c->args[2], "follow")) {
        session->takes_deltas = true;
    } else if (session->takes_deltas) {
        return;
    }
    struct credentials sender = {.user = client_user_name(&session->client)};
    (void)command_credentials(c->command, c->args, c->arg_count, &sender); /* RECOVER-8 */
    buf_printf(&line, "client=%s user", session->client.peer);
    monitor_append_quoted("=", sender.user, ARGUMENT_BYTES, &line);
    buf_append_text(&line, session->client.is_multi ? " queued" : " command");
    for (; i < c->arg_count && line.size < LINE_BYTES; i++) {
        bool shows = is_shown(c, i);
        struct bytes arg = shows ? c->args[i] : bytes_of_text(COMMAND_SECRET_SHOWN);
        monitor_append_quoted(i == 0 ? "=" : " ", arg, ARGUMENT_BYTES, &line);
    }
    if (i < c->arg_count) {
        buf_printf(&line, " ... (%zu more arguments)", c->arg_count - i);
    }
    env_log(session->server->env,
            ENV_LEVEL_INFO,
            "admin %.*s",
            (int)line.size,
            (const char *)line.data);
    buf_deinit(&line);
}
