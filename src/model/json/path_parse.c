/*
 * Parses paths by recursive descent. Beyond RFC 9535 it takes what RedisJSON does: a dot before a
 * bracket, and more characters in a name without quotes.
 */
#include <stdio.h>

#include "base/escape.h"
#include "model/json/parse.h"
#include "model/json/path_node.h"

/* The RFC's indexes have at most 53 bits, so a slice can compute with them. */
#define INDEX_END ((int64_t)1 << 53)
#define WORK_NODE 64u
#define NO_PATTERNS "regular expressions are not supported; filter in the client instead:"

struct parser {
    struct json_reader r;
    struct json_path *path;
    unsigned depth;
};

/* After a failure the functions below still return a node, but its links may be missing. */
static uint32_t add(struct parser *p, struct path_node node)
{
    buf_append(&p->path->nodes, &node, sizeof node);
    (void)json_spend(p->r.job, WORK_NODE);
    return (uint32_t)(p->path->nodes.size / sizeof node) - 1;
}

static struct path_node *node_of(struct parser *p, uint32_t number)
{
    return path_node(p->path, number);
}

/* Links a further child behind `last`, which is PATH_NONE for the first, and returns it. */
static uint32_t adopt(struct parser *p, uint32_t parent, uint32_t last, uint32_t child)
{
    *(last == PATH_NONE ? &node_of(p, parent)->child : &node_of(p, last)->next) = child;
    return child;
}

/* Passes the token and the blanks around it, if it comes next. */
static bool pass_token(struct parser *p, const char *token)
{
    size_t before = p->r.at;
    json_skip_blanks(&p->r);
    if (!json_is_good(p->r.job) || !json_accept(&p->r, token)) {
        p->r.at = before;
        return false;
    }
    json_skip_blanks(&p->r);
    return true;
}

static void expect(struct parser *p, const char *token, const char *problem)
{
    json_skip_blanks(&p->r);
    (void)(json_accept(&p->r, token) || json_refuse(&p->r, problem));
}

static uint32_t add_literal(struct parser *p, enum path_kind kind, size_t at)
{
    uint32_t size = (uint32_t)(p->r.out->size - at);
    return add(p, (struct path_node){.kind = kind, .literal = {(uint32_t)at, size}});
}

static uint32_t read_scalar(struct parser *p, enum path_kind kind)
{
    size_t at = p->r.out->size;
    (void)json_read_scalar(&p->r);
    return add_literal(p, kind, at);
}

/* ---- filters --------------------------------------------------------------------------------- */

static uint32_t read_query(struct parser *p, bool is_absolute, bool has_bare_name);
static uint32_t read_list(struct parser *p, enum path_kind kind);

static bool descend(struct parser *p)
{
    char problem[64];
    if (++p->depth <= LIMIT_JSON_FILTER_DEPTH) {
        return json_is_good(p->r.job);
    }
    (void)snprintf(problem, sizeof problem, "more than %u levels", LIMIT_JSON_FILTER_DEPTH);
    return json_refuse(&p->r, problem);
}

/* Refuses a node that began at `at`. */
static void require(struct parser *p, bool holds, size_t at, const char *problem)
{
    if (!holds) {
        p->r.at = at;
        (void)json_refuse(&p->r, problem);
    }
}

static void require_operand(struct parser *p, uint32_t number, size_t at)
{
    const struct path_node *n = node_of(p, number);
    require(p, n->kind != PATH_QUERY || n->query.is_singular, at, "expected a single value");
}

/* NOLINTBEGIN(misc-no-recursion): the depth is at most LIMIT_JSON_FILTER_DEPTH */

/* Reads a query, a function or a literal. */
static uint32_t read_term(struct parser *p)
{
    static const struct {
        const char *start;
        enum path_kind kind;
    } functions[] = {{"length(", PATH_LENGTH}, {"count(", PATH_COUNT}, {"value(", PATH_VALUE}};
    size_t at = p->r.at;
    if (json_accept(&p->r, "@") || json_accept(&p->r, "$")) {
        return read_query(p, p->r.text.data[at] == '$', false);
    }
    require(p, !json_accept(&p->r, "match(") && !json_accept(&p->r, "search("), at, NO_PATTERNS);
    for (size_t i = 0; i < COUNT_OF(functions); i++) {
        if (json_accept(&p->r, functions[i].start) && descend(p)) {
            json_skip_blanks(&p->r);
            at = p->r.at;
            uint32_t argument = read_term(p);
            if (functions[i].kind == PATH_LENGTH) {
                require_operand(p, argument, at);
            } else {
                require(p, node_of(p, argument)->kind == PATH_QUERY, at, "expected a query");
            }
            expect(p, ")", "expected `)`");
            p->depth--;
            return add(p, (struct path_node){.kind = functions[i].kind, .child = argument});
        }
    }
    return read_scalar(p, PATH_LITERAL);
}

/* Returns 0 if no operator of comparison comes next. */
static unsigned read_relations(struct parser *p)
{
    static const struct {
        const char *token;
        unsigned relations;
    } operators[] = {
        {"==", PATH_EQUAL},
        {"!=", PATH_UNEQUAL},
        {"<=", PATH_LESS | PATH_EQUAL},
        {">=", PATH_GREATER | PATH_EQUAL},
        {"<", PATH_LESS},
        {">", PATH_GREATER},
    };
    size_t at = p->r.at;
    require(p, !pass_token(p, "=~"), at, NO_PATTERNS);
    for (size_t i = 0; i < COUNT_OF(operators); i++) {
        if (pass_token(p, operators[i].token)) {
            return operators[i].relations;
        }
    }
    return 0;
}

static uint32_t read_comparison(struct parser *p, bool may_compare)
{
    size_t at = p->r.at;
    uint32_t left = read_term(p);
    unsigned relations = may_compare ? read_relations(p) : 0;
    if (relations == 0) {
        require(p, node_of(p, left)->kind == PATH_QUERY, p->r.at, "expected a comparison");
        return left;
    }
    require_operand(p, left, at);
    at = p->r.at;
    uint32_t right = read_term(p);
    require_operand(p, right, at);
    node_of(p, left)->next = right;
    return add(p, (struct path_node){.kind = PATH_COMPARE, .child = left, .relations = relations});
}

static uint32_t read_test(struct parser *p)
{
    uint32_t test = PATH_NONE;
    bool is_negated = pass_token(p, "!");
    if (pass_token(p, "(")) {
        test = read_list(p, PATH_OR);
        expect(p, ")", "expected `)`");
    } else {
        test = read_comparison(p, !is_negated);
    }
    return is_negated ? add(p, (struct path_node){.kind = PATH_NOT, .child = test}) : test;
}

/* Reads the alternatives of PATH_OR, or the conditions of PATH_AND. */
static uint32_t read_list(struct parser *p, enum path_kind kind)
{
    uint32_t list = add(p, (struct path_node){.kind = kind});
    if (kind == PATH_OR && !descend(p)) {
        return list;
    }
    uint32_t last = PATH_NONE;
    do {
        uint32_t child = kind == PATH_OR ? read_list(p, PATH_AND) : read_test(p);
        last = adopt(p, list, last, child);
    } while (pass_token(p, kind == PATH_OR ? "||" : "&&"));
    p->depth -= kind == PATH_OR ? 1 : 0;
    return list;
}

/* ---- selectors ------------------------------------------------------------------------------- */

/* Returns false, and leaves the value alone, if no integer comes next. */
static bool read_index(struct parser *p, int64_t *out_index)
{
    size_t at = p->r.at;
    (void)json_accept(&p->r, "-");
    while (json_peek(&p->r) >= '0' && json_peek(&p->r) <= '9') {
        p->r.at++;
    }
    struct bytes text = bytes_of(p->r.text.data + at, p->r.at - at);
    int64_t index = 0;
    if (text.size == 0) {
        return false;
    }
    bool is_valid = bytes_to_i64(text, &index) && index > -INDEX_END && index < INDEX_END;
    require(p, is_valid, at, "invalid index");
    *out_index = index;
    return true;
}

static uint32_t read_index_or_slice(struct parser *p)
{
    struct path_node n = {.kind = PATH_SLICE, .slice.step = 1};
    bool has_start = read_index(p, &n.slice.start);
    if (!pass_token(p, ":")) {
        require(p, has_start, p->r.at, "expected a name in quotes, an index, `*` or `?`");
        n.kind = PATH_INDEX;
        return add(p, n);
    }
    bool has_end = read_index(p, &n.slice.end);
    (void)(pass_token(p, ":") && read_index(p, &n.slice.step));
    int64_t beyond = n.slice.step < 0 ? -INDEX_END : INDEX_END;
    n.slice.start = has_start ? n.slice.start : -beyond;
    n.slice.end = has_end ? n.slice.end : beyond;
    return add(p, n);
}

static uint32_t read_selector(struct parser *p)
{
    json_skip_blanks(&p->r);
    if (json_peek(&p->r) == '"' || json_peek(&p->r) == '\'') {
        return read_scalar(p, PATH_NAME);
    }
    if (json_accept(&p->r, "*")) {
        return add(p, (struct path_node){.kind = PATH_WILDCARD});
    }
    if (pass_token(p, "?")) {
        uint32_t test = read_list(p, PATH_OR);
        return add(p, (struct path_node){.kind = PATH_FILTER, .child = test});
    }
    return read_index_or_slice(p);
}

/* Returns the size of the next character if it may stand in a name without quotes, or 0. */
static size_t name_character(const struct json_reader *r)
{
    uint8_t c = json_peek(r);
    if (c > 127) {
        return utf8_size(bytes_from(r->text, r->at));
    }
    return c > ' ' && strchr(".[]()*,?@!=<>&|'\"\\", c) == NULL ? 1 : 0;
}

static uint32_t read_bare_selector(struct parser *p)
{
    size_t from = p->r.at;
    size_t at = p->r.out->size;
    if (json_accept(&p->r, "*")) {
        return add(p, (struct path_node){.kind = PATH_WILDCARD});
    }
    for (size_t size; (size = name_character(&p->r)) > 0;) {
        p->r.at += size;
    }
    require(p, p->r.at > from, from, "expected a name");
    buf_append_text(p->r.out, "\"");
    buf_append(p->r.out, p->r.text.data + from, p->r.at - from);
    buf_append_text(p->r.out, "\"");
    return add_literal(p, PATH_NAME, at);
}

/* ---- queries --------------------------------------------------------------------------------- */

/* The dots have been read. */
static uint32_t read_segment(struct parser *p, bool has_descendants)
{
    uint32_t segment =
        add(p, (struct path_node){.kind = PATH_SEGMENT, .has_descendants = has_descendants});
    if (!json_accept(&p->r, "[")) {
        (void)adopt(p, segment, PATH_NONE, read_bare_selector(p));
        return segment;
    }
    uint32_t last = PATH_NONE;
    do {
        last = adopt(p, segment, last, read_selector(p));
    } while (pass_token(p, ","));
    expect(p, "]", "expected `,` or `]`");
    return segment;
}

static bool is_singular(struct parser *p, const struct path_node *segment)
{
    const struct path_node *selector = node_of(p, segment->child);
    return !segment->has_descendants && selector->next == PATH_NONE &&
           (selector->kind == PATH_NAME || selector->kind == PATH_INDEX);
}

static uint32_t read_query(struct parser *p, bool is_absolute, bool has_bare_name)
{
    uint32_t query =
        add(p,
            (struct path_node){.kind = PATH_QUERY,
                               .query = {.is_absolute = is_absolute, .is_singular = true}});
    for (uint32_t last = PATH_NONE; json_is_good(p->r.job); has_bare_name = false) {
        size_t before = p->r.at;
        if (!has_bare_name) {
            json_skip_blanks(&p->r);
        }
        bool has_descendants = json_accept(&p->r, "..");
        if (!has_descendants && !json_accept(&p->r, ".") && json_peek(&p->r) != '[' &&
            !has_bare_name) {
            p->r.at = before;
            break;
        }
        last = adopt(p, query, last, read_segment(p, has_descendants));
        node_of(p, query)->query.is_singular &= is_singular(p, node_of(p, last));
    }
    return query;
}
/* NOLINTEND(misc-no-recursion) */

void json_path_parse(struct json_job *job, struct bytes text, struct json_path *out_path)
{
    /* A legacy path may begin with a name such as `$id`. */
    static const char after_root[] = {'.', '[', ' ', '\t', '\r', '\n'};
    bool is_modern =
        text.size > 0 && text.data[0] == '$' &&
        (text.size == 1 || memchr(after_root, text.data[1], sizeof after_root) != NULL);
    *out_path = (struct json_path){
        .is_legacy = !is_modern,
        .nodes = buf_empty(BUF_UNBOUNDED),
        .literals = buf_empty(BUF_UNBOUNDED),
    };
    if (text.size > LIMIT_JSON_PATH_BYTES) {
        (void)json_fail(job, "ERR a path may have at most %u bytes", LIMIT_JSON_PATH_BYTES);
    } else if (text.size != 1 || (!is_modern && text.data[0] != '.')) {
        struct parser p = {
            .r = {.job = job, .text = text, .out = &out_path->literals, .is_of_path = true},
            .path = out_path,
        };
        p.r.at = is_modern ? 1 : 0;
        (void)json_spend(job, text.size);
        (void)read_query(&p, false, !is_modern);
        require(&p, p.r.at == text.size, p.r.at, "expected `.` or `[`");
    }
}

void json_path_deinit(struct json_path *path)
{
    buf_deinit(&path->nodes);
    buf_deinit(&path->literals);
}

struct bytes json_path_cut_name(struct json_job *job, struct json_path *path)
{
    if (!json_is_good(job) || json_path_is_root(path) || !path_node(path, 0)->query.is_singular) {
        (void)json_fail(job, "ERR wrong static path: only names and indexes can add a member");
        return (struct bytes){0};
    }
    uint32_t *link = &path_node(path, 0)->child;
    while (path_node(path, *link)->next != PATH_NONE) {
        link = &path_node(path, *link)->next;
    }
    const struct path_node *selector = path_node(path, path_node(path, *link)->child);
    *link = PATH_NONE;
    if (selector->kind != PATH_NAME) {
        (void)json_fail(job, "ERR array index out of range");
        return (struct bytes){0};
    }
    return path_literal(path, selector);
}
