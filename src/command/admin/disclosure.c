#include "command/admin/disclosure.h"

#include "base/scan.h"
#include "command/admin/settings_table.h"
#include "command/secret.h"
#include "command/syntax.h"
#include "security/acl/rights.h"
#include "security/acl/rules.h"

static size_t first_of(const struct disclosure *d)
{
    return d->command->container != NULL ? 2 : 1;
}

/* A quoted variable of a shell makes one argument of a name and all that should follow it. */
static bool is_name(struct bytes text)
{
    struct bytes rest = text;
    (void)scan_until(&rest, "><");
    return rules_allow_word(text) && rest.size == 0 && !scan_begins_with(text, "#!");
}

/* ---- users and settings ---------------------------------------------------------------------- */

static bool is_rule(struct bytes word)
{
    if (!rules_allow_word(word) || !rule_is_public(word)) {
        return false;
    }
    if (scan_one(&word, "%")) {
        return scan_while(&word, "RrWw").size > 0 && scan_begins_with(word, "~");
    }
    if (!scan_one(&word, "+-")) {
        return true;
    }
    if (scan_one(&word, "@")) {
        return bytes_equal_nocase(word, "all") || rights_find_category(word) != NULL;
    }
    return is_name(word) && command_by_name(scan_until(&word, "|")) != NULL;
}

/* Redis hides all arguments of ACL SETUSER, but here it matters who was given which rights. */
static bool are_rules(struct bytes text)
{
    for (struct bytes word; rights_split(&text, ' ', &word);) {
        (void)scan_while(&word, "(");
        word.size -= word.size > 0 && word.data[word.size - 1] == ')' ? 1 : 0;
        if (word.size > 0 && !is_rule(word)) {
            return false;
        }
    }
    return true;
}

/* While TLS is off any path is accepted, also a key's passphrase whose setting lacks "-pass". */
static bool is_plain_text(const struct setting *s, struct bytes text)
{
    return s->change != SETTING_TLS || s->tls == TLS_PROTOCOLS ||
           (is_name(text) && strstr(s->name, "key-file") == NULL);
}

static bool is_of_setting(struct disclosure *d, size_t arg)
{
    const struct setting *s = setting_find(d->args[arg - arg % 2]);
    if (s == NULL || d->is_lost) {
        d->is_lost = true;
        return false;
    }
    return arg % 2 == 0 || (d->has_succeeded && is_plain_text(s, d->args[arg])) ||
           setting_recognizes(s, d->args[arg]);
}

/* ---- other commands -------------------------------------------------------------------------- */

static bool is_token(const struct syntax_node *node, struct bytes text)
{
    bool is_same = text.size > 0 && text.size == node->token.size;
    for (size_t i = 0; is_same && i < text.size; i++) {
        is_same = rights_lower(text.data[i]) == rights_lower(node->token.data[i]);
    }
    return is_same;
}

/* A name counts only where its place is certain: at the start, or behind its token. */
static bool is_value(const struct disclosure *d, const struct syntax *s, size_t at, size_t arg)
{
    const struct syntax_node *node = &s->nodes[at];
    const struct syntax_node *value = node->type == SYNTAX_BLOCK ? node + 1 : node;
    struct bytes text = d->args[arg];
    bool is_placed = node->token.size > 0 ? is_token(node, d->args[arg - 1])
                                          : at == 1 && (arg == first_of(d) || node->is_multiple);
    if (is_placed && bytes_equal_text(value->name, "username")) {
        return users_find(d->users, text) != NULL;
    }
    if (node->type == SYNTAX_INTEGER || node->type == SYNTAX_DOUBLE) {
        (void)scan_while(&text, "0123456789-.,:[]"); /* Lists and addresses pass too. */
        return text.size == 0;
    }
    return is_placed &&
           (value->type == SYNTAX_KEY || (value->type == SYNTAX_STRING && is_name(text)));
}

static bool is_of_syntax(struct disclosure *d, size_t arg)
{
    const struct command *c = d->command;
    struct syntax s;
    if (c->syntax == NULL || !syntax_parse(c->syntax, &s)) {
        return false;
    }
    bool has_data = c->preparation == PREPARE_FUNCTION_LOAD ||
                    c->preparation == PREPARE_FUNCTION_RESTORE || c->preparation == PREPARE_PULL ||
                    c->audit == AUDIT_IMPORT;
    for (size_t at = 1; at < s.count; at++) {
        if (is_token(&s.nodes[at], d->args[arg]) ||
            (!has_data && !d->is_lost && is_value(d, &s, at, arg))) {
            return true;
        }
    }
    /* Of several users to delete, an unknown one must not hide the others. */
    d->is_lost = command_container_role(c) != ROLE_OF_USERS;
    return false;
}

static bool is_shown(struct disclosure *d, size_t arg)
{
    const struct command *c = d->command;
    if (arg < first_of(d)) {
        return true;
    }
    if (c->secrets == SECRETS_RULES) {
        return arg == first_of(d) ? is_name(d->args[arg]) : are_rules(d->args[arg]);
    }
    if (command_arg_is_secret(c, d->args, arg) || (c->flags & COMMAND_REFUSED) != 0) {
        return false;
    }
    return c->secrets == SECRETS_SETTINGS ? is_of_setting(d, arg) : is_of_syntax(d, arg);
}

struct bytes disclosure_of(struct disclosure *d, size_t arg)
{
    return is_shown(d, arg) ? d->args[arg] : bytes_of_text(COMMAND_SECRET_SHOWN);
}
