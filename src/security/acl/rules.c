#include "security/acl/rules.h"

#include <stdio.h>

#include "base/protocol/resp_writer.h"
#include "base/scan.h"
#include "security/acl/rights.h"

#define SHOWN_BYTES 256u

/* A step returns NULL, or one of these texts, which are those of Redis as far as it has them. */
#define SYNTAX "Syntax error"
#define UNKNOWN_NAME "Unknown command or category name in ACL"
#define BEHIND_ALL_KEYS                                                                            \
    "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have " \
    "any effect. Try 'resetkeys' to start with an empty list of patterns"
#define BEHIND_ALL_CHANNELS                                                                        \
    "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not "  \
    "have any effect. Try 'resetchannels' to start with an empty list of channels"
#define BAD_HASH                                                                                   \
    "The password hash must be exactly 64 characters and contain only lowercase hexadecimal "      \
    "characters"
#define NO_SUCH_PASSWORD "The password you are trying to remove from the user does not exist"
#define STOPS "The node stops"
#define TOO_MANY_PASSWORDS "A user may have at most 16 passwords"
_Static_assert(LIMIT_USER_PASSWORDS == 16, "the text above names the limit");

/* These are the lists of a selector, in the order of its text. */
enum list_name {
    KEYS,
    CHANNELS,
    COMMANDS,
    LIST_COUNT,
    NO_LIST = LIST_COUNT
};

struct draft {
    struct buf lists[LIST_COUNT];
};

struct edit {
    struct user *user;
    struct rules_host *host;
    struct draft root;
    struct buf others; /* the text of the further selectors */
};

/* These rules replace a list, or set and clear flags. */
static const struct keyword {
    const char *word;
    const char *text;
    enum list_name list;
    uint8_t sets;
    uint8_t clears;
} keywords[] = {
    {"allkeys", RIGHTS_ANY, KEYS, 0, 0},
    {"~*", RIGHTS_ANY, KEYS, 0, 0},
    {"resetkeys", "", KEYS, 0, 0},
    {"allchannels", RIGHTS_ANY, CHANNELS, 0, 0},
    {"&*", RIGHTS_ANY, CHANNELS, 0, 0},
    {"resetchannels", "", CHANNELS, 0, 0},
    {"allcommands", "+@all", COMMANDS, 0, 0},
    {"+@all", "+@all", COMMANDS, 0, 0},
    {"nocommands", "-@all", COMMANDS, 0, 0},
    {"-@all", "-@all", COMMANDS, 0, 0},
    {"on", NULL, NO_LIST, USER_ON, 0},
    {"off", NULL, NO_LIST, 0, USER_ON},
    {"nopass", NULL, NO_LIST, USER_NOPASS, USER_NOPASS},
    {"resetpass", NULL, NO_LIST, 0, USER_NOPASS},
    {"sanitize-payload", NULL, NO_LIST, USER_SANITIZES, USER_SKIPS_SANITIZING},
    {"skip-sanitize-payload", NULL, NO_LIST, USER_SKIPS_SANITIZING, USER_SANITIZES},
    {"order-key", NULL, NO_LIST, USER_ORDER_KEY, USER_ORDERS},
    {"order-strict", NULL, NO_LIST, USER_ORDER_STRICT, USER_ORDERS},
    {"resetorder", NULL, NO_LIST, 0, USER_ORDERS},
};

static const struct keyword *keyword_of(struct bytes rule)
{
    for (size_t i = 0; i < COUNT_OF(keywords); i++) {
        if (bytes_equal_nocase(rule, keywords[i].word)) {
            return &keywords[i];
        }
    }
    return NULL;
}

bool rules_allow_word(struct bytes word)
{
    for (size_t i = 0; i < word.size; i++) {
        if (strchr(" \t\n\v\f\r", word.data[i]) != NULL) { /* This finds a NUL, too. */
            return false;
        }
    }
    return true;
}

/* A selector takes no password, but one may have been put there by mistake. */
static bool has_password(struct bytes rule)
{
    struct bytes word;
    struct bytes rest = bytes_from(rule, scan_begins_with(rule, "(") ? 1 : 0);
    while (rights_split(&rest, ' ', &word)) {
        if (scan_begins_with(word, "><#!")) {
            return true;
        }
    }
    return false;
}

bool rule_is_public(struct bytes rule)
{
    return (scan_begins_with(rule, "+-~%&(") && !has_password(rule)) || keyword_of(rule) != NULL ||
           bytes_equal_nocase(rule, "reset") || bytes_equal_nocase(rule, "clearselectors");
}

/* ---- selectors ------------------------------------------------------------------------------- */

static void draft_init(struct draft *d, const struct selector *s)
{
    struct bytes lists[LIST_COUNT] = {s->keys, s->channels, s->commands};
    for (size_t i = 0; i < LIST_COUNT; i++) {
        buf_init(&d->lists[i], BUF_UNBOUNDED);
        buf_append_bytes(&d->lists[i], lists[i]);
    }
}

/* Appends the selector's text, and frees the draft. */
static void draft_finish(struct draft *d, struct buf *out)
{
    for (size_t i = 0; i < LIST_COUNT; i++) {
        buf_append_text(out, i > 0 ? "\t" : "");
        buf_append_bytes(out, buf_bytes(&d->lists[i]));
        buf_deinit(&d->lists[i]);
    }
}

static void append_word(struct buf *list, uint8_t first, struct bytes rest)
{
    buf_append_text(list, list->size > 0 ? " " : "");
    buf_append(list, &first, 1);
    buf_append_bytes(list, rest);
}

/* The first bytes of equal patterns are merged, which for keys adds up their uses. */
static const char *add_pattern(struct buf *list, uint8_t first, struct bytes pattern)
{
    struct bytes word;
    if (!rules_allow_word(pattern)) {
        return SYNTAX;
    }
    for (struct bytes rest = buf_bytes(list); rights_split(&rest, ' ', &word) && word.size > 0;) {
        if (bytes_equal(bytes_from(word, 1), pattern)) {
            list->data[word.data - list->data] |= first;
            return NULL;
        }
    }
    append_word(list, first, pattern);
    return NULL;
}

static const char *add_keys(struct buf *keys, struct bytes rule)
{
    unsigned uses = rule.data[0] == '~' ? KEY_READ | KEY_WRITE : 0;
    if (bytes_equal_text(buf_bytes(keys), RIGHTS_ANY)) {
        return BEHIND_ALL_KEYS;
    }
    if (uses == 0) {
        for (rule = bytes_from(rule, 1); scan_begins_with(rule, "RrWw");
             rule = bytes_from(rule, 1)) {
            uses |= rights_lower(rule.data[0]) == 'r' ? KEY_READ : KEY_WRITE;
        }
    }
    return uses != 0 && scan_begins_with(rule, "~")
               ? add_pattern(keys, (uint8_t)('0' + uses), bytes_from(rule, 1))
               : SYNTAX;
}

static const char *subject_problem(const struct rules_host *host, struct bytes subject, bool allows)
{
    if (scan_begins_with(subject, "@")) {
        return rights_find_category(bytes_from(subject, 1)) != NULL ? NULL : UNKNOWN_NAME;
    }
    const uint8_t *bar = memrchr(subject.data, '|', subject.size);
    if (bar == NULL || !allows) {
        return host->kind_of(subject) != COMMAND_KIND_UNKNOWN ? NULL : UNKNOWN_NAME;
    }
    size_t size = (size_t)(bar - subject.data);
    enum command_kind kind = host->kind_of(bytes_of(subject.data, size));
    if (kind == COMMAND_KIND_SUBCOMMAND) {
        return "Allowing first-arg of a subcommand is not supported";
    }
    if (kind != COMMAND_KIND_UNKNOWN && (size + 1 == subject.size || !rules_allow_word(subject))) {
        return SYNTAX;
    }
    bool is_known = kind == COMMAND_KIND_PLAIN || host->kind_of(subject) != COMMAND_KIND_UNKNOWN;
    return is_known ? NULL : UNKNOWN_NAME;
}

static bool covers(struct bytes subject, struct bytes other)
{
    return bytes_has_prefix(other, subject) &&
           (other.size == subject.size || other.data[subject.size] == '|');
}

static bool may_overlap(struct bytes older, struct bytes newer)
{
    return scan_begins_with(older, "@") || scan_begins_with(newer, "@") || covers(older, newer);
}

static bool has_opposite(struct bytes earlier, struct bytes rule)
{
    for (struct bytes word; rights_split(&earlier, ' ', &word);) {
        if (word.data[0] != rule.data[0] && may_overlap(bytes_from(word, 1), bytes_from(rule, 1))) {
            return true;
        }
    }
    return false;
}

/* Rules that the new one overrides are dropped. */
static void add_command_rule(struct buf *commands, struct bytes rule)
{
    struct buf kept = buf_empty(BUF_UNBOUNDED);
    struct buf subject = buf_empty(BUF_UNBOUNDED);
    struct bytes word;
    for (size_t i = 1; i < rule.size; i++) {
        buf_append(&subject, &(uint8_t){rights_lower(rule.data[i])}, 1);
    }
    for (struct bytes rest = buf_bytes(commands); rights_split(&rest, ' ', &word);) {
        if (word.size > 0 && !covers(buf_bytes(&subject), bytes_from(word, 1))) {
            append_word(&kept, word.data[0], bytes_from(word, 1));
        }
    }
    append_word(&kept, rule.data[0], buf_bytes(&subject));
    buf_move(commands, &kept);
    buf_deinit(&subject);
}

static bool may_spend(struct rules_host *host, size_t bytes)
{
    return host->spend == NULL || host->spend(host, bytes);
}

/*
 * Drops the rules that change nothing, and returns false if all work must end. This comes last,
 * because a rule can become idle when an earlier one is overridden.
 */
static bool drop_idle_rules(struct buf *commands, struct rules_host *host)
{
    struct buf kept = buf_empty(BUF_UNBOUNDED);
    struct bytes word;
    for (struct bytes rest = buf_bytes(commands); rights_split(&rest, ' ', &word);) {
        if (!may_spend(host, kept.size)) {
            buf_deinit(&kept);
            return false;
        }
        if (word.size > 0 && (kept.size == 0 || has_opposite(buf_bytes(&kept), word))) {
            append_word(&kept, word.data[0], bytes_from(word, 1));
        }
    }
    buf_move(commands, &kept);
    return true;
}

static const char *apply_to_draft(struct draft *d, struct bytes rule, struct rules_host *host)
{
    const struct keyword *keyword = keyword_of(rule);
    size_t bytes = d->lists[KEYS].size + d->lists[CHANNELS].size + d->lists[COMMANDS].size;
    if (!may_spend(host, bytes)) {
        return STOPS;
    }
    if (keyword != NULL && keyword->list != NO_LIST) {
        d->lists[keyword->list].size = 0;
        buf_append_text(&d->lists[keyword->list], keyword->text);
        return NULL;
    }
    if (scan_begins_with(rule, "~%")) {
        return add_keys(&d->lists[KEYS], rule);
    }
    if (scan_begins_with(rule, "&")) {
        return bytes_equal_text(buf_bytes(&d->lists[CHANNELS]), RIGHTS_ANY)
                   ? BEHIND_ALL_CHANNELS
                   : add_pattern(&d->lists[CHANNELS], '&', bytes_from(rule, 1));
    }
    if (!scan_begins_with(rule, "+-")) {
        return SYNTAX;
    }
    const char *problem = subject_problem(host, bytes_from(rule, 1), rule.data[0] == '+');
    if (problem == NULL) {
        add_command_rule(&d->lists[COMMANDS], rule);
    }
    return problem;
}

static const char *add_selector(struct edit *e, struct bytes rule)
{
    struct bytes rest = bytes_of(rule.data + 1, rule.size - 2);
    struct bytes word;
    struct draft d;
    const char *problem = NULL;
    draft_init(&d, &(struct selector){.commands = bytes_of_text("-@all")});
    while (problem == NULL && rights_split(&rest, ' ', &word)) {
        problem = word.size > 0 ? apply_to_draft(&d, word, e->host) : NULL;
    }
    if (problem == NULL && !drop_idle_rules(&d.lists[COMMANDS], e->host)) {
        problem = STOPS;
    }
    buf_append_text(&e->others, e->others.size > 0 ? "\n" : "");
    draft_finish(&d, &e->others);
    return problem;
}

/* ---- passwords ------------------------------------------------------------------------------- */

static bool read_digest(struct bytes hex, struct digest *out)
{
    static const char digits[16] = "0123456789abcdef";
    *out = (struct digest){0};
    if (hex.size != (size_t)2 * DIGEST_BYTES) {
        return false;
    }
    for (size_t i = 0; i < hex.size; i++) {
        const char *digit = memchr(digits, hex.data[i], sizeof digits);
        if (digit == NULL) {
            return false;
        }
        out->bytes[i / 2] = (uint8_t)(out->bytes[i / 2] << 4 | (digit - digits));
    }
    return true;
}

static const char *change_password(struct edit *e, struct bytes rule)
{
    struct user *user = e->user;
    struct digest digest;
    struct digest hash;
    if (scan_begins_with(rule, "><")) {
        digest = password_digest(bytes_from(rule, 1));
    } else if (!read_digest(bytes_from(rule, 1), &digest)) {
        return BAD_HASH;
    }
    if (!e->host->hash(e->host, &user->salt, &digest, &hash)) {
        return STOPS;
    }
    struct password *known = user_find_password(user, &hash);
    if (scan_begins_with(rule, "<!")) {
        if (known != NULL) {
            *known = user->passwords[--user->password_count];
        }
        return known != NULL ? NULL : NO_SUCH_PASSWORD;
    }
    if (known == NULL && user->password_count == LIMIT_USER_PASSWORDS) {
        return TOO_MANY_PASSWORDS;
    }
    if (known == NULL) {
        user->passwords[user->password_count++] = (struct password){.hash = hash};
    }
    user->flags &= (uint8_t)~USER_NOPASS;
    return NULL;
}

/* ---- users ----------------------------------------------------------------------------------- */

static const char *apply_plain(struct edit *e, struct bytes rule)
{
    const struct keyword *keyword = keyword_of(rule);
    if (keyword != NULL && keyword->list == NO_LIST) {
        e->user->flags = (uint8_t)((e->user->flags & ~keyword->clears) | keyword->sets);
        e->user->password_count = keyword->clears == USER_NOPASS ? 0 : e->user->password_count;
        return NULL;
    }
    if (bytes_equal_nocase(rule, "clearselectors")) {
        e->others.size = 0;
        return NULL;
    }
    if (scan_begins_with(rule, "><#!")) {
        return change_password(e, rule);
    }
    if (scan_begins_with(rule, "(")) {
        return add_selector(e, rule);
    }
    return rule.size > 0 ? apply_to_draft(&e->root, rule, e->host) : NULL;
}

static const char *apply(struct edit *e, struct bytes rule)
{
    struct bytes resets = bytes_of_text(
        "resetpass resetkeys resetchannels resetorder off sanitize-payload clearselectors -@all");
    if (!bytes_equal_nocase(rule, "reset")) {
        return apply_plain(e, rule);
    }
    while (rights_split(&resets, ' ', &rule)) {
        (void)apply_plain(e, rule);
    }
    return NULL;
}

/* Unlike Redis, this repeats no password, because applications log the errors that they get. */
static bool fail(struct buf *reply, const char *before, struct bytes rule, const char *after)
{
    rule = has_password(rule) ? bytes_of_text(PASSWORD_SHOWN) : rule;
    int size = (int)MIN(rule.size, SHOWN_BYTES);
    resp_write_errorf(reply, "ERR %s '%.*s'%s", before, size, (const char *)rule.data, after);
    return false;
}

/* A selector may be spread over arguments. Returns how many the rule takes, or 0 if it is open. */
static size_t span_of(const struct bytes *rules, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!scan_begins_with(rules[0], "(") ||
            (rules[i].size > 0 && rules[i].data[rules[i].size - 1] == ')')) {
            return i + 1;
        }
    }
    return 0;
}

static bool apply_joined(struct edit *e, const struct bytes *rules, size_t span, struct buf *reply)
{
    struct buf rule = buf_empty(BUF_UNBOUNDED);
    for (size_t i = 0; i < span; i++) {
        buf_append_text(&rule, i > 0 ? " " : "");
        buf_append_bytes(&rule, rules[i]);
    }
    const char *problem = apply(e, buf_bytes(&rule));
    if (problem != NULL) {
        char after[SHOWN_BYTES];
        (void)snprintf(after, sizeof after, ": %s", problem);
        (void)fail(reply, "Error in ACL SETUSER modifier", buf_bytes(&rule), after);
    }
    buf_deinit(&rule);
    return problem == NULL;
}

static bool are_well_formed(const struct bytes *rules, size_t count, struct buf *reply)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        bytes += rules[i].size + 1;
    }
    if (bytes > LIMIT_RULES_BYTES) {
        resp_write_errorf(reply, "ERR more than %u bytes of rules at once", LIMIT_RULES_BYTES);
        return false;
    }
    for (size_t i = 0, span = 0; i < count; i += span) {
        span = span_of(rules + i, count - i);
        if (span == 0) {
            return fail(reply, "Unmatched parenthesis in acl selector starting at", rules[i], ".");
        }
    }
    return true;
}

bool rules_apply(struct user *user,
                 const struct bytes *rules,
                 size_t count,
                 struct rules_host *host,
                 struct buf *reply)
{
    struct edit e = {.user = user, .host = host};
    struct bytes others = buf_bytes(&user->rights);
    struct selector root;
    bool is_good = are_well_formed(rules, count, reply);
    (void)rights_next_selector(&others, &root);
    draft_init(&e.root, &root);
    buf_init(&e.others, BUF_UNBOUNDED);
    buf_append_bytes(&e.others, others);
    for (size_t i = 0, span = 0; is_good && i < count; i += span) {
        span = span_of(rules + i, count - i);
        is_good = apply_joined(&e, rules + i, span, reply);
    }
    if (is_good && !drop_idle_rules(&e.root.lists[COMMANDS], host)) {
        resp_write_error(reply, "ERR " STOPS);
        is_good = false;
    }
    user->rights.size = 0;
    draft_finish(&e.root, &user->rights);
    buf_append_text(&user->rights, e.others.size > 0 ? "\n" : "");
    buf_append_bytes(&user->rights, buf_bytes(&e.others));
    buf_deinit(&e.others);
    if (is_good && user->rights.size > LIMIT_RIGHTS_BYTES) {
        resp_write_errorf(reply,
                          "ERR a user may have at most %u bytes of rules",
                          LIMIT_RIGHTS_BYTES);
        return false;
    }
    return is_good;
}
