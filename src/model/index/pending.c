#include "model/index/pending.h"

#include <math.h>

#include "model/query/extractor.h"

struct judging {
    struct view *view;
    struct search_request *request;
    struct query_ruler ruler;
    struct extractor extractor;
    struct buf keys;  /* the changed ones that the index covers, each sized */
    struct omap hits; /* rank and key → the encoded hit */
    struct buf name;
    struct buf order;
    struct buf content;
    struct buf encoded;
    uint64_t total;
    size_t bytes_max;
    bool is_stopped;
};

static bool spend(struct judging *j, uint64_t work)
{
    j->is_stopped = j->is_stopped || !view_spend(j->view, work);
    return !j->is_stopped && j->request->query.error->code == STATUS_OK;
}

static bool note_key(void *ctx, struct bytes key, const struct object *object)
{
    struct judging *j = ctx;
    (void)object;
    if (schema_covers(j->request->query.schema, key)) {
        buf_append_sized(&j->keys, key);
    }
    if (j->keys.size > LIMIT_SEARCH_PENDING_BYTES) {
        (void)search_fail(j->request->query.error,
                          "ERR a transaction may change keys of at most %u bytes in all before it "
                          "searches them",
                          LIMIT_SEARCH_PENDING_BYTES);
    }
    return spend(j, WORK_SEEK);
}

/* Returns no bytes if the key that has just been extracted has no vector in this field. */
static struct bytes floats_of(const struct judging *j, const struct field *field)
{
    struct decoder vectors = decoder_of(buf_bytes(&j->extractor.vectors));
    struct bytes values = extract_of(buf_bytes(&j->extractor.extract)).values;
    for (struct value v; field != NULL && extract_next(&values, &v);) {
        struct bytes floats = v.kind == VALUE_VECTOR ? decode_sized(&vectors) : (struct bytes){0};
        if (v.field == schema_number_of(j->extractor.schema, field)) {
            return floats;
        }
    }
    return (struct bytes){0};
}

static float distance_of(struct query_ruler *ruler, const struct measure *m)
{
    struct bytes floats = floats_of(container_of(ruler, struct judging, ruler), m->field);
    return floats.size > 0 ? vector_distance(m->field->shape, m->vector, floats) : INFINITY;
}

static void add_hit(struct judging *j, const struct search_result *result, struct bytes values)
{
    struct search_request *r = j->request;
    struct omap_item last;
    buf_clear(&j->name, SIZE_MAX);
    buf_clear(&j->order, SIZE_MAX);
    buf_clear(&j->content, SIZE_MAX);
    buf_clear(&j->encoded, SIZE_MAX);
    search_append_rank(&j->name, r, values, result->distance);
    size_t rank_bytes = j->name.size;
    buf_append_bytes(&j->name, result->key);
    if (j->hits.count == search_request_hits_max(r)) {
        if (!omap_last(&j->hits, &last) || bytes_compare(buf_bytes(&j->name), last.key) > 0) {
            return;
        }
        omap_remove(&j->hits, last.key);
    }
    if (search_request_sorts_twice(r)) {
        search_append_order(&j->order, r, values, result->distance);
    }
    struct search_hit hit = {bytes_of(j->name.data, rank_bytes),
                             buf_bytes(&j->order),
                             .key = result->key};
    if (r->has_content) {
        hit.pairs = search_append_content(&j->content, r, result, j->hits.bytes, j->bytes_max);
        hit.content = buf_bytes(&j->content);
    }
    search_hit_append(&j->encoded, &hit);
    omap_put(&j->hits, buf_bytes(&j->name), blob_copy(buf_bytes(&j->encoded)));
}

static void judge(struct judging *j, struct bytes key)
{
    const struct query *q = &j->request->query;
    struct search_result result = {.view = j->view, .key = key};
    enum status status = view_get(j->view, key, &result.object);
    if (status != STATUS_OK) {
        j->is_stopped = status == STATUS_NOT_CACHED;
        return;
    }
    extractor_run(&j->extractor, j->view, key, &result.object);
    struct extract e = extract_of(buf_bytes(&j->extractor.extract));
    if (spend(j, WORK_PAGE + WORK_ITEM * e.values.size) && e.state == EXTRACT_DOCUMENT &&
        (!q->has_nearest || floats_of(j, q->measure.field).size > 0) &&
        query_matches(q, e.values, &j->ruler)) {
        j->total++;
        result.distance = distance_of(&j->ruler, &q->measure);
        add_hit(j, &result, e.values);
    }
}

bool search_judge_pending(struct write_set *changes,
                          struct search_request *request,
                          size_t bytes_max,
                          struct buf *out)
{
    static const atomic_bool never = false;
    const struct schema *schema = request->query.schema;
    struct judging j = {&changes->base, request, {distance_of, &never}, .bytes_max = bytes_max};
    j.keys = j.name = j.order = j.content = j.encoded = buf_empty(BUF_UNBOUNDED);
    extractor_init(&j.extractor, schema);
    write_set_each_key(changes, note_key, &j);
    for (struct decoder d = decoder_of(buf_bytes(&j.keys)); d.rest.size > 0 && spend(&j, 0);) {
        judge(&j, decode_sized(&d));
    }
    search_pending_append(
        out,
        &(struct search_pending){schema->id, buf_bytes(&j.keys), .total = j.total});
    omap_each(item, &j.hits) {
        buf_append_bytes(out, blob_bytes(item.value));
    }
    (void)spend(&j, out->size);
    extractor_deinit(&j.extractor);
    omap_deinit(&j.hits);
    buf_deinit(&j.keys);
    buf_deinit(&j.name);
    buf_deinit(&j.order);
    buf_deinit(&j.content);
    buf_deinit(&j.encoded);
    return !j.is_stopped;
}
