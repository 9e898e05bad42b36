#include "model/query/request.h"

#include <inttypes.h>
#include <math.h>

#include "base/mem.h"

#define COUNT_DEFAULT 10u
#define DIALECT_MAX 4u
#define NO_SCORES "results are not scored by relevance; use SORTBY"

static const struct search_refusal refusals[] = {
    {"WITHSCORES", NO_SCORES},
    {"SCORER", NO_SCORES},
    {"EXPLAINSCORE", NO_SCORES},
    {"WITHPAYLOADS", "RETURN that field instead"},
    {"PAYLOAD", NO_SCORES},
    {"WITHSORTKEYS", "RETURN that field instead"},
    {"HIGHLIGHT", "mark the words in the application"},
    {"SUMMARIZE", "shorten the text in the application"},
    {"SLOP", "a phrase in quotes finds adjacent words"},
    {"INORDER", "a phrase in quotes finds words in their order"},
    {"INKEYS", "give the documents a TAG field with their id"},
    {"NOSTOPWORDS", "create the index with STOPWORDS 0"},
    {"EXPANDER", "words match by their stems, unless the search is VERBATIM"},
    {"TIMEOUT", "a search is whole or fails, within --request-timeout"},
    {NULL, NULL},
};

/* ---- options --------------------------------------------------------------------------------- */

/* These refer to the query, which can be parsed only when all other options are known. */
struct later_options {
    struct search_args returned;
    struct bytes sorted_by;
    struct buf filters; /* a struct search_args for each FILTER and GEOFILTER */
};

static void read_params(struct query *q, struct search_args list)
{
    while (search_has_more(&list)) {
        struct bytes name = search_take(&list, "PARAMS");
        if (omap_has(&q->params, name)) {
            (void)search_fail(list.error, "ERR Duplicate parameter '%.*s'", SEARCH_QUOTE(name));
        }
        omap_put_pointer(&q->params, name, list.list);
        (void)search_take(&list, "PARAMS");
    }
}

static void read_text_fields(struct query *q, struct search_args list)
{
    q->text_bits = 0;
    while (search_has_more(&list)) {
        struct bytes name = search_take(&list, "INFIELDS");
        const struct field *f = schema_find(q->schema, name);
        if (f == NULL || f->kind != FIELD_TEXT) {
            (void)search_fail(list.error, "ERR '%.*s' is no TEXT field", SEARCH_QUOTE(name));
            return;
        }
        q->text_bits |= f->text_bit;
    }
}

/* Returns false if the next argument is no option of the query itself. */
static bool read_query_option(struct query *q, struct search_args *a)
{
    if (search_accept(a, "PARAMS")) {
        read_params(q, search_take_list(a, "PARAMS", 2u * (uint64_t)LIMIT_QUERY_CLAUSES));
    } else if (search_accept(a, "DIALECT")) {
        q->dialect = (unsigned)search_take_count(a, "DIALECT", DIALECT_MAX);
    } else if (search_accept(a, "VERBATIM")) {
        q->is_verbatim = true;
    } else if (search_accept(a, "INFIELDS")) {
        read_text_fields(q, search_take_list(a, "INFIELDS", LIMIT_INDEX_FIELDS));
    } else if (search_accept(a, "LANGUAGE")) {
        struct bytes name = search_take(a, "LANGUAGE");
        if ((q->stemmer.language = search_find_language(name)) == NULL) {
            (void)search_fail(a->error, "ERR there is no stemmer for '%.*s'", SEARCH_QUOTE(name));
        }
    } else {
        return false;
    }
    return true;
}

static void put_filter_off(struct later_options *later, struct search_args *a)
{
    size_t count = bytes_equal_nocase(a->list[0], "FILTER") ? 4 : 6;
    buf_append(&later->filters, a, sizeof *a);
    while (count-- > 0) {
        (void)search_take(a, "a filter");
    }
}

static void read_option(struct search_request *r,
                        struct search_args *a,
                        struct later_options *later)
{
    if (search_accept(a, "NOCONTENT")) {
        r->has_content = false;
    } else if (search_accept(a, "RETURN")) {
        r->has_return = true;
        later->returned = search_take_list(a, "RETURN", 3u * (uint64_t)LIMIT_INDEX_FIELDS);
    } else if (search_accept(a, "SORTBY")) {
        later->sorted_by = search_take(a, "SORTBY");
        r->is_descending = !search_accept(a, "ASC") && search_accept(a, "DESC");
    } else if (search_accept(a, "LIMIT")) {
        r->offset = search_take_count(a, "LIMIT", INT64_MAX);
        r->count = search_take_count(a, "LIMIT", INT64_MAX);
    } else if (bytes_equal_nocase(a->list[0], "FILTER") ||
               bytes_equal_nocase(a->list[0], "GEOFILTER")) {
        put_filter_off(later, a);
    } else if (!read_query_option(&r->query, a) && !search_accept(a, "WITHCOUNT")) {
        search_refuse(a, refusals);
    }
}

static bool is_distance(const struct search_request *r, struct bytes name)
{
    return r->query.measure.field != NULL && bytes_equal(name, r->query.measure.name);
}

static void find_order(struct search_request *r, struct bytes name)
{
    name = bytes_from(name, bytes_has_prefix(name, bytes_of_text("@")) ? 1 : 0);
    r->sorts_by_distance = is_distance(r, name);
    r->sorted_by = r->sorts_by_distance ? NULL : schema_find(r->query.schema, name);
    if (!r->sorts_by_distance && r->sorted_by == NULL) {
        (void)search_fail(r->query.error,
                          "ERR Property `%.*s` not loaded nor in schema",
                          SEARCH_QUOTE(name));
    } else if (r->sorted_by != NULL && r->sorted_by->kind >= FIELD_GEO) {
        (void)search_fail(r->query.error, "ERR points and vectors have no order");
    }
}

/* A JSON document has no member that a name alone could mean, so such a name returns nothing. */
static void read_returned(struct search_request *r, struct search_args list)
{
    const struct schema *s = r->query.schema;
    r->has_content = r->has_content && list.left > 0;
    r->returned = mem_alloc_zero((list.left + 1) * sizeof r->returned[0]);
    while (search_has_more(&list)) {
        struct bytes wanted = search_take(&list, "RETURN");
        const struct field *f = schema_find(s, wanted);
        struct returned one = {.identifier = f != NULL ? f->identifier : wanted};
        one.name = search_accept(&list, "AS") ? search_take(&list, "AS") : wanted;
        one.is_distance = is_distance(r, wanted);
        if (s->type == OBJECT_TYPE_JSON && !one.is_distance) {
            struct json_job job;
            if (f == NULL && !bytes_has_prefix(wanted, bytes_of_text("$"))) {
                continue;
            }
            json_job_init(&job, 0);
            json_path_parse(&job, one.identifier, &one.path);
            if (!json_is_good(&job)) {
                (void)search_fail(list.error, "%s '%.*s'", job.error, SEARCH_QUOTE(wanted));
            }
        }
        r->returned[r->returned_count++] = one;
    }
}

static void read_later(struct search_request *r, const struct later_options *later)
{
    struct search_args *filters = (void *)later->filters.data;
    for (size_t i = 0; i < later->filters.size / sizeof *filters; i++) {
        if (search_accept(&filters[i], "FILTER")) {
            query_add_range(&r->query, &filters[i]);
        } else if (search_accept(&filters[i], "GEOFILTER")) {
            query_add_circle(&r->query, &filters[i]);
        }
    }
    if (later->sorted_by.data != NULL) {
        find_order(r, later->sorted_by);
    }
    if (r->has_return) {
        read_returned(r, later->returned);
    }
}

void search_request_parse(struct search_request *r,
                          const struct schema *schema,
                          struct search_args a)
{
    struct later_options later = {.filters = buf_empty(BUF_UNBOUNDED)};
    struct bytes text = search_take(&a, "FT.SEARCH");
    *r = (struct search_request){
        .query = {schema,
                  a.error,
                  .text_bits = UINT64_MAX,
                  .stemmer.language = schema->language,
                  .dialect = 1},
        .count = COUNT_DEFAULT,
        .has_content = true,
    };
    while (search_has_more(&a)) {
        read_option(r, &a, &later);
    }
    if (r->query.dialect == 0) {
        (void)search_fail(a.error, "ERR DIALECT needs an integer from 1 to %u", DIALECT_MAX);
    }
    if (a.error->code == STATUS_OK) {
        query_parse(&r->query, text);
    }
    if (a.error->code == STATUS_OK) {
        read_later(r, &later);
    }
    buf_deinit(&later.filters);
}

void search_request_deinit(struct search_request *r)
{
    for (size_t i = 0; i < r->returned_count; i++) {
        json_path_deinit(&r->returned[i].path);
    }
    mem_free(r->returned);
    query_deinit(&r->query);
}

/* ---- the order of hits ----------------------------------------------------------------------- */

uint64_t search_request_hits_wanted(const struct search_request *r)
{
    uint64_t end = r->count > 0 ? r->offset + r->count : 0;
    if (!r->query.has_nearest) {
        return end;
    }
    return search_request_sorts_twice(r) && end > 0 ? r->query.nearest : MIN(r->query.nearest, end);
}

/* Returns false if the document lacks the field. A text is followed by a zero, and has no other. */
static bool append_value(struct buf *out, const struct search_request *r, struct bytes values)
{
    uint16_t field = schema_number_of(r->query.schema, r->sorted_by);
    for (struct value v; extract_next(&values, &v);) {
        if (v.field != field) {
            continue;
        }
        for (size_t i = 0; i < v.bytes.size; i++) {
            buf_append_u8(out, v.kind == VALUE_NUMBER || v.bytes.data[i] > 0 ? v.bytes.data[i] : 1);
        }
        buf_append_u8(out, 0);
        return true;
    }
    return false;
}

/* Documents without the value come last in both directions. */
void search_append_order(struct buf *out,
                         const struct search_request *r,
                         struct bytes values,
                         float distance)
{
    uint8_t room[NUMBER_BYTES];
    size_t start = out->size;
    bool has_value = r->sorts_by_distance && !isinf(distance);
    buf_append_u8(out, 0);
    if (has_value) {
        buf_append_bytes(out, number_encode((double)distance, room));
    } else if (r->sorted_by != NULL) {
        has_value = append_value(out, r, values);
    }
    out->data[start] = has_value ? 0 : 1;
    for (size_t i = start + 1; r->is_descending && i < out->size; i++) {
        out->data[i] ^= UINT8_MAX;
    }
}

void search_append_rank(struct buf *out,
                        const struct search_request *r,
                        struct bytes values,
                        float distance)
{
    uint8_t room[NUMBER_BYTES];
    if (r->query.has_nearest) {
        buf_append_bytes(out, number_encode((double)distance, room));
    } else {
        search_append_order(out, r, values, distance);
    }
}
