/* This file judges an extract against a whole query. Nothing else decides what matches. */
#include "model/query/query.h"

struct judging {
    const struct schema *schema;
    struct bytes values;
    struct query_ruler *ruler;
};

static bool is_in_fields(const struct judging *j, const struct clause *c, struct value v)
{
    if (v.field >= j->schema->field_count) {
        return false;
    }
    const struct field *f = &j->schema->fields[v.field];
    return c->field != NULL ? c->field == f : (c->text_bits & f->text_bit) != 0;
}

static bool text_matches(const struct clause *c, struct bytes text)
{
    switch (c->match) {
    case MATCH_PREFIX:
        return bytes_has_prefix(text, c->text);
    case MATCH_PATTERN:
        return search_fits_pattern(c->text, text);
    case MATCH_FUZZY:
        return search_is_near(c->text, text, c->edits);
    case MATCH_WHOLE:
        break;
    }
    return bytes_equal(c->text, text);
}

static bool word_matches(const struct judging *j, const struct clause *c, struct value v)
{
    if (v.kind == VALUE_WORD && text_matches(c, v.bytes)) {
        return true;
    }
    return (v.kind == VALUE_WORD || v.kind == VALUE_STEM) && c->stem.size > 0 &&
           bytes_equal(c->stem, v.bytes) && !field_has(&j->schema->fields[v.field], FIELD_NOSTEM);
}

/* A VALUE_START lies between two texts, so no phrase spans them. */
static bool phrase_begins(const struct clause *word, struct value v, struct bytes rest)
{
    while (word != NULL && v.kind == VALUE_WORD && bytes_equal(word->text, v.bytes)) {
        word = word->next;
        do {
            v.kind = extract_next(&rest, &v) ? v.kind : VALUE_START;
        } while (v.kind == VALUE_STEM);
    }
    return word == NULL;
}

static bool value_matches(const struct judging *j,
                          const struct clause *c,
                          struct value v,
                          struct bytes rest)
{
    switch (c->kind) {
    case CLAUSE_PHRASE:
        return phrase_begins(c->child, v, rest);
    case CLAUSE_WORD:
        return word_matches(j, c, v);
    case CLAUSE_TAG:
        return v.kind == VALUE_TAG && text_matches(c, v.bytes);
    case CLAUSE_RANGE:
        return number_decode(v.bytes) >= c->min && number_decode(v.bytes) <= c->max;
    case CLAUSE_CIRCLE:
        return geo_distance(c->center, point_decode(v.bytes)) <= c->max;
    case CLAUSE_NEAR:
        return (double)j->ruler->distance(j->ruler, &c->measure) <= c->max;
    case CLAUSE_MISSING: /* Any value shows that the field is there. */
    case CLAUSE_AND:
    case CLAUSE_OR:
    case CLAUSE_NOT:
        break;
    }
    return true;
}

static bool any_value_matches(const struct judging *j, const struct clause *c)
{
    struct bytes rest = j->values;
    if (atomic_load_explicit(j->ruler->is_cancelled, memory_order_relaxed)) {
        return false;
    }
    for (struct value v; extract_next(&rest, &v);) {
        if (is_in_fields(j, c, v) && value_matches(j, c, v, rest)) {
            return true;
        }
    }
    return false;
}

/* NOLINTNEXTLINE(misc-no-recursion): LIMIT_QUERY_DEPTH bounds it. */
static bool matches(const struct judging *j, const struct clause *c)
{
    if (c->kind == CLAUSE_AND || c->kind == CLAUSE_OR) {
        bool is_and = c->kind == CLAUSE_AND;
        const struct clause *child = c->child;
        while (child != NULL && matches(j, child) == is_and) {
            child = child->next;
        }
        return (child == NULL) == is_and;
    }
    if (c->kind == CLAUSE_NOT) {
        return !matches(j, c->child);
    }
    return any_value_matches(j, c) != (c->kind == CLAUSE_MISSING);
}

bool query_matches(const struct query *q, struct bytes values, struct query_ruler *ruler)
{
    return matches(&(struct judging){q->schema, values, ruler}, q->root);
}
