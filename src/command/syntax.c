#include "command/syntax.h"

#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "command/command.h"
#include "command/getkeys.h"

#define DEPTH_MAX 8u
#define NAME_BYTES 48u
#define PUNCTUATION "[]<>|"

static const struct {
    const char *suffix; /* in the table */
    const char *shown;  /* in the reply */
} types[] = {
    [SYNTAX_STRING] = {"string", "string"},
    [SYNTAX_KEY] = {"key", "key"},
    [SYNTAX_PATTERN] = {"pattern", "pattern"},
    [SYNTAX_INTEGER] = {"int", "integer"},
    [SYNTAX_DOUBLE] = {"double", "double"},
    [SYNTAX_UNIX_TIME] = {"time", "unix-time"},
    [SYNTAX_PURE_TOKEN] = {NULL, "pure-token"},
    [SYNTAX_ONEOF] = {NULL, "oneof"},
    [SYNTAX_BLOCK] = {NULL, "block"},
};

/* ---- parsing --------------------------------------------------------------------------------- */

/* An open bracket is a oneof, with a block for each alternative. Closing drops needless ones. */
struct bracket {
    size_t oneof;
    size_t block;
    char closer;
};

struct parser {
    struct syntax *syntax;
    struct bracket open[DEPTH_MAX]; /* The first stands for the whole text. */
    size_t depth;
    size_t last; /* the node that dots would repeat, or 0 */
};

static bool add(struct syntax *s, size_t parent, struct syntax_node node)
{
    if (s->count == SYNTAX_NODES_MAX) {
        return false;
    }
    s->nodes[parent].children++;
    s->nodes[s->count++] = node;
    return true;
}

static void drop(struct syntax *s, size_t at)
{
    s->count--;
    memmove(&s->nodes[at], &s->nodes[at + 1], (s->count - at) * sizeof s->nodes[0]);
}

/* A colon that no type follows is part of the name, as in "ip:port". */
static struct syntax_node node_of(struct bytes word)
{
    size_t colon = word.size;
    bool is_value = false;
    for (size_t i = 0; i < word.size; i++) {
        colon = word.data[i] == ':' ? i : colon;
        is_value = is_value || (word.data[i] >= 'a' && word.data[i] <= 'z');
    }
    if (!is_value) {
        return (struct syntax_node){.type = SYNTAX_PURE_TOKEN, .token = word};
    }
    bool has_suffix = colon < word.size;
    struct bytes suffix = has_suffix ? bytes_from(word, colon + 1) : word;
    enum syntax_type last = has_suffix ? SYNTAX_UNIX_TIME : SYNTAX_PATTERN;
    for (enum syntax_type type = SYNTAX_STRING; type <= last; type++) {
        if (bytes_equal_text(suffix, types[type].suffix)) {
            return (struct syntax_node){.type = type, .name = bytes_of(word.data, colon)};
        }
    }
    return (struct syntax_node){.type = SYNTAX_STRING, .name = word};
}

static bool begin_alternative(struct parser *p)
{
    struct bracket *b = &p->open[p->depth];
    b->block = p->syntax->count;
    p->last = 0;
    return add(p->syntax, b->oneof, (struct syntax_node){.type = SYNTAX_BLOCK});
}

static bool starts_with_token(const struct syntax_node *block)
{
    return block->children > 1 && block[1].type == SYNTAX_PURE_TOKEN && !block[1].is_optional &&
           !block[1].is_multiple && block[2].token.size == 0 && !block[2].is_optional;
}

static bool end_alternative(struct parser *p)
{
    size_t at = p->open[p->depth].block;
    struct syntax_node *block = &p->syntax->nodes[at];
    if (p->depth == 0 || block->children == 0) {
        return false;
    }
    if (starts_with_token(block)) {
        block->children--;
        block[block->children == 1 ? 2 : 0].token = block[1].token;
        drop(p->syntax, at + 1);
    }
    if (block->children == 1) {
        drop(p->syntax, at);
    }
    return true;
}

static bool open_bracket(struct parser *p, char closer)
{
    size_t parent = p->open[p->depth].block;
    if (p->depth + 1 == DEPTH_MAX) {
        return false;
    }
    p->open[++p->depth] = (struct bracket){.oneof = p->syntax->count, .closer = closer};
    return add(p->syntax, parent, (struct syntax_node){.type = SYNTAX_ONEOF}) &&
           begin_alternative(p);
}

static bool close_bracket(struct parser *p, char closer)
{
    if (p->open[p->depth].closer != closer || !end_alternative(p)) {
        return false;
    }
    p->last = p->open[p->depth--].oneof;
    struct syntax_node *node = &p->syntax->nodes[p->last];
    if (node->children == 1) {
        drop(p->syntax, p->last);
    }
    node->is_optional = node->is_optional || closer == ']';
    return true;
}

static bool repeat_last(struct parser *p)
{
    struct syntax_node *node = &p->syntax->nodes[p->last];
    if (p->last == 0 || node->is_multiple) {
        return false;
    }
    node->is_multiple = true;
    node->repeats_token = node->token.size > 0 && node->type != SYNTAX_PURE_TOKEN;
    return true;
}

static bool take(struct parser *p, struct bytes word)
{
    switch (word.data[0]) {
    case ' ':
        return true;
    case '[':
        return open_bracket(p, ']');
    case '<':
        return open_bracket(p, '>');
    case ']':
    case '>':
        return close_bracket(p, (char)word.data[0]);
    case '|':
        return end_alternative(p) && begin_alternative(p);
    default:
        if (bytes_equal_text(word, "...")) {
            return repeat_last(p);
        }
        p->last = p->syntax->count;
        return add(p->syntax, p->open[p->depth].block, node_of(word));
    }
}

bool syntax_parse(const char *text, struct syntax *out_syntax)
{
    struct parser p = {.syntax = out_syntax};
    out_syntax->nodes[0] = (struct syntax_node){.type = SYNTAX_BLOCK};
    out_syntax->count = 1;
    while (*text != '\0') {
        size_t size = strcspn(text, " " PUNCTUATION);
        struct bytes word = bytes_of(text, MAX(size, 1));
        if (!take(&p, word)) {
            return false;
        }
        text += word.size;
    }
    return p.depth == 0 && out_syntax->count > 1;
}

/* ---- the reply ------------------------------------------------------------------------------- */

/* A oneof or a block is named after its first word, as in "nx-oneof". */
static void write_name(const struct syntax_node *node, struct buf *out)
{
    const struct syntax_node *first = node;
    while (first->name.size == 0 && first->token.size == 0) {
        first++;
    }
    struct bytes word = first->name.size > 0 ? first->name : first->token;
    char name[NAME_BYTES] = {0};
    ensure(word.size + sizeof "-oneof" <= sizeof name);
    for (size_t i = 0; i < word.size; i++) {
        uint8_t c = word.data[i];
        name[i] = (char)(c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c);
    }
    if (node->children > 0) {
        (void)stpcpy(stpcpy(name + word.size, "-"), types[node->type].shown);
    }
    resp_field_text(out, "name", name);
}

static void write_flags(const struct syntax_node *node, uint8_t resp, struct buf *out)
{
    resp_write_bulk_text(out, "flags");
    resp_write_set(out, resp, (size_t)node->is_optional + node->is_multiple + node->repeats_token);
    if (node->is_optional) {
        resp_write_simple(out, "optional");
    }
    if (node->is_multiple) {
        resp_write_simple(out, "multiple");
    }
    if (node->repeats_token) {
        resp_write_simple(out, "multiple_token");
    }
}

/*
 * Returns the index of the node's key spec, or -1. The first key has the first spec, and the others
 * have the last ones. The spec between these is for the keys that patterns name (SORT).
 */
static int key_spec_of(const struct command *c, const struct syntax *s, size_t at)
{
    if (s->nodes[at].type != SYNTAX_KEY) {
        return s->nodes[at].type == SYNTAX_PATTERN && c->keys.finds_more != NULL ? 1 : -1;
    }
    int before = 0;
    int index = (int)getkeys_spec_count(&c->keys) - 1;
    for (size_t i = 0; i < s->count; i++) {
        before += s->nodes[i].type == SYNTAX_KEY && i < at ? 1 : 0;
        index -= s->nodes[i].type == SYNTAX_KEY && i > at ? 1 : 0;
    }
    return before > 0 && index > 0 ? index : 0;
}

/* A node's children are its last field, so the order of the nodes is that of the reply. */
void syntax_write(const struct command *command, uint8_t resp, struct buf *out)
{
    struct syntax s;
    bool is_parsed = syntax_parse(command->syntax, &s);
    ensure(is_parsed);
    resp_write_array(out, s.nodes[0].children);
    for (size_t i = 1; i < s.count; i++) {
        const struct syntax_node *node = &s.nodes[i];
        int spec = key_spec_of(command, &s, i);
        bool has_token = node->token.size > 0;
        bool has_flags = node->is_optional || node->is_multiple;
        resp_write_map(out,
                       resp,
                       (size_t)2 + (spec >= 0) + has_token + has_flags + (node->children > 0));
        write_name(node, out);
        resp_field_text(out, "type", types[node->type].shown);
        if (spec >= 0) {
            resp_field_integer(out, "key_spec_index", spec);
        }
        if (has_token) {
            resp_field_bulk(out, "token", node->token);
        }
        if (has_flags) {
            write_flags(node, resp, out);
        }
        if (node->children > 0) {
            resp_write_bulk_text(out, "arguments");
            resp_write_array(out, node->children);
        }
    }
}
