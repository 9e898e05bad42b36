/*
 * Some lines of a redis.conf guard a server, or only repeat what other lines say. CONFIG REWRITE,
 * for one, adds `user default on #HASH ~* &* +@all` to each file with requirepass. They are judged
 * when all sources are read, and refused if the node would be more open than they say (CONFIG-1).
 */
#include <strings.h>

#include "base/assert.h"
#include "base/config/foreign.h"
#include "base/config/options_ports.h"
#include "base/config/sources_internal.h"

struct guard {
    struct directive line;
    struct origin origin;
};

static size_t password_row(void)
{
    return (size_t)(sources_find_option(bytes_of_text("requirepass")) - options_server_table);
}

bool sources_put_off_guard(struct sources *s, const struct directive *d)
{
    bool is_guard = is(d->name, "user") || is(d->name, "protected-mode") ||
                    (is(d->name, "tls-replication") && strcasecmp(d->value, "yes") == 0) ||
                    (is(d->name, "requirepass") && d->word_count == 1 && d->value[0] == '\0');
    if (is_guard) {
        struct guard guard = {*d, s->at};
        guard.line.value = sources_keep(s, "%s", d->value);
        buf_append(&s->guards, &guard, sizeof guard);
    }
    return is_guard;
}

/* ---- the rules of a user --------------------------------------------------------------------- */

enum {
    IS_ON = 1u << 0,
    HAS_KEYS = 1u << 1,
    HAS_CHANNELS = 1u << 2,
    HAS_COMMANDS = 1u << 3,
    HAS_DATABASES = 1u << 4,
    UNRESTRICTED = IS_ON | HAS_KEYS | HAS_CHANNELS | HAS_COMMANDS | HAS_DATABASES,
    TAKES_ANY = 1u << 5,   /* Any password logs in. */
    TAKES_GIVEN = 1u << 6, /* That of requirepass does. */
    TAKES_OTHER = 1u << 7,
    PASSWORDS = TAKES_ANY | TAKES_GIVEN | TAKES_OTHER,
    MAY_RESTRICT = 1u << 8, /* A rule is none of those below. */
};

struct user_line {
    bool is_default;
    unsigned flags;
    const char *password; /* the last that is spelled out and can be requirepass, or NULL */
};

static unsigned flags_after(unsigned flags, const char *rule)
{
    static const struct {
        const char *word;
        unsigned sets;
        unsigned clears;
    } rules[] = {
        {"on", IS_ON, 0},
        {"off", 0, IS_ON},
        {"~*", HAS_KEYS, 0},
        {"%RW~*", HAS_KEYS, 0},
        {"allkeys", HAS_KEYS, 0},
        {"resetkeys", 0, HAS_KEYS},
        {"&*", HAS_CHANNELS, 0},
        {"allchannels", HAS_CHANNELS, 0},
        {"resetchannels", 0, HAS_CHANNELS},
        {"+@all", HAS_COMMANDS, 0},
        {"allcommands", HAS_COMMANDS, 0},
        {"nocommands", 0, HAS_COMMANDS},
        {"alldbs", HAS_DATABASES, 0},
        {"resetdbs", 0, HAS_DATABASES},
        {"nopass", TAKES_ANY, PASSWORDS},
        {"resetpass", 0, PASSWORDS},
        {"reset", HAS_DATABASES, UNRESTRICTED | PASSWORDS},
        {"sanitize-payload", 0, 0},
        {"skip-sanitize-payload", 0, 0},
        {"clearselectors", 0, 0},
    };
    for (size_t i = 0; i < COUNT_OF(rules); i++) {
        if (strcasecmp(rule, rules[i].word) == 0) {
            return (flags & ~rules[i].clears) | rules[i].sets;
        }
    }
    if (rule[0] == '-') {
        return flags & ~(unsigned)HAS_COMMANDS;
    }
    return rule[0] == '+' ? flags : flags | MAY_RESTRICT;
}

static void add_password(const struct sources *s, struct user_line *user, const char *rule)
{
    const char *given = s->options->requirepass;
    const char *text = rule + 1;
    bool is_hash = rule[0] == '#';
    bool is_given =
        given[0] != '\0' && (is_hash ? s->host.is_hash_of(text, given) : is(text, given));
    user->flags = (user->flags & ~(unsigned)TAKES_ANY) | (is_given ? TAKES_GIVEN : TAKES_OTHER);
    if (!is_hash && text[0] != '\0' && strlen(text) <= LIMIT_PASSWORD_BYTES) {
        user->password = text;
    }
}

/* Redis 6.0 has no rules for channels, and later versions write one. So none means all. */
static unsigned first_flags(const struct sources *s)
{
    const struct preset *presets = (const void *)s->presets.data;
    for (size_t i = 0; i < s->presets.size / sizeof *presets; i++) {
        if (is(presets[i].name, "acl-pubsub-default")) { /* Only resetchannels is a preset. */
            return HAS_DATABASES;
        }
    }
    return HAS_DATABASES | HAS_CHANNELS;
}

static struct user_line read_user(struct sources *s, const struct directive *d)
{
    char *rest = sources_keep(s, "%s", d->value);
    struct user_line user = {.is_default = is(strsep(&rest, " "), "default"),
                             .flags = first_flags(s)};
    size_t count = 1;
    for (const char *rule = NULL; (rule = strsep(&rest, " ")) != NULL; count++) {
        if (rule[0] == '>' || rule[0] == '#') {
            add_password(s, &user, rule);
        } else {
            user.flags = flags_after(user.flags, rule);
        }
        if ((user.flags & (TAKES_GIVEN | TAKES_OTHER)) == 0) {
            user.password = NULL;
        }
    }
    /* The parts of a quoted rule with blanks are no rules. */
    user.flags |= count != d->word_count ? IS_ON | MAY_RESTRICT : 0;
    return user;
}

/* ---- judging --------------------------------------------------------------------------------- */

static void judge_passwords(struct sources *s, const struct directive *d, struct user_line user)
{
    struct options *o = s->options;
    struct origin *origin = &s->origins[password_row()];
    if (o->requirepass_file != NULL || origin->source > SOURCE_FILE) {
        warn(s,
             "user has no effect: the password is that of requirepass%s",
             o->requirepass_file != NULL ? "-file" : "");
    } else if ((user.flags & PASSWORDS) == TAKES_GIVEN) {
        warn(s, "user has no effect: it only repeats requirepass");
    } else if ((user.flags & (TAKES_ANY | TAKES_GIVEN)) != 0 && o->requirepass[0] != '\0') {
        warn(s, "user has no effect: only the password of requirepass logs in");
    } else if ((user.flags & TAKES_ANY) != 0) {
        warn(s, "user has no effect: it restricts nothing");
    } else if (o->requirepass[0] == '\0' && user.password != NULL) {
        memcpy(o->requirepass, user.password, strlen(user.password) + 1);
        *origin = s->at;
        warn(s, "user counts as requirepass, with the last password that it spells out");
    } else {
        sources_refuse_unsupported(
            s,
            d->name,
            "its password is not that of requirepass; give the one that clients use there");
    }
}

/* Returns true if the line lets everybody in. */
static bool judge_user(struct sources *s, const struct directive *d)
{
    struct user_line user = read_user(s, d);
    bool is_unrestricted = (user.flags & ~(unsigned)PASSWORDS) == UNRESTRICTED;
    if (user.is_default && is_unrestricted && (user.flags & PASSWORDS) != 0) {
        judge_passwords(s, d, user);
        return (user.flags & TAKES_ANY) != 0;
    }
    if (!user.is_default && (user.flags & IS_ON) == 0) {
        warn(s, "user has no effect: this user is off");
    } else {
        sources_refuse_unsupported(s, d->name, foreign_find(d->name)->reason);
    }
    return false;
}

static void judge_replication(struct sources *s, const struct directive *d)
{
    if (tls_settings_cluster(&s->options->tls) == TLS_YES) {
        warn(s, "%s has no effect: tls-cluster covers all traffic between nodes", d->name);
    } else {
        sources_refuse_unsupported(s, d->name, foreign_find(d->name)->reason);
    }
}

/* Replaces the wildcards of `bind` with loopback. Returns false if it has none. */
static bool confine_to_loopback(struct sources *s)
{
    const struct address_list bound = s->options->listen[LISTEN_PLAIN];
    bool has_wildcard = false;
    s->options->listen[LISTEN_PLAIN] = (struct address_list){0};
    for (uint32_t i = 0; i < bound.count; i++) {
        const char *address = bound.text[i];
        if (address_host_is_any(address_host(bytes_of_text(address)))) {
            const char *port = strrchr(address, ':');
            const char *ipv6 = sources_keep(s, "[::1]%s", port);
            bool is_ipv6 = address[0] == '[' && s->host.has_address(ipv6);
            address = is_ipv6 ? ipv6 : sources_keep(s, "127.0.0.1%s", port);
            has_wildcard = true;
        }
        enum status status = parser_add_address("bind",
                                                bytes_of_text(address),
                                                &s->options->listen[LISTEN_PLAIN],
                                                NULL);
        ensure(status == STATUS_OK);
    }
    return has_wildcard;
}

/* A protected Redis without a password serves only loopback, whatever it binds. */
static void judge_protection(struct sources *s, const struct directive *d)
{
    if (strcasecmp(d->value, "yes") == 0 && s->is_bound && !s->options->insecure &&
        !options_has_password(s->options) && confine_to_loopback(s)) {
        warn(s, "%s keeps bind to loopback, since there is no password", d->name);
    } else {
        warn(s, "%s has no effect: %s", d->name, foreign_find(d->name)->reason);
    }
}

/*
 * An empty password may be what a template has left of a secret. Redis would then keep strangers
 * out by its protected mode, and so does a node unless it has `insecure`.
 */
static void judge_empty_password(struct sources *s, bool is_meant_open)
{
    if (is_meant_open || !s->options->insecure || options_has_password(s->options)) {
        warn(s, "requirepass has no effect: it is empty");
    } else {
        refuse(s, "requirepass is empty; give a password, or remove the line to have none");
    }
}

void sources_judge_guards(struct sources *s)
{
    const struct guard *guards = (const void *)s->guards.data;
    size_t count = s->guards.size / sizeof *guards;
    struct origin before = s->at;
    bool is_meant_open = false;
    const struct guard *protection = NULL; /* The last one counts. */
    for (size_t i = 0; i < count; i++) {
        s->at = guards[i].origin;
        if (is(guards[i].line.name, "user")) {
            is_meant_open = judge_user(s, &guards[i].line) || is_meant_open;
        } else if (is(guards[i].line.name, "tls-replication")) {
            judge_replication(s, &guards[i].line);
        } else if (is(guards[i].line.name, "protected-mode")) {
            protection = &guards[i];
        }
    }
    if (protection != NULL) {
        s->at = protection->origin;
        judge_protection(s, &protection->line);
        is_meant_open = is_meant_open || strcasecmp(protection->line.value, "no") == 0;
    }
    for (size_t i = 0; i < count; i++) {
        s->at = guards[i].origin;
        if (is(guards[i].line.name, "requirepass")) {
            judge_empty_password(s, is_meant_open);
        }
    }
    s->at = before;
}
