#include "command/rights.h"

#include <stdio.h>

#include "base/codec.h"
#include "base/crc.h"
#include "base/glob.h"
#include "base/omap.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/admin.h"
#include "command/admin/client_audit.h"
#include "command/admin/flush_rights.h"
#include "command/getkeys.h"
#include "command/pubsub.h"
#include "command/types/sort_pattern.h"
#include "command/words.h"
#include "security/acl/rights.h"

/* No record of pub/sub begins with a zero. */
#define RECORD_MARK 0u

/* ---- judging --------------------------------------------------------------------------------- */

struct question {
    const struct command *command;
    const struct bytes *args;
    size_t arg_count;
    uint64_t steps;
    size_t at; /* the argument that a selector has refused */
};

static unsigned uses_of(struct bytes access)
{
    unsigned uses = 0;
    for (struct bytes word; words_next(&access, &word);) {
        if (bytes_equal_text(word, "access")) {
            uses |= KEY_READ;
        } else if (bytes_equal_text(word, "update") || bytes_equal_text(word, "insert") ||
                   bytes_equal_text(word, "delete")) {
            uses |= KEY_WRITE;
        }
    }
    return uses;
}

/* The names of locks count as keys. */
static bool has_keys(const struct selector *s, struct question *q)
{
    size_t count = command_key_count(q->command, q->args, q->arg_count);
    struct bytes first;
    struct bytes rest;
    if (count == 0 || bytes_equal_text(s->keys, RIGHTS_ANY)) {
        return true;
    }
    getkeys_access_of(q->command, q->args, q->arg_count, &first, &rest);
    unsigned uses = uses_of(first);
    for (size_t i = 0; i < count; i++) {
        uses = i == 1 ? uses_of(rest) : uses;
        q->at = command_key_at(q->command, q->args, q->arg_count, i);
        if (!selector_has_key(s, q->args[q->at], uses, &q->steps)) {
            return false;
        }
    }
    return true;
}

static bool has_channels(const struct selector *s, struct question *q)
{
    bool is_pattern = command_topic_kind(q->command) == TOPIC_PATTERN;
    size_t count = command_channel_count(q->command, q->arg_count);
    for (q->at = 1; q->at <= count; q->at++) {
        if (!selector_has_channel(s, q->args[q->at], is_pattern, &q->steps)) {
            return false;
        }
    }
    return true;
}

static bool has_command(const struct selector *s, struct question *q)
{
    const struct command *c = q->command;
    struct named_command named = {
        .container = c->container,
        .name = c->name,
        .categories = command_categories(c),
        .first_arg = q->arg_count > 1 ? q->args[1] : (struct bytes){0},
    };
    q->steps += s->commands.size;
    return selector_has_command(s, &named);
}

static enum denial_reason judge(const struct selector *s, struct question *q)
{
    const struct command *c = q->command;
    q->at = 0;
    if (!has_command(s, q)) {
        return DENIAL_COMMAND;
    }
    if ((c->flags & COMMAND_PUBSUB) != 0) {
        return has_channels(s, q) ? DENIAL_NONE : DENIAL_CHANNEL;
    }
    if (!has_keys(s, q)) {
        return DENIAL_KEY;
    }
    /* Which keys the patterns of SORT lead to depends on the data, so they need all. */
    if (c->keys.finds_more != NULL && c->keys.finds_more(q->args, q->arg_count) &&
        !selector_has_all_keys(s, KEY_READ)) {
        q->at = sort_first_pattern_option(q->args, q->arg_count);
        return DENIAL_SORT;
    }
    return DENIAL_NONE;
}

struct verdict command_may(struct bytes rights,
                           const struct command *command,
                           const struct bytes *args,
                           size_t arg_count)
{
    struct question q = {.command = command, .args = args, .arg_count = arg_count};
    struct verdict v = {.reason = DENIAL_COMMAND, .command = command};
    struct selector s;
    size_t at = 0;
    if (bytes_equal_text(rights, RIGHTS_ALL) || (command->flags & COMMAND_NO_AUTH) != 0) {
        return (struct verdict){.command = command};
    }
    for (struct bytes rest = rights; v.reason != DENIAL_NONE && rights_next_selector(&rest, &s);) {
        enum denial_reason reason = judge(&s, &q);
        if (reason == DENIAL_NONE || reason > v.reason || (reason == v.reason && q.at > at)) {
            v.reason = reason;
            at = q.at;
        }
    }
    v.reason = v.reason != DENIAL_NONE && q.steps > LIMIT_RIGHTS_STEPS ? DENIAL_COST : v.reason;
    v.object = v.reason != DENIAL_NONE ? args[at] : v.object;
    v.steps = q.steps;
    if (command->container != NULL && v.reason == DENIAL_NONE) {
        flush_rights_judge(rights, args, arg_count, &v);
    }
    return v;
}

bool rights_allow_topic(struct bytes rights, struct topic_name topic)
{
    struct selector s;
    uint64_t steps = 0;
    while (rights_next_selector(&rights, &s)) {
        if (selector_has_channel(&s, topic.name, topic.kind == TOPIC_PATTERN, &steps)) {
            return true;
        }
    }
    return false;
}

bool rights_allow_reading(struct bytes rights,
                          const struct command *command,
                          struct bytes key,
                          uint64_t *steps)
{
    struct question q = {.command = command, .arg_count = 1};
    struct selector s;
    bool is_allowed = bytes_equal_text(rights, RIGHTS_ALL);
    while (!is_allowed && rights_next_selector(&rights, &s)) {
        is_allowed = has_command(&s, &q) && selector_has_key(&s, key, KEY_READ, &q.steps);
    }
    *steps += q.steps;
    return is_allowed;
}

/* Adds the patterns that may match keys with the prefix. Returns true if one matches them all. */
static bool add_usable(const struct selector *s,
                       struct bytes prefix,
                       unsigned uses,
                       struct omap *patterns)
{
    bool has_all = selector_has_all_keys(s, uses);
    struct bytes word;
    for (struct bytes rest = s->keys; !has_all && rights_split(&rest, ' ', &word);) {
        if (word.size == 0 || (word.data[0] & uses) != uses) {
            continue;
        }
        struct bytes pattern = bytes_from(word, 1);
        struct bytes head = glob_literal_prefix(pattern);
        if (bytes_has_prefix(prefix, head) || bytes_has_prefix(head, prefix)) {
            has_all =
                head.size <= prefix.size && bytes_equal_text(bytes_from(pattern, head.size), "*");
            omap_put(patterns, pattern, NULL);
        }
    }
    return has_all;
}

static bool gather_usable(struct bytes rights,
                          const struct command *command,
                          struct bytes prefix,
                          unsigned uses,
                          struct omap *patterns)
{
    struct question q = {.command = command, .arg_count = 1};
    struct selector s;
    bool has_all = false;
    while (!has_all && rights_next_selector(&rights, &s)) {
        has_all = has_command(&s, &q) && add_usable(&s, prefix, uses, patterns);
    }
    return has_all;
}

bool rights_allow_prefix(struct bytes rights,
                         const struct command *command,
                         struct bytes prefix,
                         unsigned uses)
{
    struct omap patterns = {0};
    bool has_all = gather_usable(rights, command, prefix, uses, &patterns);
    omap_deinit(&patterns);
    return has_all;
}

uint32_t rights_sum_readable(struct bytes rights,
                             const struct command *command,
                             struct bytes prefix)
{
    struct omap patterns = {0};
    bool has_all = gather_usable(rights, command, prefix, KEY_READ, &patterns);
    uint32_t sum = crc32c(has_all, prefix.data, prefix.size);
    if (!has_all) {
        omap_each(item, &patterns) {
            sum = crc32c(crc32c(sum, " ", 1), item.key.data, item.key.size);
        }
    }
    omap_deinit(&patterns);
    return sum;
}

bool rights_allow_all_keys(struct bytes rights, unsigned uses)
{
    struct selector s;
    while (rights_next_selector(&rights, &s)) {
        if (selector_has_all_keys(&s, uses)) {
            return true;
        }
    }
    return false;
}

/* ---- telling --------------------------------------------------------------------------------- */

/* Returns what ACL LOG calls the object, cut to the size that it keeps. */
static struct bytes object_of(const struct verdict *v, struct command_name *name)
{
    const struct command *c = v->command;
    if (v->reason != DENIAL_COMMAND || c == NULL) {
        size_t size = v->object.size;
        return bytes_of(v->object.data, MIN(size, DENIAL_NAME_BYTES));
    }
    *name = command_name(c);
    return bytes_of_text(name->text);
}

#define AT_EXEC                                                                                    \
    "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC "   \
    "call. This command is no longer allowed for the following reason: no permission to "
#define IN_SCRIPT "ERR The user executing the script can't "

/* The object stands between the two texts, if there is a second. */
static const struct wording {
    const char *before;
    const char *after;
} wordings[][DENIAL_CHANNEL + 1] = {
    [VERDICT_DIRECT] =
        {
            [DENIAL_COMMAND] = {"NOPERM this user has no permissions to run the '", "' command"},
            [DENIAL_KEY] =
                {"NOPERM this user has no permissions to access one of the keys used as arguments",
                 NULL},
            [DENIAL_CHANNEL] = {"NOPERM this user has no permissions to access one of the channels "
                                "used as arguments",
                                NULL},
        },
    [VERDICT_IN_SCRIPT] =
        {
            [DENIAL_COMMAND] = {IN_SCRIPT "run this command or subcommand", NULL},
            [DENIAL_KEY] = {IN_SCRIPT
                            "access at least one of the keys mentioned in the command arguments",
                            NULL},
            [DENIAL_CHANNEL] = {IN_SCRIPT "publish to the channel mentioned in the command", NULL},
        },
    [VERDICT_AT_EXEC] =
        {
            [DENIAL_COMMAND] = {AT_EXEC "execute the command or subcommand", NULL},
            [DENIAL_KEY] = {AT_EXEC "touch the specified keys", NULL},
            [DENIAL_CHANNEL] = {AT_EXEC "access one of the channels used as arguments", NULL},
        },
    [VERDICT_IN_DRY_RUN] =
        {
            [DENIAL_COMMAND] = {"This user has no permissions to run the '", "' command"},
            [DENIAL_KEY] = {"This user has no permissions to access the '", "' key"},
            [DENIAL_CHANNEL] = {"This user has no permissions to access the '", "' channel"},
        },
};

static void append_text(const struct verdict *v, enum verdict_place place, struct buf *text)
{
    struct command_name name;
    if (v->reason == DENIAL_SORT) {
        buf_printf(text,
                   "ERR %s option of SORT denied due to insufficient ACL permissions.",
                   bytes_equal_nocase(v->object, "by") ? "BY" : "GET");
    } else if (v->reason == DENIAL_COST) {
        buf_printf(text,
                   "ERR matching the command with the user's patterns takes more than %u steps",
                   LIMIT_RIGHTS_STEPS);
    } else {
        const struct wording *w = &wordings[place][v->reason];
        buf_append_text(text, w->before);
        if (w->after != NULL) {
            buf_append_bytes(text, object_of(v, &name));
            buf_append_text(text, w->after);
        }
    }
}

void verdict_write(const struct verdict *v, enum verdict_place place, struct buf *reply)
{
    struct buf text = buf_empty(BUF_UNBOUNDED);
    append_text(v, place, &text);
    if (place == VERDICT_IN_DRY_RUN) {
        resp_write_bulk(reply, buf_bytes(&text));
    } else {
        resp_write_errorf(reply, "%.*s", (int)text.size, (const char *)text.data);
    }
    buf_deinit(&text);
}

static void audit(const struct verdict *v,
                  const struct acl *acl,
                  const struct client *client,
                  const char *context,
                  struct bytes user)
{
    struct command_name name = {0};
    if (v->reason == DENIAL_AUTH) {
        client_audit_wrong_login(acl, client, user);
        return;
    }
    if (v->reason == DENIAL_CERTIFICATE) {
        /* An authority has signed this name, so it is no mistyped password. */
        struct audit_line line = {.event = AUDIT_EVENT_LOGIN, .reason = "tls-cert", .object = user};
        client_audit_refusal(acl, client, line);
        return;
    }
    if (v->command != NULL) {
        name = command_name(v->command);
    } else if (v->reason == DENIAL_COMMAND) {
        (void)snprintf(name.text,
                       sizeof name.text,
                       "%.*s",
                       (int)v->object.size,
                       (const char *)v->object.data);
    }
    bool has_object = v->reason == DENIAL_KEY || v->reason == DENIAL_CHANNEL;
    struct audit_line line = {
        .event = AUDIT_EVENT_ACCESS,
        .user = user,
        .context = context,
        .command = name.text[0] != '\0' ? name.text : NULL,
        .reason = denial_reason_name(v->reason),
        .object = has_object ? v->object : (struct bytes){0},
    };
    client_audit_refusal(acl, client, line);
}

void verdict_log(const struct verdict *v,
                 const struct command_server *server,
                 const struct client *client,
                 const char *context,
                 const struct bytes *user)
{
    static const struct settings defaults = SETTINGS_DEFAULT;
    const struct settings *settings = server->admin != NULL ? server->admin->settings : &defaults;
    struct command_name name;
    struct buf line = buf_empty(BUF_UNBOUNDED);
    struct bytes user_name = user != NULL ? *user : client_user_name(client);
    if (audit_is_on(server->acl->env)) {
        audit(v, server->acl, client, context, user_name);
    }
    if (v->reason == DENIAL_SORT || v->reason == DENIAL_COST) {
        return;
    }
    client_describe(client, &line);
    struct denial denial = {
        .reason = v->reason,
        .context = context,
        .object = object_of(v, &name),
        .user = user_name,
        .client = bytes_of(line.data, line.size - 1),
    };
    denials_add(&server->acl->denials, &denial, client->now_us);
    denials_trim(&server->acl->denials, settings->acllog_max_len);
    buf_deinit(&line);
}

void verdict_append(const struct verdict *v, struct buf *out)
{
    struct command_name name;
    uint8_t head[] = {RECORD_MARK, (uint8_t)v->reason};
    buf_append(out, head, sizeof head);
    buf_append_sized(out, object_of(v, &name));
}

bool verdict_take(struct bytes *records, struct verdict *out)
{
    struct decoder d = decoder_of(*records);
    decoder_require(&d, decode_u8(&d) == RECORD_MARK);
    uint8_t reason = decode_u8(&d);
    struct bytes object = decode_sized(&d);
    if (d.has_failed || reason == DENIAL_NONE || reason > DENIAL_COST) {
        return false;
    }
    *out = (struct verdict){.reason = (enum denial_reason)reason, .object = object};
    *records = d.rest;
    return true;
}
