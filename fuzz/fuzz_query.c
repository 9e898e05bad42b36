/*
 * Fuzzes the parsers of FT.CREATE, FT.SEARCH and queries. An input has three lines: the arguments
 * of the two commands with tabs between them, and a JSON document. What parses is used on that
 * document, and what does not must have an error.
 */
#include "base/assert.h"
#include "model/query/extractor.h"
#include "model/query/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct bytes take_until(struct bytes *inout_text, char end)
{
    const uint8_t *at =
        inout_text->size > 0 ? memchr(inout_text->data, end, inout_text->size) : NULL;
    struct bytes taken =
        bytes_of(inout_text->data, at != NULL ? (size_t)(at - inout_text->data) : inout_text->size);
    *inout_text = bytes_from(*inout_text, taken.size + (at != NULL ? 1 : 0));
    return taken;
}

static struct search_args take_args(struct bytes *inout_text, struct buf *list, struct error *error)
{
    struct bytes line = take_until(inout_text, '\n');
    do {
        struct bytes arg = take_until(&line, '\t');
        buf_append(list, &arg, sizeof arg);
    } while (line.size > 0);
    return (struct search_args){(const void *)list->data, list->size / sizeof line, error};
}

static float measure(struct query_ruler *ruler, const struct measure *m)
{
    (void)ruler;
    struct vector_shape shape = m->field->shape;
    return vector_distance(shape, m->vector, bytes_of(m->vector, shape.dimensions * sizeof(float)));
}

static void ignore_damage(struct view *view)
{
    (void)view;
}

static void use(struct search_request *r, const struct schema *schema, struct bytes document)
{
    static const struct view_ops ops = {.damaged = ignore_damage};
    static const atomic_bool never;
    struct view view = {.ops = &ops};
    struct search_result result = {&view, bytes_of_text("key"), .distance = 1};
    struct buf out = buf_empty(BUF_UNBOUNDED);
    struct extractor x;
    struct term term;
    result.object = (struct object){.type = OBJECT_TYPE_JSON, .value = document};
    extractor_init(&x, schema);
    extractor_run(&x, &view, result.key, &result.object);
    struct extract e = extract_of(buf_bytes(&x.extract));
    struct bytes rest = e.values;
    for (struct value v; extract_next(&rest, &v);) {
        ensure(!term_of_value(schema, v, &term) || term.size <= TERM_BYTES_MAX);
    }
    (void)query_matches(&r->query, e.values, &(struct query_ruler){measure, &never});
    search_append_rank(&out, r, e.values, result.distance);
    search_append_order(&out, r, e.values, result.distance);
    if (e.state == EXTRACT_DOCUMENT) {
        (void)search_append_content(&out, r, &result, 0, MIB);
    }
    extractor_deinit(&x);
    buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes text = bytes_of(data, size);
    struct error error = {.code = STATUS_OK};
    struct buf created = buf_empty(BUF_UNBOUNDED);
    struct buf searched = buf_empty(BUF_UNBOUNDED);
    struct buf definition = buf_empty(BUF_UNBOUNDED);
    struct search_args args = take_args(&text, &created, &error);
    schema_definition_append(&definition, 1, 0, args.list, args.left);
    struct schema *schema = schema_create(buf_bytes(&definition), &error);
    if (schema != NULL) {
        struct search_request r;
        search_request_parse(&r, schema, take_args(&text, &searched, &error));
        if (error.code == STATUS_OK) {
            use(&r, schema, text);
        }
        search_request_deinit(&r);
    }
    ensure(error.code == STATUS_OK ? schema != NULL : error.text[0] != '\0');
    schema_unref(schema);
    buf_deinit(&created);
    buf_deinit(&searched);
    buf_deinit(&definition);
    return 0;
}
