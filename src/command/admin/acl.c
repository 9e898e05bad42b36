/* The ACL command. A routine carries out SETUSER and DELUSER; the others need only this node. */
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/port.h"
#include "command/argument.h"
#include "command/help.h"
#include "command/rights.h"
#include "security/acl/rights.h"

#define GENPASS_BITS_DEFAULT 256
#define GENPASS_BITS_MAX 4096
#define LOG_COUNT_DEFAULT 10

static enum command_result cat_run(struct command_call *call);
static enum command_result dryrun_run(struct command_call *call);
static enum command_result genpass_run(struct command_call *call);
static enum command_result getuser_run(struct command_call *call);
static enum command_result list_run(struct command_call *call);
static enum command_result file_run(struct command_call *call);
static enum command_result log_run(struct command_call *call);
static enum command_result users_run(struct command_call *call);
static enum command_result whoami_run(struct command_call *call);

#define ROW(name_, run, arity_, since_)                                                            \
    .name = (name_), .container = "acl", .handler = (run), .arity = (arity_),                      \
    .section = SECTION_SERVER, .since = (since_)
#define FOR_ALL .flags = COMMAND_NO_SCRIPT | COMMAND_STALE_OK
#define FOR_ADMINS(more) .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT | COMMAND_STALE_OK | (more)
#define PER_USER "O(N). Where N is the number of configured users."

static const char *const help_lines[] = {
    "CAT [<category>]",
    "    List the categories, or the commands of one.",
    "DELUSER <username> [<username> ...]",
    "    Delete users, and close their connections on all nodes.",
    "DRYRUN <username> <command> [<arg> ...]",
    "    Tell whether the user may run the command.",
    "GETUSER <username>",
    "    Show a user's flags and rules.",
    "GENPASS [<bits>]",
    "    Make a random password, by default of 256 bits.",
    "LIST",
    "    Show all users with their rules, but without their passwords.",
    "LOG [<count> | RESET]",
    "    Show or forget what this node has refused lately.",
    "SETUSER <username> [<rule> ...]",
    "    Create or change a user on all nodes.",
    "USERS",
    "    List the names of all users.",
    "WHOAMI",
    "    Show the user of this connection.",
    NULL,
};

static const struct command acl_subcommands[] = {
    {
        ROW("cat", cat_run, -2, "6.0.0"),
        FOR_ALL,
        .syntax = "[category]",
        .complexity = "O(1) since the categories and commands are a fixed set.",
        .summary = "List the ACL categories or the commands inside a category",
    },
    {
        ROW("deluser", command_reply_prepared, -3, "6.0.0"),
        .preparation = PREPARE_REMOVE_USERS,
        FOR_ADMINS(COMMAND_PREPARED),
        .level = LEVEL_USERS,
        .syntax = "username ...",
        .complexity = "O(1) amortized time considering the typical user.",
        .summary = "Remove the specified ACL users and the associated rules",
    },
    {
        ROW("dryrun", dryrun_run, -4, "7.0.0"),
        .audit = AUDIT_NEVER,
        FOR_ADMINS(0),
        .syntax = "username command [arg ...]",
        .complexity = "O(1).",
        .summary =
            "Returns whether the user can execute the given command without executing the command.",
    },
    {
        ROW("genpass", genpass_run, -2, "6.0.0"),
        FOR_ALL,
        .syntax = "[bits:int]",
        .complexity = "O(1)",
        .summary = "Generate a pseudorandom secure password to use for ACL users",
    },
    {
        ROW("getuser", getuser_run, 3, "6.0.0"),
        .audit = AUDIT_NEVER,
        FOR_ADMINS(0),
        .syntax = "username",
        .complexity = "O(N). Where N is the number of password, command and pattern rules that the "
                      "user has.",
        .summary = "Get the rules for a specific ACL user",
    },
    {
        HELP_COMMAND(help_lines),
        .container = "acl",
        .section = SECTION_SERVER,
        .since = "6.0.0",
        .summary = HELP_SUMMARY,
    },
    {
        ROW("list", list_run, 2, "6.0.0"),
        .audit = AUDIT_NEVER,
        FOR_ADMINS(0),
        .complexity = PER_USER,
        .summary = "List the current ACL rules in ACL config file format",
    },
    {
        ROW("load", file_run, 2, "6.0.0"),
        FOR_ADMINS(0),
        .complexity = PER_USER,
        .summary = "Reload the ACLs from the configured ACL file",
    },
    {
        ROW("log", log_run, -2, "6.0.0"),
        .audit = AUDIT_RESET,
        FOR_ADMINS(0),
        .syntax = "[count:int | RESET]",
        .complexity = "O(N) with N being the number of entries shown.",
        .summary = "List latest events denied because of ACLs in place",
    },
    {
        ROW("save", file_run, 2, "6.0.0"),
        FOR_ADMINS(0),
        .complexity = PER_USER,
        .summary = "Save the current ACL rules in the configured ACL file",
    },
    {
        ROW("setuser", command_reply_prepared, -3, "6.0.0"),
        .preparation = PREPARE_SET_USER,
        .secrets = SECRETS_RULES,
        FOR_ADMINS(COMMAND_PREPARED),
        .level = LEVEL_USERS,
        .syntax = "username [rule ...]",
        .complexity = "O(N). Where N is the number of rules provided.",
        .summary = "Modify or create the rules for a specific ACL user",
    },
    {
        ROW("users", users_run, 2, "6.0.0"),
        .audit = AUDIT_NEVER,
        FOR_ADMINS(0),
        .complexity = PER_USER,
        .summary = "List the username of all the configured ACL rules",
    },
    {
        ROW("whoami", whoami_run, 2, "6.0.0"),
        FOR_ALL,
        .complexity = "O(1)",
        .summary = "Return the name of the user associated to the current connection",
    },
    {.name = NULL},
};

const struct command command_table_acl[] = {
    {
        .name = "acl",
        .role = ROLE_OF_USERS,
        CONTAINER_COMMAND(acl_subcommands),
        .section = SECTION_SERVER,
        .since = "6.0.0",
        .summary = "A container for Access List Control commands ",
    },
    {.name = NULL},
};

const struct command command_set_password = {
    .name = "set",
    .preparation = PREPARE_SET_PASSWORD,
    .secrets = SECRETS_SETTINGS,
    .container = "config",
    .handler = command_reply_prepared,
    .level = LEVEL_USERS,
    .arity = 4,
    FOR_ADMINS(COMMAND_PREPARED),
};

/* What CONFIG GET has shown may be written back, and then changes nothing. */
bool command_sets_password(const struct command *command,
                           const struct bytes *args,
                           size_t arg_count,
                           const struct acl *acl)
{
    return command->role == ROLE_CONFIGURES && arg_count == 4 &&
           bytes_equal_nocase(args[2], "requirepass") &&
           !bytes_equal_text(args[3], acl_shown_password(acl));
}

/* ---- users ----------------------------------------------------------------------------------- */

static enum command_result whoami_run(struct command_call *call)
{
    resp_write_bulk(call->reply, client_user_name(call->client));
    return COMMAND_DONE;
}

static enum command_result users_run(struct command_call *call)
{
    const struct users *users = &call->server->acl->users;
    resp_write_array(call->reply, users->count);
    for (size_t i = 0; i < users->count; i++) {
        resp_write_bulk(call->reply, buf_bytes(&users->all[i]->name));
    }
    return COMMAND_DONE;
}

static enum command_result list_run(struct command_call *call)
{
    const struct users *users = &call->server->acl->users;
    struct buf line = buf_empty(BUF_UNBOUNDED);
    resp_write_array(call->reply, users->count);
    for (size_t i = 0; i < users->count; i++) {
        buf_clear(&line, SIZE_MAX);
        user_describe(users->all[i], &line);
        resp_write_bulk(call->reply, buf_bytes(&line));
    }
    buf_deinit(&line);
    return COMMAND_DONE;
}

static enum command_result getuser_run(struct command_call *call)
{
    const struct user *user = users_find(&call->server->acl->users, call->args[2]);
    if (user == NULL) {
        resp_write_null(call->reply, call->resp);
    } else {
        user_write_reply(user, call->resp, call->reply);
    }
    return COMMAND_DONE;
}

static enum command_result dryrun_run(struct command_call *call)
{
    const struct user *user = users_find(&call->server->acl->users, call->args[2]);
    const struct bytes *args = call->args + 3;
    size_t arg_count = call->arg_count - 3;
    const struct command *command = command_find(args, arg_count);
    if (user == NULL) {
        return command_failf(call, "ERR User '%s' not found", argument_shown(call->args[2]).text);
    }
    if (command == NULL || (command->subcommands != NULL && arg_count > 1)) {
        return command_failf(call, "ERR Command '%s' not found", argument_shown(args[0]).text);
    }
    if (command_resolve(args, arg_count, call->reply) == NULL) {
        return COMMAND_ERROR;
    }
    struct verdict v = command_may(buf_bytes(&user->rights), command, args, arg_count);
    if (v.reason == DENIAL_NONE) {
        resp_write_simple(call->reply, "OK");
    } else {
        verdict_write(&v, VERDICT_IN_DRY_RUN, call->reply);
    }
    return COMMAND_DONE;
}

static enum command_result file_run(struct command_call *call)
{
    return command_fail(call,
                        "ERR This Redis instance is not configured to use an ACL file. ACL SETUSER "
                        "stores a user for good, on all nodes.");
}

/* ---- categories ------------------------------------------------------------------------------ */

struct members {
    struct bytes category;
    struct buf replies;
    size_t count;
};

static void add_member(void *ctx, const struct command *c)
{
    struct members *m = ctx;
    if (categories_have(command_categories(c), m->category) && (c->flags & COMMAND_REFUSED) == 0) {
        resp_write_bulk_text(&m->replies, command_name(c).text);
        m->count++;
    }
}

static void add_members(void *ctx, const struct command *c)
{
    add_member(ctx, c);
    for (const struct command *sub = c->subcommands; sub != NULL && sub->name != NULL; sub++) {
        add_member(ctx, sub);
    }
}

static enum command_result cat_run(struct command_call *call)
{
    const char *category = call->arg_count > 2 ? rights_find_category(call->args[2]) : "";
    if (call->arg_count > 3) {
        return command_refuse_subcommand(call);
    }
    if (category == NULL) {
        return command_failf(call, "ERR Unknown category '%s'", argument_shown(call->args[2]).text);
    }
    struct members m = {.category = bytes_of_text(category)};
    buf_init(&m.replies, BUF_UNBOUNDED);
    if (call->arg_count > 2) {
        port_each_command(port_mode_of(call), add_members, &m);
    }
    while (call->arg_count == 2 && rights_category(m.count) != NULL) {
        resp_write_bulk_text(&m.replies, rights_category(m.count++));
    }
    resp_write_array(call->reply, m.count);
    buf_append_bytes(call->reply, buf_bytes(&m.replies));
    buf_deinit(&m.replies);
    return COMMAND_DONE;
}

/* ---- GENPASS, LOG ---------------------------------------------------------------------------- */

static enum command_result genpass_run(struct command_call *call)
{
    uint8_t digits[GENPASS_BITS_MAX / 4];
    int64_t bits = GENPASS_BITS_DEFAULT;
    uint64_t random = 0;
    if (call->arg_count > 3) {
        return command_refuse_subcommand(call);
    }
    if (call->arg_count == 3 && !bytes_to_i64(call->args[2], &bits)) {
        return command_fail(call, ERROR_NOT_AN_INTEGER);
    }
    if (bits <= 0 || bits > GENPASS_BITS_MAX) {
        return command_fail(call,
                            "ERR ACL GENPASS argument must be the number of bits for the output "
                            "password, a positive number up to 4096");
    }
    size_t count = ((size_t)bits + 3) / 4;
    for (size_t i = 0; i < count; i++) {
        random = i % 16 == 0 ? env_random(call->server->acl->env) : random >> 4;
        digits[i] = (uint8_t) "0123456789abcdef"[random % 16];
    }
    resp_write_bulk(call->reply, bytes_of(digits, count));
    return COMMAND_DONE;
}

static enum command_result log_run(struct command_call *call)
{
    struct denials *denials = &call->server->acl->denials;
    int64_t count = LOG_COUNT_DEFAULT;
    if (call->arg_count > 3) {
        return command_refuse_subcommand(call);
    }
    if (call->arg_count == 3 && bytes_equal_nocase(call->args[2], "reset")) {
        denials_trim(denials, 0);
        return command_ok(call);
    }
    if (call->arg_count == 3 && !bytes_to_i64(call->args[2], &count)) {
        return command_fail(call, ERROR_NOT_AN_INTEGER);
    }
    denials_write_reply(denials,
                        count > 0 ? (uint64_t)count : 0,
                        call->client->now_us,
                        call->resp,
                        call->reply);
    return COMMAND_DONE;
}
