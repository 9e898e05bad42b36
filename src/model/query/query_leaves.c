/* This file parses the clauses that test one field. A parameter is only ever a value of one. */
#include <math.h>

#include "base/decimal_double.h"
#include "base/mem.h"
#include "model/query/query_parser.h"

#define FUZZY_EDITS_MAX 3u

static void *allocate(struct query *q, size_t size)
{
    void *memory = mem_alloc_zero(size + 1);
    buf_append(&q->allocations, (const void *)&memory, sizeof memory);
    return memory;
}

static struct bytes keep(struct query *q, struct bytes text)
{
    return bytes_copy(allocate(q, text.size), text);
}

struct clause *parser_add(struct query *q, struct clause clause)
{
    struct clause *c = allocate(q, sizeof clause);
    *c = clause;
    q->clause_count++;
    return c;
}

static bool is_good(const struct query_parser *p)
{
    return p->q->error->code == STATUS_OK && p->q->clause_count <= LIMIT_QUERY_CLAUSES;
}

/* Takes bytes up to one of `ends`, or to a separator if that is NULL, without their backslashes. */
static void take_until(struct query_parser *p, const char *ends)
{
    buf_clear(&p->word, SIZE_MAX);
    (void)buf_reserve(&p->word, 1);
    while (p->rest.size > 0 &&
           (ends != NULL ? parser_peek(p) == 0 || strchr(ends, parser_peek(p)) == NULL
                         : search_separator_size(p->rest) == 0)) {
        p->rest = bytes_from(p->rest, parser_peek(p) == '\\' && p->rest.size > 1 ? 1 : 0);
        buf_append_u8(&p->word, parser_peek(p));
        p->rest = bytes_from(p->rest, 1);
    }
}

struct bytes parser_take_name(struct query_parser *p)
{
    (void)parser_accept(p, "");
    take_until(p, NULL);
    if (p->word.size == 0) {
        parser_refuse(p, "expected a name");
    }
    return buf_bytes(&p->word);
}

const struct field *parser_take_field(struct query_parser *p)
{
    size_t offset = p->text.size - p->rest.size;
    struct bytes name = parser_take_name(p);
    const struct field *f = schema_find(p->q->schema, name);
    if (f == NULL || field_has(f, FIELD_NOINDEX)) {
        (void)search_fail(p->q->error,
                          "ERR %s at offset %zu near %.*s",
                          f == NULL ? "Unknown field" : "A field with NOINDEX",
                          offset,
                          SEARCH_QUOTE(name));
        parser_refuse(p, "");
        return NULL;
    }
    return f;
}

/* A parameter may be named many times, and each is copied. So it counts by its size. */
struct bytes parser_take_param(struct query_parser *p)
{
    const struct bytes *value = omap_get_pointer(&p->q->params, parser_take_name(p));
    if (value == NULL) {
        parser_refuse(p, "No such parameter");
        return bytes_of_text("");
    }
    p->q->clause_count += (uint32_t)(value->size / (LIMIT_SEARCH_BYTES / LIMIT_QUERY_CLAUSES));
    return *value;
}

/* ---- words and tags -------------------------------------------------------------------------- */

/* Appends text to a pattern, in which it stands for itself but for the characters in `wild`. */
static void append_escaped(struct buf *pattern, struct bytes text, const char *wild)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c != 0 && strchr("*?[\\", c) != NULL && strchr(wild, c) == NULL) {
            buf_append_u8(pattern, '\\');
        }
        buf_append_u8(pattern, c);
    }
}

/* Gives a clause the text in p->word, with stars on its sides or wildcards within it. */
static void set_text(struct query_parser *p,
                     struct clause *c,
                     bool has_front,
                     bool has_back,
                     const char *wild)
{
    struct bytes text = buf_bytes(&p->word);
    if (!has_front && wild[0] == '\0') {
        c->match = has_back ? MATCH_PREFIX : MATCH_WHOLE;
        c->text = keep(p->q, text);
        return;
    }
    struct buf pattern = buf_empty(BUF_UNBOUNDED);
    buf_append_text(&pattern, has_front ? "*" : "");
    append_escaped(&pattern, text, wild);
    buf_append_text(&pattern, has_back ? "*" : "");
    if (text.size > LIMIT_PATTERN_BYTES) {
        parser_refuse(p, "the pattern is too long");
    }
    c->match = MATCH_PATTERN;
    c->text = keep(p->q, buf_bytes(&pattern));
    buf_deinit(&pattern);
}

static void take_param_as_word(struct query_parser *p)
{
    struct bytes value = parser_take_param(p);
    buf_clear(&p->word, SIZE_MAX);
    buf_append_bytes(&p->word, value);
}

/* Takes what follows w' or a quote. */
static void take_quoted(struct query_parser *p, const char *quote)
{
    take_until(p, quote);
    parser_expect(p, quote);
}

/* Takes bytes only if they follow without a blank. */
static bool accept_here(struct query_parser *p, const char *text)
{
    return parser_peek(p) > ' ' && parser_accept(p, text);
}

static struct clause *read_tag(struct query_parser *p, const struct field *f)
{
    struct clause *c = parser_add(p->q, (struct clause){CLAUSE_TAG, .field = f});
    bool is_pattern = parser_accept(p, "w'");
    bool has_front = !is_pattern && parser_accept(p, "*");
    const char *quote = is_pattern ? "'" : parser_quote(p);
    if (is_pattern || (quote != NULL && parser_accept(p, quote))) {
        take_quoted(p, quote);
    } else if (parser_accept(p, "$")) {
        take_param_as_word(p);
    } else {
        take_until(p, "|}*");
        if (search_trim(buf_bytes(&p->word)).size == 0) {
            parser_refuse(p, "expected a tag");
        }
    }
    bool has_back = parser_accept(p, "*");
    struct bytes trimmed = search_trim(buf_bytes(&p->word));
    if (!has_front && !has_back && trimmed.size < p->word.size) {
        memmove(p->word.data, trimmed.data, trimmed.size);
        p->word.size = trimmed.size;
    }
    if (!field_has(f, FIELD_CASESENSITIVE)) {
        search_fold(&p->word, 0);
    }
    set_text(p, c, has_front, has_back, is_pattern ? "*?" : "");
    return c;
}

struct clause *parser_read_tags(struct query_parser *p, const struct field *f)
{
    parser_expect(p, "{");
    struct clause *first = read_tag(p, f);
    for (struct clause *last = first; is_good(p) && parser_accept(p, "|"); last = last->next) {
        last->next = read_tag(p, f);
    }
    if (p->q->clause_count > LIMIT_QUERY_CLAUSES) {
        parser_refuse(p, "it has too many terms");
    }
    parser_expect(p, "}");
    return first->next == NULL ? first
                               : parser_add(p->q, (struct clause){CLAUSE_OR, .child = first});
}

static void take_word(struct query_parser *p)
{
    if (accept_here(p, "$")) {
        take_param_as_word(p);
        search_fold(&p->word, 0);
        return;
    }
    search_take_word(&p->rest, &p->word);
    if (p->word.size == 0) {
        parser_refuse(p, "expected a word");
    }
}

struct clause *parser_read_word(struct query_parser *p)
{
    struct query *q = p->q;
    struct clause c = {CLAUSE_WORD, .text_bits = p->text_bits};
    if (q->dialect > 1 && parser_accept(p, "w'")) {
        take_quoted(p, "'");
        search_fold(&p->word, 0);
        set_text(p, &c, false, false, "*?");
        return parser_add(q, c);
    }
    while (c.edits < FUZZY_EDITS_MAX && accept_here(p, "%")) {
        c.edits++;
    }
    bool has_front = c.edits == 0 && accept_here(p, "*");
    take_word(p);
    for (unsigned i = 0; i < c.edits; i++) {
        parser_expect(p, "%");
    }
    bool has_back = c.edits == 0 && accept_here(p, "*");
    bool is_plain = c.edits == 0 && !has_front && !has_back;
    if (is_plain && omap_has(&q->schema->stopwords, buf_bytes(&p->word))) {
        return NULL;
    }
    set_text(p, &c, has_front, has_back, "");
    c.match = c.edits > 0 ? MATCH_FUZZY : c.match;
    if (is_plain && !q->is_verbatim && c.text.size <= SEARCH_WORD_BYTES) {
        c.stem = keep(q, stemmer_stem(&q->stemmer, c.text));
    }
    return parser_add(q, c);
}

struct clause *parser_read_phrase(struct query_parser *p, const char *quote)
{
    struct clause phrase = {CLAUSE_PHRASE, .text_bits = p->text_bits};
    struct clause word = {CLAUSE_WORD, .text_bits = p->text_bits};
    struct clause **end = &phrase.child;
    parser_expect(p, quote);
    if (accept_here(p, quote)) {
        return parser_add(p->q, word); /* Only a field with INDEXEMPTY has the empty word. */
    }
    while (is_good(p) && p->rest.size > 0 && parser_peek(p) != (uint8_t)quote[0]) {
        size_t size = search_separator_size(p->rest);
        if (size > 0) {
            p->rest = bytes_from(p->rest, size);
            continue;
        }
        search_take_word(&p->rest, &p->word);
        if (p->word.size > 0 && !omap_has(&p->q->schema->stopwords, buf_bytes(&p->word))) {
            word.text = keep(p->q, buf_bytes(&p->word));
            *end = parser_add(p->q, word);
            end = &(*end)->next;
        }
    }
    parser_expect(p, quote);
    return phrase.child != NULL && phrase.child->next != NULL ? parser_add(p->q, phrase)
                                                              : phrase.child;
}

/* ---- numbers and places ---------------------------------------------------------------------- */

/* Takes a parameter, or all up to a blank or a bracket. It is valid until the next call. */
static struct bytes take_value(struct query_parser *p)
{
    (void)parser_accept(p, ",");
    if (parser_accept(p, "$")) {
        return parser_take_param(p);
    }
    take_until(p, " \t\r\n,;|()[]{}=");
    return buf_bytes(&p->word);
}

static bool read_number(struct bytes text, double *out_number)
{
    return decimal_read_double((const char *)text.data, text.size, out_number);
}

static double take_number(struct query_parser *p)
{
    double number = 0;
    struct bytes before = p->rest;
    if (!read_number(take_value(p), &number)) {
        p->rest = before;
        parser_refuse(p, "expected a number");
    }
    return number;
}

/* Returns the first number within an open end. Nothing lies beyond an infinity. */
static double step_in(double end, double towards)
{
    return end == towards ? (double)NAN : nextafter(end, towards);
}

static double take_end(struct query_parser *p, double towards)
{
    (void)parser_accept(p, ",");
    bool is_open = parser_accept(p, "(");
    double number = take_number(p);
    return is_open ? step_in(number, towards) : number;
}

struct clause *parser_read_comparison(struct query_parser *p, const struct field *f)
{
    struct clause c = {CLAUSE_RANGE, .field = f, .min = -(double)INFINITY, .max = (double)INFINITY};
    bool is_unequal = parser_accept(p, "!=");
    if (is_unequal || parser_accept(p, "==")) {
        c.min = c.max = take_number(p);
    } else if (parser_accept(p, ">")) {
        c.min = accept_here(p, "=") ? take_number(p) : step_in(take_number(p), c.max);
    } else if (parser_accept(p, "<")) {
        c.max = accept_here(p, "=") ? take_number(p) : step_in(take_number(p), c.min);
    } else {
        parser_refuse(p, "expected a colon or a comparison");
    }
    struct clause *range = parser_add(p->q, c);
    return is_unequal ? parser_add(p->q, (struct clause){CLAUSE_NOT, .child = range}) : range;
}

/* Returns what is wrong with the circle, or NULL. */
static const char *finish_circle(struct clause *c, struct bytes unit)
{
    c->max *= geo_meters_of(unit);
    if (geo_meters_of(unit) == 0) {
        return "expected m, km, ft or mi";
    }
    return geo_is_on_earth(c->center) && c->max >= 0 ? NULL : "no such circle lies on the earth";
}

/* ---- vectors --------------------------------------------------------------------------------- */

static struct measure take_vector(struct query_parser *p, const struct field *f)
{
    parser_expect(p, "$");
    struct bytes blob = parser_take_param(p);
    if (blob.size != vector_blob_bytes(f->shape)) {
        (void)search_fail(p->q->error,
                          "ERR the query's vector has %zu bytes, but those of the field have %zu",
                          blob.size,
                          vector_blob_bytes(f->shape));
        parser_refuse(p, "");
        return (struct measure){0};
    }
    float *floats = allocate(p->q, f->shape.dimensions * sizeof(float));
    vector_decode(f->shape, blob, floats);
    if (!vector_prepare(f->shape, floats)) {
        parser_refuse(p, "the vector has a number that is not finite");
    }
    return (struct measure){f, floats, {0}};
}

/* These only tune an approximate search, or weigh scores. No result depends on them here. */
static bool is_without_effect(struct bytes name)
{
    static const char *const names[] =
        {"EF_RUNTIME", "EPSILON", "HYBRID_POLICY", "BATCH_SIZE", "SHARD_K_RATIO", "WEIGHT"};
    size_t i = 0;
    while (i < COUNT_OF(names) && !bytes_equal_nocase(name, names[i])) {
        i++;
    }
    return i < COUNT_OF(names);
}

static void name_distance(struct query_parser *p, struct measure *m)
{
    struct query *q = p->q;
    m->name = keep(q, take_value(p));
    if (m->name.size == 0 || schema_find(q->schema, m->name) != NULL) {
        parser_refuse(p, "a distance needs a name that no field has");
    } else if (m != &q->measure && q->measure.field != NULL) {
        parser_refuse(p, "a query can yield only one distance");
    }
    q->measure = *m;
}

void parser_read_attributes(struct query_parser *p, struct measure *m)
{
    while (is_good(p) && parser_accept(p, "$")) {
        struct bytes name = parser_take_name(p);
        bool is_name = m != NULL && bytes_equal_nocase(name, "YIELD_DISTANCE_AS");
        if (!is_name && !is_without_effect(name)) {
            parser_refuse(
                p,
                "this attribute is not supported; a phrase in quotes finds adjacent words");
        }
        parser_expect(p, ":");
        if (is_name) {
            name_distance(p, m);
        } else {
            (void)take_value(p);
        }
        (void)parser_accept(p, ";");
    }
    parser_expect(p, "}");
}

void parser_read_nearest(struct query_parser *p)
{
    struct query *q = p->q;
    int64_t count = 0;
    if (q->measure.field != NULL) {
        parser_refuse(p, "a query can yield only one distance");
    }
    if (!parser_accept(p, "KNN") || !bytes_to_i64(take_value(p), &count) || count < 0) {
        parser_refuse(p, "expected KNN and a count");
    }
    parser_expect(p, "@");
    const struct field *f = parser_take_field(p);
    if (f == NULL || f->kind != FIELD_VECTOR) {
        parser_refuse(p, "KNN needs a VECTOR field");
        return;
    }
    q->has_nearest = true;
    q->nearest = (uint64_t)count;
    q->measure = take_vector(p, f);
    buf_clear(&p->word, SIZE_MAX);
    buf_append_text(&p->word, "__");
    buf_append_bytes(&p->word, f->name);
    buf_append_text(&p->word, "_score");
    q->measure.name = keep(q, buf_bytes(&p->word));
    while (is_good(p) && !parser_accept(p, "]")) {
        struct bytes name = parser_take_name(p);
        if (bytes_equal_nocase(name, "AS")) {
            name_distance(p, &q->measure);
        } else if (is_without_effect(name)) {
            (void)take_value(p);
        } else {
            parser_refuse(p, "KNN has no such option");
        }
    }
    if (parser_accept(p, "=>")) {
        parser_expect(p, "{");
        parser_read_attributes(p, &q->measure);
    }
}

struct clause *parser_read_brackets(struct query_parser *p, const struct field *f)
{
    struct clause c = {CLAUSE_RANGE, .field = f};
    parser_expect(p, "[");
    if (f->kind == FIELD_NUMERIC) {
        c.max = c.min = take_end(p, (double)INFINITY);
        if (parser_accept(p, "]")) {
            return parser_add(p->q, c);
        }
        c.max = take_end(p, -(double)INFINITY);
    } else if (f->kind == FIELD_GEO) {
        c.kind = CLAUSE_CIRCLE;
        c.center.longitude = take_number(p);
        c.center.latitude = take_number(p);
        c.max = take_number(p);
        const char *problem = finish_circle(&c, take_value(p));
        if (problem != NULL) {
            parser_refuse(p, problem);
        }
    } else {
        c.kind = CLAUSE_NEAR;
        if (!parser_accept(p, "VECTOR_RANGE")) {
            parser_refuse(p, "expected VECTOR_RANGE");
        }
        c.max = take_number(p);
        c.measure = take_vector(p, f);
    }
    parser_expect(p, "]");
    return parser_add(p->q, c);
}

/* ---- the options FILTER and GEOFILTER -------------------------------------------------------- */

static const struct field *take_field_of(struct query *q,
                                         struct search_args *a,
                                         enum field_kind kind)
{
    struct bytes name = search_take(a, "a filter");
    const struct field *f = schema_find(q->schema, name);
    if (f == NULL || f->kind != kind || field_has(f, FIELD_NOINDEX)) {
        (void)search_fail(a->error,
                          "ERR '%.*s' is no indexed %s field",
                          SEARCH_QUOTE(name),
                          field_kind_names[kind]);
    }
    return f;
}

static void add_filter(struct query *q, struct clause c)
{
    c.next = q->root->child;
    q->root->child = parser_add(q, c);
    if (q->clause_count > LIMIT_QUERY_CLAUSES) {
        (void)search_fail(q->error, "ERR the query has too many terms");
    }
}

static double take_end_of(struct search_args *a, double towards)
{
    struct bytes text = search_take(a, "FILTER");
    bool is_open = bytes_has_prefix(text, bytes_of_text("("));
    double number = 0;
    if (!read_number(bytes_from(text, is_open ? 1 : 0), &number)) {
        (void)search_fail(a->error, "ERR FILTER needs two numbers");
    }
    return is_open ? step_in(number, towards) : number;
}

void query_add_range(struct query *q, struct search_args *a)
{
    struct clause c = {CLAUSE_RANGE, .field = take_field_of(q, a, FIELD_NUMERIC)};
    c.min = take_end_of(a, (double)INFINITY);
    c.max = take_end_of(a, -(double)INFINITY);
    add_filter(q, c);
}

void query_add_circle(struct query *q, struct search_args *a)
{
    struct clause c = {CLAUSE_CIRCLE, .field = take_field_of(q, a, FIELD_GEO)};
    c.center.longitude = search_take_number(a, "GEOFILTER");
    c.center.latitude = search_take_number(a, "GEOFILTER");
    c.max = search_take_number(a, "GEOFILTER");
    const char *problem = finish_circle(&c, search_take(a, "GEOFILTER"));
    if (problem != NULL) {
        (void)search_fail(a->error, "ERR GEOFILTER: %s", problem);
    }
    add_filter(q, c);
}
