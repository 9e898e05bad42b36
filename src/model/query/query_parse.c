/*
 * This file parses how clauses are combined, and query_leaves.c the others. A NULL clause stands
 * for one that has only stopwords, and so says nothing.
 */
#include "base/mem.h"
#include "model/query/query_parser.h"

static struct clause *read_union(struct query_parser *p);

/* ---- tokens ---------------------------------------------------------------------------------- */

void parser_refuse(struct query_parser *p, const char *problem)
{
    (void)search_fail(p->q->error,
                      "ERR Syntax error at offset %zu near '%.*s': %s",
                      p->text.size - p->rest.size,
                      (int)MIN(p->rest.size, SEARCH_QUOTED_BYTES / 4),
                      (const char *)p->rest.data,
                      problem);
    p->rest = bytes_from(p->rest, p->rest.size);
}

bool parser_accept(struct query_parser *p, const char *text)
{
    size_t size = strlen(text);
    while (p->rest.size > 0 && p->rest.data[0] <= ' ') {
        p->rest = bytes_from(p->rest, 1);
    }
    bool is_next = p->rest.size >= size && bytes_equal_nocase(bytes_of(p->rest.data, size), text);
    p->rest = bytes_from(p->rest, is_next ? size : 0);
    return is_next;
}

void parser_expect(struct query_parser *p, const char *text)
{
    char problem[] = "expected ?";
    if (!parser_accept(p, text)) {
        problem[sizeof problem - 2] = text[0];
        parser_refuse(p, problem);
    }
}

/* Single quotes mean nothing in dialect 1, where redis-om puts them around any words. */
const char *parser_quote(const struct query_parser *p)
{
    if (parser_peek(p) != '\'' || p->q->dialect == 1) {
        return parser_peek(p) == '"' ? "\"" : NULL;
    }
    size_t at = p->text.size - p->rest.size;
    bool is_apostrophe = (at > 0 && search_separator_size(bytes_from(p->text, at - 1)) == 0) ||
                         memchr(p->rest.data + 1, '\'', p->rest.size - 1) == NULL;
    return is_apostrophe ? NULL : "'";
}

/* As in RediSearch, punctuation without a meaning only divides words. */
static uint8_t skip_separators(struct query_parser *p)
{
    static const char meaningful[] = "()|-~@%*$={}[]:";
    for (size_t size; (size = search_separator_size(p->rest)) > 0 && parser_quote(p) == NULL &&
                      memchr(meaningful, p->rest.data[0], sizeof meaningful - 1) == NULL;) {
        p->rest = bytes_from(p->rest, size);
    }
    return parser_peek(p);
}

static bool is_at_word(struct query_parser *p)
{
    return skip_separators(p) != 0 && search_separator_size(p->rest) == 0;
}

/* ---- combinations ---------------------------------------------------------------------------- */

struct siblings {
    struct clause *first;
    struct clause *last;
};

static void add_sibling(struct siblings *s, struct clause *c)
{
    if (c != NULL) {
        *(s->last != NULL ? &s->last->next : &s->first) = c;
        s->last = c;
    }
}

static struct clause *join(struct query *q, enum clause_kind kind, struct siblings s)
{
    return s.first == s.last ? s.first : parser_add(q, (struct clause){kind, .child = s.first});
}

/* NOLINTBEGIN(misc-no-recursion): LIMIT_QUERY_DEPTH bounds it. */
static struct clause *read_unit(struct query_parser *p);

/* In dialect 1, a minus or a field also takes the words and the alternatives behind its operand. */
static struct clause *read_operand(struct query_parser *p)
{
    struct siblings all = {0};
    bool takes_more = p->q->dialect == 1 && is_at_word(p);
    do {
        struct siblings any = {0};
        add_sibling(&any, read_unit(p));
        while (takes_more && parser_accept(p, "|")) {
            add_sibling(&any, read_unit(p));
        }
        add_sibling(&all, join(p->q, CLAUSE_OR, any));
    } while (takes_more && is_at_word(p));
    return join(p->q, CLAUSE_AND, all);
}

static struct clause *read_words_of(struct query_parser *p, const struct field *f)
{
    uint64_t outer = p->text_bits;
    uint64_t bits = f->text_bit;
    while (f != NULL && f->kind == FIELD_TEXT && parser_accept(p, "|")) {
        (void)parser_accept(p, "@");
        f = parser_take_field(p);
        bits |= f != NULL ? f->text_bit : 0;
    }
    if (f != NULL && f->kind != FIELD_TEXT) {
        parser_refuse(p, "only TEXT fields can be named together");
    }
    parser_expect(p, ":");
    p->text_bits &= bits;
    struct clause *c = read_operand(p);
    p->text_bits = outer;
    return c;
}

static struct clause *read_of_field(struct query_parser *p)
{
    const struct field *f = parser_take_field(p);
    if (f == NULL) {
        return NULL;
    }
    if (f->kind == FIELD_TEXT) {
        return read_words_of(p, f);
    }
    if (f->kind == FIELD_NUMERIC && !parser_accept(p, ":")) {
        return parser_read_comparison(p, f);
    }
    if (f->kind != FIELD_NUMERIC) {
        parser_expect(p, ":");
    }
    return f->kind == FIELD_TAG ? parser_read_tags(p, f) : parser_read_brackets(p, f);
}

static struct clause *read_missing(struct query_parser *p)
{
    parser_expect(p, "@");
    const struct field *f = parser_take_field(p);
    parser_expect(p, ")");
    return f != NULL ? parser_add(p->q, (struct clause){CLAUSE_MISSING, .field = f}) : NULL;
}

static struct clause *read_atom(struct query_parser *p)
{
    uint8_t next = skip_separators(p);
    if (parser_accept(p, "(")) {
        struct clause *c = read_union(p);
        parser_expect(p, ")");
        return c;
    }
    if (parser_accept(p, "-")) {
        struct clause *c = read_operand(p);
        return c != NULL ? parser_add(p->q, (struct clause){CLAUSE_NOT, .child = c}) : NULL;
    }
    if (next == '~') {
        parser_refuse(p, "an optional clause only changes scores, and there are none");
        return NULL;
    }
    if (next == '*' && (p->rest.size == 1 || search_separator_size(bytes_from(p->rest, 1)) > 0)) {
        p->rest = bytes_from(p->rest, 1);
        return parser_add(p->q, (struct clause){.kind = CLAUSE_AND});
    }
    if (parser_accept(p, "@")) {
        return read_of_field(p);
    }
    if (parser_accept(p, "ismissing(")) {
        return read_missing(p);
    }
    const char *quote = parser_quote(p);
    return quote != NULL ? parser_read_phrase(p, quote) : parser_read_word(p);
}

static struct clause *read_unit(struct query_parser *p)
{
    if (p->depth == LIMIT_QUERY_DEPTH || p->q->clause_count > LIMIT_QUERY_CLAUSES) {
        parser_refuse(p,
                      p->depth == LIMIT_QUERY_DEPTH ? "it is nested too deeply"
                                                    : "it has too many terms");
        return NULL;
    }
    p->depth++;
    struct clause *c = read_atom(p);
    p->depth--;
    struct bytes before = p->rest;
    if (parser_accept(p, "=>") && parser_accept(p, "{")) {
        parser_read_attributes(p, c != NULL && c->kind == CLAUSE_NEAR ? &c->measure : NULL);
    } else {
        p->rest = before;
    }
    return c;
}

/* A bar binds more tightly than a blank in dialect 1, and less so in the later ones. */
static struct clause *read_intersection(struct query_parser *p)
{
    struct siblings all = {0};
    uint8_t next = 0;
    do {
        struct siblings any = {0};
        do {
            add_sibling(&any, read_unit(p));
        } while (p->q->dialect == 1 && parser_accept(p, "|"));
        add_sibling(&all, join(p->q, CLAUSE_OR, any));
        next = skip_separators(p);
    } while (next != 0 && next != ')' && next != '|' && next != '=');
    return join(p->q, CLAUSE_AND, all);
}

static struct clause *read_union(struct query_parser *p)
{
    struct siblings any = {0};
    do {
        add_sibling(&any, read_intersection(p));
    } while (parser_accept(p, "|"));
    return join(p->q, CLAUSE_OR, any);
}
/* NOLINTEND(misc-no-recursion) */

void query_parse(struct query *q, struct bytes text)
{
    struct query_parser p = {q, text, text, .text_bits = q->text_bits};
    buf_init(&q->allocations, BUF_UNBOUNDED);
    buf_init(&p.word, BUF_UNBOUNDED);
    struct clause *c = skip_separators(&p) != 0 ? read_union(&p) : NULL;
    c = c != NULL ? c : parser_add(q, (struct clause){.kind = CLAUSE_OR});
    q->root = c->kind == CLAUSE_AND ? c : parser_add(q, (struct clause){CLAUSE_AND, .child = c});
    if (parser_accept(&p, "=>")) {
        parser_expect(&p, "[");
        parser_read_nearest(&p);
    }
    if (skip_separators(&p) != 0) {
        parser_refuse(&p, "expected the end of the query");
    }
    if (q->clause_count > LIMIT_QUERY_CLAUSES) {
        parser_refuse(&p, "it has too many terms");
    }
    buf_deinit(&p.word);
}

void query_deinit(struct query *q)
{
    void **all = (void *)q->allocations.data;
    for (size_t i = 0; i < q->allocations.size / sizeof all[0]; i++) {
        mem_free(all[i]);
    }
    buf_deinit(&q->allocations);
    omap_deinit(&q->params);
    stemmer_deinit(&q->stemmer);
}
