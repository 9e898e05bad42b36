/* The CONFIG command. The table of settings is in command/admin/settings_table.c. */
#include "command/admin/config.h"

#include "base/assert.h"
#include "base/config/foreign.h"
#include "base/glob.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/clients.h"
#include "command/admin/port.h"
#include "command/admin/settings_table.h"
#include "command/argument.h"
#include "command/help.h"

#define VALUE_BYTES_MAX (64u * KIB)
/* This exceeds the number of settings, so a longer CONFIG SET cannot be valid. */
#define PAIRS_MAX 256u
/* Limits the total size of the patterns, because each is matched against every setting's name. */
#define PATTERN_BYTES_MAX (16u * KIB)

static enum command_result get_run(struct command_call *call);
static enum command_result set_run(struct command_call *call);
static enum command_result resetstat_run(struct command_call *call);
static enum command_result rewrite_run(struct command_call *call);

#define PER_PARAMETER "O(N) when N is the number of configuration parameters provided"

#define ROW(name_, run, arity_, since_)                                                            \
    .name = (name_), .container = "config", .handler = (run), .arity = (arity_),                   \
    .section = SECTION_SERVER, .since = (since_),                                                  \
    .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT | COMMAND_STALE_OK

static const char *const help_lines[] = {
    "GET <pattern>",
    "    Return parameters matching the glob-like <pattern> and their values.",
    "SET <directive> <value>",
    "    Set the configuration <directive> to <value>.",
    "RESETSTAT",
    "    Reset statistics reported by the INFO command.",
    "REWRITE",
    "    Rewrite the configuration file.",
    NULL,
};

static const struct command config_subcommands[] = {
    {
        ROW("get", get_run, -3, "2.0.0"),
        .outage = OUTAGE_OBSERVES,
        .audit = AUDIT_NEVER,
        .syntax = "parameter ...",
        .complexity = PER_PARAMETER,
        .summary = "Get the values of configuration parameters",
    },
    {
        HELP_COMMAND(help_lines),
        .container = "config",
        .section = SECTION_SERVER,
        .since = "5.0.0",
        .summary = HELP_SUMMARY,
    },
    {
        ROW("resetstat", resetstat_run, 2, "2.0.0"),
        .role = ROLE_RELAYED,
        .complexity = "O(1)",
        .summary = "Reset the stats returned by INFO",
    },
    {
        ROW("rewrite", rewrite_run, 2, "2.8.0"),
        .complexity = "O(1)",
        .summary = "Rewrite the configuration file with the in memory configuration",
    },
    {
        ROW("set", set_run, -4, "2.0.0"),
        .role = ROLE_CONFIGURES,
        .secrets = SECRETS_SETTINGS,
        .syntax = "<parameter value> ...",
        .complexity = PER_PARAMETER,
        .summary = "Set configuration parameters to the given values",
        .tips = "request_policy:all_nodes response_policy:all_succeeded",
    },
    {.name = NULL},
};

const struct command command_table_config[] = {
    {
        .name = "config",
        CONTAINER_COMMAND(config_subcommands),
        .section = SECTION_SERVER,
        .since = "2.0.0",
        .summary = "A container for server configuration commands",
    },
    {.name = NULL},
};

/* Only the error about its level shows the name. */
const struct command command_set_limit = {
    ROW("config set maxmemory", set_run, -4, "2.0.0"),
    .role = ROLE_CONFIGURES,
    .preparation = PREPARE_SET_LIMIT,
    .level = LEVEL_EVICTION,
};

const struct command command_set_history = {
    ROW("config set history-time", set_run, -4, "2.0.0"),
    .role = ROLE_CONFIGURES,
    .preparation = PREPARE_SET_LIMIT,
    .level = LEVEL_HISTORY,
};

const struct command_admin *admin_of(const struct command_call *call)
{
    ensure(call->server != NULL);
    ensure(call->server->admin != NULL);
    return call->server->admin;
}

/* ---- GET ------------------------------------------------------------------------------------- */

static bool is_pattern(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '*' || text.data[i] == '?' || text.data[i] == '[') {
            return true;
        }
    }
    return false;
}

/*
 * Returns true if an argument selects s, and sets the name to use in the reply. A literal name is
 * echoed as the client spelled it.
 */
static bool is_wanted(const struct command_call *call,
                      const struct setting *s,
                      struct bytes *out_name)
{
    for (size_t i = 2; i < call->arg_count; i++) {
        struct bytes arg = call->args[i];
        if (!is_pattern(arg) && bytes_equal_nocase(arg, s->name)) {
            *out_name = arg;
            return true;
        }
        if (is_pattern(arg) && glob_matches_nocase(arg, bytes_of_text(s->name))) {
            *out_name = bytes_of_text(s->name);
            return true;
        }
    }
    return false;
}

static size_t pattern_bytes(const struct command_call *call)
{
    size_t bytes = 0;
    for (size_t i = 2; i < call->arg_count; i++) {
        bytes += call->args[i].size + 1;
    }
    return bytes;
}

static enum command_result get_run(struct command_call *call)
{
    struct bytes name;
    size_t count = 0;
    if (pattern_bytes(call) > PATTERN_BYTES_MAX) {
        return command_fail(call, "ERR patterns are too long");
    }
    for (const struct setting *s = NULL; (s = port_next_setting(port_mode_of(call), s)) != NULL;) {
        count += is_wanted(call, s, &name) ? 1 : 0;
    }
    resp_write_map(call->reply, call->resp, count);
    struct buf value = buf_empty(VALUE_BYTES_MAX);
    for (const struct setting *s = NULL; (s = port_next_setting(port_mode_of(call), s)) != NULL;) {
        if (is_wanted(call, s, &name)) {
            buf_clear(&value, SIZE_MAX);
            setting_show(s, admin_of(call), &value);
            resp_write_bulk(call->reply, name);
            resp_write_bulk(call->reply, buf_bytes(&value));
        }
    }
    buf_deinit(&value);
    return COMMAND_DONE;
}

/* ---- SET ------------------------------------------------------------------------------------- */

/* No name of a setting is longer. */
#define NAME_BYTES_MAX 64u

struct pair {
    const struct setting *setting; /* NULL if it has no effect here */
    int64_t value;
    const char *reason; /* why it has none */
};

/* Returns why a directive of Redis is only ignored in a file, or NULL. */
static const char *reason_to_ignore(struct bytes name)
{
    char word[NAME_BYTES_MAX + 1] = "";
    if (name.size > NAME_BYTES_MAX || memchr(name.data, 0, name.size) != NULL) {
        return NULL;
    }
    (void)bytes_copy(word, name);
    const struct foreign *f = foreign_find(word);
    return f != NULL && !f->is_refused ? f->reason : NULL;
}

static bool set_fail(struct command_call *call, struct bytes name, const char *problem)
{
    resp_write_errorf(call->reply,
                      "ERR CONFIG SET failed (possibly related to argument '%s') - %s",
                      argument_shown(name).text,
                      problem);
    return false;
}

/* Looks up the names, and rejects unknown, immutable, protected and duplicate settings. */
static bool find_settings(struct command_call *call, struct pair *pairs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct bytes name = call->args[2 + 2 * i];
        const struct setting *s = port_setting(port_mode_of(call), name);
        pairs[i] = (struct pair){.reason = s == NULL ? reason_to_ignore(name) : NULL};
        if (pairs[i].reason != NULL) {
            continue;
        }
        if (s == NULL) {
            resp_write_errorf(call->reply,
                              "ERR Unknown option or number of arguments for CONFIG SET - '%s'",
                              argument_shown(name).text);
            return false;
        }
        if (s->change == SETTING_IMMUTABLE) {
            return set_fail(call, name, "can't set immutable config");
        }
        if (s->change == SETTING_PROTECTED) {
            return set_fail(call, name, "can't set protected config");
        }
        for (size_t earlier = 0; earlier < i; earlier++) {
            if (pairs[earlier].setting == s) {
                return set_fail(call, name, "duplicate parameter");
            }
        }
        pairs[i].setting = s;
    }
    return true;
}

static bool read_values(struct command_call *call, struct pair *pairs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct setting_value value = {0};
        const struct setting *s = pairs[i].setting;
        struct bytes text = call->args[3 + 2 * i];
        if (s == NULL || setting_accepts(s, admin_of(call), text, &value)) {
            pairs[i].value = value.number;
        } else if (s->only_tunes && value.is_valid) {
            pairs[i] = (struct pair){.reason = s->hint};
        } else {
            return set_fail(call, bytes_of_text(s->name), value.problem);
        }
    }
    return true;
}

static bool has_tls(const struct pair *pairs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (pairs[i].setting != NULL && pairs[i].setting->change == SETTING_TLS) {
            return true;
        }
    }
    return false;
}

static const char *read_tls_value(const struct command_call *call,
                                  const struct setting *s,
                                  struct bytes text,
                                  struct tls_settings *settings)
{
    if (s == NULL || s->change != SETTING_TLS) {
        return "set it apart from the settings of TLS";
    }
    if (admin_of(call)->change_tls == NULL) {
        return "this node has no TLS";
    }
    if (call->client->is_executing) {
        return "it cannot be set inside MULTI";
    }
    return tls_settings_set(settings, s->tls, text);
}

/* A worker reads the files. The connection sleeps until the outcome replaces this reply. */
static bool set_tls(struct command_call *call, const struct pair *pairs, size_t count)
{
    const struct command_admin *admin = admin_of(call);
    struct tls_settings settings = admin->tls != NULL ? *admin->tls : (struct tls_settings){0};
    for (size_t i = 0; i < count; i++) {
        const struct setting *s = pairs[i].setting;
        const char *problem = read_tls_value(call, s, call->args[3 + 2 * i], &settings);
        if (problem != NULL) {
            return set_fail(call,
                            s != NULL ? bytes_of_text(s->name) : call->args[2 + 2 * i],
                            problem);
        }
    }
    /* Paths and passphrases belong to one machine, but all its nodes serve the same port. */
    const struct command_clients *clients = call->server->clients;
    if (clients != NULL && clients->reaches_siblings != NULL &&
        clients->reaches_siblings(clients->owner, call->client)) {
        command_relay(call, (struct relay_order){.kind = RELAY_TLS});
        resp_write_simple(call->reply, "OK");
        return true;
    }
    struct error error;
    if (admin->change_tls(admin->owner, &settings, call->client->id, &error) != STATUS_OK) {
        return set_fail(call, bytes_of_text(pairs[0].setting->name), error.text);
    }
    call->client->sleep_us = (uint64_t)LIMIT_SLEEP_MS * 1000u;
    resp_write_errorf(call->reply,
                      "%s the files of TLS are still being read",
                      status_prefix(STATUS_OUTCOME_UNKNOWN));
    return true;
}

static bool has_pairs(size_t arg_count)
{
    return arg_count >= 4 && arg_count % 2 == 0 && (arg_count - 2) / 2 <= PAIRS_MAX;
}

struct evict_change config_limit_change(const struct command *command,
                                        const struct bytes *args,
                                        size_t arg_count)
{
    struct evict_change change = {0};
    bool is_set = command->role == ROLE_CONFIGURES && has_pairs(arg_count);
    for (size_t i = 2; is_set && i < arg_count; i += 2) {
        const struct setting *s = setting_find(args[i]);
        struct setting_value value = {0};
        if (s != NULL && s->change == SETTING_CLUSTER &&
            setting_accepts(s, NULL, args[i + 1], &value)) {
            evict_change_set(&change, s->field, (uint64_t)value.number);
        }
    }
    return change;
}

bool config_accepts(const struct command_server *server,
                    struct client *client,
                    const struct bytes *args,
                    size_t arg_count)
{
    struct buf unused = buf_empty(BUF_UNBOUNDED);
    struct command_call call = {.args = args, .reply = &unused, .server = server, .client = client};
    struct pair pairs[PAIRS_MAX];
    size_t count = (arg_count - 2) / 2;
    ensure(has_pairs(arg_count));
    bool is_good = find_settings(&call, pairs, count) && !has_tls(pairs, count) &&
                   read_values(&call, pairs, count);
    buf_deinit(&unused);
    return is_good;
}

/* EXEC cannot wait for a routine, but what CONFIG GET has shown may be written back. */
static bool fits_multi(struct command_call *call, const struct pair *pairs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct setting *s = pairs[i].setting;
        if (s != NULL && s->change == SETTING_CLUSTER && call->client->is_executing &&
            (uint64_t)pairs[i].value !=
                evict_settings_get(setting_maxmemory(admin_of(call)), s->field)) {
            return set_fail(call, bytes_of_text(s->name), "it cannot be changed inside MULTI");
        }
    }
    return true;
}

static void warn_of_ignored(const struct command_call *call, struct bytes name, const char *reason)
{
    const struct command_admin *admin = admin_of(call);
    if (admin->note_ignored != NULL) {
        admin->note_ignored(admin->owner, argument_shown(name).text, reason);
    }
}

/* CONFIG SET is all or nothing: every value is checked before the first is set. */
static enum command_result set_run(struct command_call *call)
{
    if (call->arg_count % 2 != 0) {
        return command_fail(call, ERROR_SYNTAX);
    }
    struct pair pairs[PAIRS_MAX];
    size_t count = (call->arg_count - 2) / 2;
    if (count > PAIRS_MAX) {
        return command_fail(call, "ERR more parameters than there are");
    }
    if (!find_settings(call, pairs, count)) {
        return COMMAND_ERROR;
    }
    if (has_tls(pairs, count)) {
        return set_tls(call, pairs, count) ? COMMAND_DONE : COMMAND_ERROR;
    }
    if (!read_values(call, pairs, count) || !fits_multi(call, pairs, count)) {
        return COMMAND_ERROR;
    }
    for (size_t i = 0; i < count; i++) {
        if (pairs[i].setting == NULL) {
            warn_of_ignored(call, call->args[2 + 2 * i], pairs[i].reason);
            continue;
        }
        setting_apply(pairs[i].setting, admin_of(call), pairs[i].value);
        if (pairs[i].setting->goes_by_pubsub && call->server->pubsub != NULL) {
            pubsub_share_event_flags(call->server->pubsub, (uint32_t)pairs[i].value);
            call->client->has_subscribed = true; /* The reply waits for the other nodes. */
        }
    }
    command_relay(call, (struct relay_order){.kind = RELAY_SETTINGS});
    return command_ok(call);
}

/* ---- RESETSTAT, REWRITE ---------------------------------------------------------------------- */

static enum command_result resetstat_run(struct command_call *call)
{
    const struct command_admin *admin = admin_of(call);
    admin->reset_stats(admin->owner);
    command_relay(call, (struct relay_order){.kind = RELAY_RUN});
    return command_ok(call);
}

/* The file is the operator's, and under the service it is read-only. */
static enum command_result rewrite_run(struct command_call *call)
{
    if (admin_of(call)->has_config_file) {
        return command_fail(call,
                            "ERR Rewriting config file: a node never writes it; edit the file");
    }
    return command_fail(call, "ERR The server is running without a config file");
}
