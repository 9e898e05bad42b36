/* The syntax of each row, and the arguments that COMMAND DOCS derives from it. */
#include "command/getkeys.h"
#include "command/syntax.h"
#include "fake_server.h"

#define ENDLESS 1000u

/* Sums up a node with its children, in words of a command. */
struct reach {
    size_t least;
    size_t most; /* ENDLESS or more if something repeats */
    size_t end;  /* the node behind its last descendant */
};

static void measure(const struct syntax *s, struct reach reaches[SYNTAX_NODES_MAX])
{
    for (size_t at = s->count; at-- > 0;) {
        const struct syntax_node *node = &s->nodes[at];
        size_t own = node->name.size > 0 ? 1 : 0;
        struct reach e = {own, own, at + 1};
        for (size_t i = 0; i < node->children; i++) {
            struct reach child = reaches[e.end];
            bool is_choice = node->type == SYNTAX_ONEOF && i > 0;
            e.least = is_choice ? MIN(e.least, child.least) : e.least + child.least;
            e.most = is_choice ? MAX(e.most, child.most) : e.most + child.most;
            e.end = child.end;
        }
        size_t token = node->token.size > 0 ? 1 : 0;
        e.least = node->is_optional ? 0 : e.least + token;
        e.most = node->is_multiple ? ENDLESS : e.most + token;
        reaches[at] = e;
    }
}

static void expect(const struct command *c, bool holds, const char *what)
{
    CHECK_TEXT(holds ? what : command_name(c).text, what);
}

static bool is_named(const struct command *c, const char *name)
{
    return strcmp(command_name(c).text, name) == 0;
}

static void check_arity(const struct command *c, size_t names, struct reach all)
{
    /* As in Redis, the first two demand an `arg`, and every filter of the third is optional. */
    bool is_odd = is_named(c, "command|getkeys") || is_named(c, "command|getkeysandflags") ||
                  is_named(c, "client|kill");
    expect(c, is_odd || names + all.least == command_arity_min(c), "the fewest arguments");
    expect(c, c->arity < 0 || all.most == all.least, "a fixed arity");
    expect(c, c->arity_max == 0 || names + all.most == (size_t)c->arity_max, "the most arguments");
    /* Like Redis, QUIT ignores its arguments. */
    bool takes_none = c->subcommands != NULL || is_named(c, "quit");
    expect(c, c->arity > 0 || all.most > all.least || takes_none, "a variable arity");
}

static void check_keys(const struct command *c,
                       size_t names,
                       const struct syntax *s,
                       const struct reach *reaches)
{
    size_t keys = 0;
    bool are_many = false;
    size_t position = names; /* of the first key, if nothing optional is given */
    size_t repeated_until = 0;
    for (size_t at = 1, skipped_until = 0; at < s->count; at++) {
        const struct syntax_node *node = &s->nodes[at];
        repeated_until = MAX(repeated_until, node->is_multiple ? reaches[at].end : 0);
        if (node->type == SYNTAX_KEY) {
            keys++;
            are_many = are_many || at < repeated_until;
        } else if (keys == 0 && at >= skipped_until) {
            bool is_entered = node->type == SYNTAX_BLOCK && !node->is_optional;
            position += is_entered ? (node->token.size > 0 ? 1 : 0) : reaches[at].least;
            skipped_until = is_entered ? 0 : reaches[at].end;
        }
    }
    /* Shard channels only look like keys. */
    if (c->keys.first == 0 || (c->flags & COMMAND_PUBSUB) != 0) {
        expect(c, keys == 0, "no keys");
        return;
    }
    size_t first = c->keys.has_destination ? 1 : (size_t)c->keys.first;
    size_t patterns = c->keys.finds_more != NULL ? 1 : 0;
    size_t fixed = (size_t)(c->keys.last - c->keys.first) + 1;
    expect(c, position == first, "the first key");
    expect(c, are_many == (c->keys.last < 0), "repeated keys");
    expect(c, are_many || c->keys.options != NULL || keys == fixed, "the number of keys");
    expect(c, keys + patterns >= getkeys_spec_count(&c->keys), "a key for each spec");
}

static void check_row(const struct command *c)
{
    static struct reach reaches[SYNTAX_NODES_MAX];
    struct syntax s = {.nodes = {{.type = SYNTAX_BLOCK}}, .count = 1};
    expect(c, c->syntax == NULL || syntax_parse(c->syntax, &s), "a well-formed syntax");
    for (size_t at = 1; at < s.count; at++) {
        struct bytes name = s.nodes[at].name;
        bool has_colon = name.size > 0 && memchr(name.data, ':', name.size) != NULL;
        expect(c, !has_colon || bytes_equal_text(name, "ip:port"), "known types");
    }
    measure(&s, reaches);
    size_t names = c->container != NULL || c->handler == NULL ? 2 : 1;
    check_arity(c, names, reaches[0]);
    check_keys(c, names, &s, reaches);
}

static void check_with_subcommands(void *ctx, const struct command *c)
{
    (void)ctx;
    check_row(c);
    for (const struct command *sub = c->subcommands; sub != NULL && sub->name != NULL; sub++) {
        if ((sub->flags & COMMAND_REFUSED) == 0) {
            check_row(sub);
        }
    }
}

TEST(every_syntax_agrees_with_arity_and_keys)
{
    command_each(check_with_subcommands, NULL);
}

TEST(malformed_texts_are_refused)
{
    static const char *const texts[] = {
        "",
        "[a",
        "a]",
        "[a>",
        "[]",
        "a | b",
        "[a |]",
        "[| a]",
        "... a",
        "[...]",
        "a ... ...",
        "[[[[[[[[a]]]]]]]]",
    };
    struct syntax s;
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        CHECK_TEXT(syntax_parse(texts[i], &s) ? "accepted" : texts[i], texts[i]);
    }
    char words[2 * SYNTAX_NODES_MAX + 1] = {0};
    for (size_t i = 0; i < SYNTAX_NODES_MAX; i++) {
        words[2 * i] = 'a';
        words[2 * i + 1] = ' ';
    }
    CHECK(!syntax_parse(words, &s));
    CHECK(syntax_parse(words + 2, &s));
}

static const char *arguments_of(struct fake_server *f, const char *question)
{
    const char *found = strstr(ask(f, question), "$9\r\narguments\r\n");
    return found != NULL ? found + strlen("$9\r\narguments\r\n") : "";
}

TEST(the_reply_in_both_protocols)
{
    static struct fake_server f;
    fake_server_init(&f);
    CHECK_TEXT(arguments_of(&f, "COMMAND DOCS del"),
               "*1\r\n*8\r\n$4\r\nname\r\n$3\r\nkey\r\n$4\r\ntype\r\n$3\r\nkey\r\n"
               "$14\r\nkey_spec_index\r\n:0\r\n$5\r\nflags\r\n*1\r\n+multiple\r\n");
    f.resp = 3;
    CHECK_TEXT(arguments_of(&f, "COMMAND DOCS flushdb"),
               "*1\r\n%4\r\n$4\r\nname\r\n$11\r\nasync-oneof\r\n$4\r\ntype\r\n$5\r\noneof\r\n"
               "$5\r\nflags\r\n~1\r\n+optional\r\n$9\r\narguments\r\n*2\r\n"
               "%3\r\n$4\r\nname\r\n$5\r\nasync\r\n$4\r\ntype\r\n$10\r\npure-token\r\n"
               "$5\r\ntoken\r\n$5\r\nASYNC\r\n"
               "%3\r\n$4\r\nname\r\n$4\r\nsync\r\n$4\r\ntype\r\n$10\r\npure-token\r\n"
               "$5\r\ntoken\r\n$4\r\nSYNC\r\n");
    CHECK_TEXT(arguments_of(&f, "COMMAND DOCS dbsize"), "");
    fake_server_deinit(&f);
}

static void check_size(void *ctx, const struct command *c)
{
    struct bytes args[] = {bytes_of_text("command"), bytes_of_text("docs"), bytes_of_text(c->name)};
    expect(c, strlen(ask_args(ctx, args, COUNT_OF(args))) <= 14 * KIB, "at most 14 KiB");
}

/* COMMAND DOCS takes 1024 names, so this bounds its reply at 14 MiB. */
TEST(no_name_adds_much_to_the_reply)
{
    static struct fake_server f;
    fake_server_init(&f);
    command_each(check_size, &f);
    fake_server_deinit(&f);
}
