/*
 * This file writes a line to the node's log for each administrative command that is admitted. The
 * audit log gets two: one when the command begins, and one with its outcome (AUDIT-1).
 */
#include <stdio.h>

#include "base/escape.h"
#include "base/level.h"
#include "base/mem.h"
#include "command/admin/disclosure.h"
#include "command/admin/login.h"
#include "command/monitor_text.h"
#include "gateway/session/internal.h"
#include "model/format/cut_message.h"
#include "model/znode/import.h"

/* A line of the log has room for this, and then for one more argument. */
#define LINE_BYTES 400u
#define ARGUMENT_BYTES 64u
/* The same holds for the audit log. A command that may change users has room for all its rules. */
#define AUDITED_BYTES (2u * KIB)
#define AUDITED_USERS_BYTES (128u * KIB)
#define CODE_BYTES 24u

struct audited {
    struct list link;
    struct audit_line line;
    struct command_name name;
    struct bytes accepted; /* the arguments to show after a success, if those differ */
    size_t position;       /* among the commands of its transaction */
    size_t size;
    uint8_t bytes[]; /* the user and the arguments */
};

static bool is_administrative(const struct txn_command *c)
{
    unsigned flags = c->command->flags;
    switch (c->command->audit) {
    case AUDIT_BY_FLAGS:
        return (flags & COMMAND_ADMIN) != 0 ||
               ((flags & (COMMAND_PREPARED | COMMAND_SCRIPT)) == COMMAND_PREPARED &&
                command_prepares_effect(c->command)) ||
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

static struct disclosure disclosure_for(const struct session *session, const struct txn_command *c)
{
    return (struct disclosure){
        .command = c->command,
        .args = c->args,
        .users = acl_last_users(&session->server->acl),
    };
}

/* A full backup and a delta begin alike, and differ only in what they pull. */
static bool pulls_databases(struct bytes request)
{
    struct cut_pull pull;
    struct cut_request r;
    if (!cut_pull_read(request, &pull)) {
        return cut_request_read(request, &r) && r.subject == CUT_DATABASE && r.at.key.size == 0;
    }
    for (struct decoder d = decoder_of(pull.sections); d.rest.size > 0;) {
        if (cut_request_read(decode_sized(&d), &r) && r.subject == CUT_DATABASE) {
            return true;
        }
    }
    return false;
}

static bool is_step_of_backup(const struct txn_command *c)
{
    return c->command->preparation == PREPARE_BACKUP || c->command->id == COMMAND_ID_CUT ||
           (c->command->preparation == PREPARE_RECORDS && !bytes_equal_nocase(c->args[2], "store"));
}

static void log_admission(const struct session *session,
                          const struct txn_command *c,
                          struct bytes user)
{
    struct buf line = buf_empty(BUF_UNBOUNDED);
    struct disclosure d = disclosure_for(session, c);
    size_t i = 0;
    buf_printf(&line, "client=%s user", session->client.peer);
    monitor_append_quoted("=", user, ARGUMENT_BYTES, &line);
    buf_append_text(&line, session->client.is_multi ? " queued" : " command");
    for (; i < c->arg_count && line.size < LINE_BYTES; i++) {
        monitor_append_quoted(i == 0 ? "=" : " ", disclosure_of(&d, i), ARGUMENT_BYTES, &line);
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

/* ---- beginnings ------------------------------------------------------------------------------ */

static void append_arguments(const struct txn_command *c, struct disclosure d, struct buf *out)
{
    bool is_of_users = command_container_role(c->command) == ROLE_OF_USERS;
    size_t bytes_max = is_of_users ? AUDITED_USERS_BYTES : AUDITED_BYTES;
    size_t i = c->command->container != NULL ? 2 : 1;
    for (; i < c->arg_count && out->size < bytes_max; i++) {
        struct bytes arg = disclosure_of(&d, i);
        if (is_of_users && arg.size <= bytes_max - out->size) {
            buf_append_text(out, out->size > 0 ? "," : "");
            escape_json(out, arg); /* A cut would hide the last rules of a selector. */
        } else {
            audit_append_argument(out, arg);
        }
    }
    if (i < c->arg_count) {
        char rest[ARGUMENT_BYTES];
        (void)snprintf(rest, sizeof rest, "... (%zu more arguments)", c->arg_count - i);
        audit_append_argument(out, bytes_of_text(rest));
    }
}

static void begin(struct session_request *r, const struct txn_command *c, struct bytes user)
{
    struct session *session = r->session;
    struct buf arguments = buf_empty(BUF_UNBOUNDED);
    struct buf accepted = buf_empty(BUF_UNBOUNDED);
    struct disclosure d = disclosure_for(session, c);
    append_arguments(c, d, &arguments);
    if (c->command->secrets == SECRETS_SETTINGS) {
        d.has_succeeded = true;
        append_arguments(c, d, &accepted);
    }
    size_t size = sizeof(struct audited) + user.size + arguments.size + accepted.size;
    struct audited *a = mem_alloc_zero(size);
    a->size = size;
    a->name = command_name(c->command);
    a->line = (struct audit_line){
        .event = AUDIT_EVENT_ADMIN,
        .outcome = AUDIT_OUTCOME_BEGUN,
        .id = audit_new_id(session->server->env),
        .client = session->client.peer,
        .port = session->client.local,
        .user = bytes_copy(a->bytes, user),
        .is_logged_in = true,
        .context = session->client.is_multi ? "multi" : NULL,
        .command = a->name.text,
        .arguments = bytes_copy(a->bytes + user.size, buf_bytes(&arguments)),
    };
    a->accepted = bytes_copy(a->bytes + user.size + arguments.size, buf_bytes(&accepted));
    buf_deinit(&accepted);
    buf_deinit(&arguments);
    list_append(&r->audited, &a->link);
    session->audited.bytes += size;
    if (!session->client.is_multi) {
        audit_write(session->server->env, &a->line);
    }
}

/* The line of BACKUP FOLLOW stands for the steps of backups that its connection takes afterwards.
 */
void session_audit(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    if (session->takes_deltas && c->command->preparation != PREPARE_PULL && !is_step_of_backup(c)) {
        session->takes_deltas = false; /* It might log in as another user. */
    }
    /* A command that has had to wait may be admitted again. */
    bool needs_line = audit_is_on(session->server->env) && list_is_empty(&r->audited);
    if (needs_line && c->command->preparation == PREPARE_PULL && pulls_databases(c->args[2])) {
        begin(r, c, client_user_name(&session->client));
    }
    if (!is_administrative(c) || session->is_inquiry) {
        return;
    }
    if (c->command->preparation == PREPARE_BACKUP && bytes_equal_nocase(c->args[2], "follow")) {
        int64_t every_ms = 0;
        session->takes_deltas = session->server->level >= LEVEL_HISTORY &&
                                bytes_to_i64(c->args[3], &every_ms) && every_ms > 0;
    } else if (session->takes_deltas) {
        return;
    }
    struct credentials sender = {.user = client_user_name(&session->client)};
    (void)command_credentials(c->command, c->args, c->arg_count, &sender); /* RECOVER-8 */
    if (users_find(acl_last_users(&session->server->acl), sender.user) == NULL) {
        sender.user = client_user_name(&session->client);
    }
    log_admission(session, c, sender.user);
    if (needs_line) {
        begin(r, c, sender.user);
    }
}

static struct audited *audited_of(struct list *link)
{
    return container_of(link, struct audited, link);
}

void session_audit_queue(struct session_request *r)
{
    struct session *session = r->session;
    if (!session->client.is_aborted) {
        audited_of(r->audited.next)->position = session->multi.queue.count - 1;
        list_move_all(&session->audited.queued, &r->audited);
    } else if (!reply_is_error(buf_bytes(&r->reply))) {
        session_audit_end(session, &r->audited, AUDIT_OUTCOME_DISCARDED);
    }
}

/* One line says that the transaction has begun, because all its commands could still fail. */
void session_audit_exec(struct session_request *r)
{
    list_move_all(&r->audited, &r->session->audited.queued);
    if (!list_is_empty(&r->audited)) {
        audit_write(r->session->server->env, &audited_of(r->audited.next)->line);
    }
}

/* ---- outcomes -------------------------------------------------------------------------------- */

static void end(struct session *session, struct audited *a, enum audit_outcome outcome)
{
    a->line.outcome = outcome;
    audit_write(session->server->env, &a->line);
    session->audited.bytes -= a->size;
    mem_free(a);
}

/* Only the code of an error is written, because its text may quote a password (AUDIT-2). */
static void end_by_reply(struct session *session, struct audited *a, struct bytes reply)
{
    char code[CODE_BYTES] = "";
    if (!reply_is_error(reply)) {
        a->line.arguments = a->accepted.size > 0 ? a->accepted : a->line.arguments;
        end(session, a, AUDIT_OUTCOME_OK);
        return;
    }
    for (size_t i = 1; i < MIN(reply.size, sizeof code) && reply.data[i] > ' '; i++) {
        code[i - 1] = (char)reply.data[i];
    }
    a->line.reason = code;
    bool may_have_run = reply_kind_of(reply) == REPLY_UNKNOWN;
    end(session, a, may_have_run ? AUDIT_OUTCOME_UNKNOWN : AUDIT_OUTCOME_FAILED);
}

void session_audit_part(struct session_request *r, size_t position, struct bytes reply)
{
    if (audited_of(r->audited.next)->position == position) {
        end_by_reply(r->session, audited_of(list_take_first(&r->audited)), reply);
    }
}

void session_audit_reply(struct session_request *r)
{
    struct session *session = r->session;
    struct bytes reply = buf_bytes(&r->reply);
    if (reply_is_error(reply) && r->command != NULL && r->command->preparation == PREPARE_BACKUP) {
        session->takes_deltas = false; /* A line that says "failed" stands for nothing. */
    }
    if (!reply_is_error(reply) && r->command != NULL && r->command->role == ROLE_COMMITS) {
        session_audit_end(session, &r->audited, AUDIT_OUTCOME_DISCARDED); /* by WATCH */
    } else if (reply.size == 0 && (session->is_cut || session->is_gone)) {
        session_audit_end(session, &r->audited, AUDIT_OUTCOME_UNKNOWN);
    }
    list_drain(link, &r->audited) {
        end_by_reply(session, audited_of(link), reply);
    }
}

void session_audit_end(struct session *session, struct list *audited, enum audit_outcome outcome)
{
    list_drain(link, audited) {
        end(session, audited_of(link), outcome);
    }
}

void session_audit_free(struct list *audited)
{
    list_drain(link, audited) {
        mem_free(audited_of(link));
    }
}
