/*
 * This file runs a search on a worker. Its candidates come from postings, from a scan of vectors or
 * from all extracts. Each is judged and counted, and the best so far are kept as hits.
 */
#include <math.h>

#include "model/index/internal.h"

/* Reading one key's extract and vectors takes about as long as measuring so many cached vectors. */
#define LOOKUP_VECTORS 32u
/* A shorter extract has so few terms that it may be read for each of them. */
#define LONG_EXTRACT_BYTES 512u

struct finding {
    struct index_job *job;
    struct search_order order;
    struct search_request request;
    struct query_ruler ruler;
    struct bytes key;              /* of the candidate */
    const struct measure *scanned; /* by a scan of vectors; else NULL */
    double radius;                 /* of that scan, unless it is for KNN */
    const float *measured;         /* the vector to which the candidate has `distance`, or NULL */
    float distance;
    struct omap hits; /* rank and key → struct kept */
    uint64_t hits_max;
    float worst; /* the distance of the last hit, once there are hits_max */
    uint64_t total;
    struct omap judged;  /* keys with a long extract, of which a second posting has come */
    struct omap skipped; /* keys that the searching transaction has changed */
    struct buf name;
    bool goes_on;
};

struct kept {
    size_t rank_bytes;
    float distance;
};

/* ---- one candidate --------------------------------------------------------------------------- */

static float distance_of(struct query_ruler *ruler, const struct measure *m)
{
    struct finding *f = container_of(ruler, struct finding, ruler);
    struct index_job *job = f->job;
    if (m->vector != f->measured) {
        uint16_t field = schema_number_of(job->schema, m->field);
        struct blob *row =
            index_read(&job->reader, index_row_of_vectors(&f->name, job->number, f->key, field));
        struct decoder d = decoder_of(row != NULL ? blob_bytes(row) : (struct bytes){0});
        (void)decode_u64(&d);
        f->measured = m->vector;
        f->distance = vector_distance(m->field->shape, m->vector, d.rest);
        blob_unref(row);
    }
    return f->distance;
}

static void add_hit(struct finding *f, struct bytes values, float distance)
{
    struct omap_item last;
    struct kept kept = {.distance = distance};
    if (omap_has(&f->skipped, f->key)) {
        return;
    }
    f->total++;
    if (f->hits_max == 0) {
        return;
    }
    buf_clear(&f->name, SIZE_MAX);
    search_append_rank(&f->name, &f->request, values, distance);
    kept.rank_bytes = f->name.size;
    buf_append_bytes(&f->name, f->key);
    if (f->hits.count == f->hits_max && omap_last(&f->hits, &last)) {
        if (bytes_compare(buf_bytes(&f->name), last.key) > 0) {
            return;
        }
        omap_remove(&f->hits, last.key);
    }
    omap_put(&f->hits, buf_bytes(&f->name), blob_copy(bytes_of(&kept, sizeof kept)));
    if (f->hits.count == f->hits_max && omap_last(&f->hits, &last)) {
        memcpy(&kept, last.value->data, sizeof kept);
        f->worst = kept.distance;
    }
    if (f->hits.bytes > f->job->question.bytes_max) {
        f->goes_on = search_fail(f->request.query.error,
                                 "ERR the keys of the results are too long in all; lower LIMIT");
    }
}

static bool has_field(struct bytes values, uint16_t field)
{
    struct value v;
    while (extract_next(&values, &v)) {
        if (v.field == field) {
            return true;
        }
    }
    return false;
}

static void judge(struct finding *f, struct extract e)
{
    const struct query *q = &f->request.query;
    if (e.state != EXTRACT_DOCUMENT || !query_matches(q, e.values, &f->ruler)) {
        return;
    }
    bool has_vector = q->measure.field != NULL &&
                      has_field(e.values, schema_number_of(q->schema, q->measure.field));
    if (has_vector || !q->has_nearest) {
        add_hit(f, e.values, has_vector ? distance_of(&f->ruler, &q->measure) : INFINITY);
    }
}

/* Returns NULL if the key is gone. */
static struct blob *read_visible(struct index_job *job, struct bytes key, struct object *out_object)
{
    struct blob *row = index_read_object(&job->reader, key, out_object);
    if (row != NULL && (object_is_expired(out_object, job->question.due_ms) ||
                        out_object->type != job->schema->type)) {
        blob_unref(row);
        return NULL;
    }
    if (row != NULL) {
        object_hide_due_fields(out_object, job->question.due_ms);
    }
    return row;
}

/* A standby expires nothing, so what is left of the key is extracted anew. */
static void judge_remains(struct finding *f)
{
    struct extractor x;
    struct object object;
    struct blob *row = read_visible(f->job, f->key, &object);
    if (row != NULL) {
        extractor_init(&x, f->job->schema);
        extractor_run(&x, &f->job->reader.view, f->key, &object);
        judge(f, extract_of(buf_bytes(&x.extract)));
        extractor_deinit(&x);
    }
    blob_unref(row);
}

/* The loss of a field may also make a key match, so each due candidate counts (INDEX-4). */
static void consider(struct finding *f, struct extract e)
{
    if (e.state != EXTRACT_DOCUMENT || !expiry_has_come(e.due_ms, f->job->question.due_ms)) {
        judge(f, e);
    } else if (f->job->question.hides_due) {
        judge_remains(f);
    } else {
        f->goes_on = job_note_due(f->job, f->key);
    }
}

static void begin_candidate(struct finding *f, struct bytes key)
{
    f->key = key;
    f->measured = NULL;
}

/* ---- the three sources ----------------------------------------------------------------------- */

/* Returns true if hits are in the order of their keys, and each candidate that matches counts. */
static bool is_plain(const struct finding *f)
{
    return !f->job->question.has_expiring && f->request.sorted_by == NULL &&
           f->request.query.measure.field == NULL;
}

/* Returns true if the query is one tag, whose postings are just its matches. */
static bool is_one_tag(const struct clause *c)
{
    return c != NULL && c->next == NULL && c->kind == CLAUSE_TAG && c->match == MATCH_WHOLE &&
           c->text.size < TERM_TEXT_BYTES && memchr(c->text.data, 0, c->text.size) == NULL &&
           memchr(c->text.data, 1, c->text.size) == NULL;
}

static void take_posting(struct finding *f, struct bytes ranges, struct omap_item row)
{
    struct index_job *job = f->job;
    struct bytes term = bytes_of(row.key.data + INDEX_ROW_PREFIX_BYTES,
                                 row.key.size - INDEX_ROW_PREFIX_BYTES - f->key.size);
    if (omap_has(&f->judged, f->key)) {
        return;
    }
    struct blob *stored = index_read_extract(&job->reader, job->number, f->key);
    struct extract e = extract_of(stored != NULL ? blob_bytes(stored) : (struct bytes){0});
    if (plan_is_first_term(job->schema, ranges, e.values, term)) {
        consider(f, e);
    } else if (e.values.size >= LONG_EXTRACT_BYTES && f->judged.bytes < job->question.bytes_max) {
        omap_put(&f->judged, f->key, NULL);
    }
    blob_unref(stored);
}

static void scan_postings(struct finding *f, struct store_cursor *c, struct bytes ranges)
{
    const struct term_range *list = (const void *)ranges.data;
    bool needs_extracts = !is_plain(f) || !is_one_tag(f->request.query.root->child);
    struct omap_item row;
    for (size_t i = 0; i < ranges.size / sizeof *list && f->goes_on; i++) {
        plan_seek(f->job, c, &list[i]);
        while (f->goes_on && index_cursor_next(&f->job->reader, c, &row)) {
            begin_candidate(f, index_row_client_key(row));
            if (job_has_key(f->job, f->key) && needs_extracts) {
                take_posting(f, ranges, row);
            } else if (job_has_key(f->job, f->key)) {
                add_hit(f, (struct bytes){0}, INFINITY);
            }
        }
    }
}

/* Returns the number of the group's documents that are not skipped. */
static uint64_t count_documents(struct finding *f)
{
    uint64_t count = f->job->documents;
    omap_each(item, &f->skipped) {
        if (job_has_key(f->job, item.key)) {
            struct blob *stored = index_read_extract(&f->job->reader, f->job->number, item.key);
            count -= stored != NULL && extract_of(blob_bytes(stored)).state == EXTRACT_DOCUMENT;
            blob_unref(stored);
        }
    }
    return count;
}

static void scan_extracts(struct finding *f, struct store_cursor *c)
{
    struct index_job *job = f->job;
    struct omap_item row;
    bool is_counted = is_plain(f) && f->request.query.root->child == NULL;
    uint64_t documents = is_counted ? count_documents(f) : 0;
    (void)index_row_begin(&c->from, job->number, INDEX_ROW_EXTRACT, (struct bytes){0});
    (void)index_row_begin(&c->to, job->number, INDEX_ROW_POSTING, (struct bytes){0});
    store_cursor_seek(c);
    while (f->goes_on && (!is_counted || f->total < MIN(f->hits_max, documents)) &&
           index_cursor_next(&job->reader, c, &row)) {
        begin_candidate(f, index_row_client_key(row));
        if (job_has_key(job, f->key)) {
            consider(f, extract_of(blob_bytes(row.value)));
        }
    }
    f->total = is_counted ? documents : f->total;
}

/* Returns the clause that every match is near to, or NULL. */
static const struct clause *find_near(const struct query *q)
{
    const struct clause *c = q->root->child;
    while (c != NULL && c->kind != CLAUSE_NEAR) {
        c = c->next;
    }
    return c;
}

/* KNN counts no further than K, so after that only a nearer key is worth judging. */
static bool take_vectors(void *ctx, const struct stored_vectors *v)
{
    struct finding *f = ctx;
    const struct query *q = &f->request.query;
    const struct measure *m = f->scanned;
    if (v->field != schema_number_of(q->schema, m->field)) {
        return true;
    }
    f->key = v->key;
    f->measured = m->vector;
    f->distance = vector_distance(m->field->shape, m->vector, v->floats);
    if (q->has_nearest ? f->total >= q->nearest && f->distance > f->worst
                       : (double)f->distance > f->radius) {
        return true;
    }
    if (q->root->child == NULL && !expiry_has_come(v->due_ms, f->job->question.due_ms)) {
        add_hit(f, (struct bytes){0}, f->distance);
        return f->goes_on;
    }
    struct blob *stored = index_read_extract(&f->job->reader, f->job->number, f->key);
    if (stored != NULL) {
        consider(f, extract_of(blob_bytes(stored)));
    }
    blob_unref(stored);
    return f->goes_on;
}

static void find(struct finding *f)
{
    const struct query *q = &f->request.query;
    const struct clause *near = find_near(q);
    struct buf ranges = buf_empty(BUF_UNBOUNDED);
    struct store_cursor c;
    f->scanned = q->has_nearest ? &q->measure : near != NULL ? &near->measure : NULL;
    f->radius = near != NULL ? near->max : 0;
    index_cursor_init(&f->job->reader, &c);
    if (plan_ranges(f->job,
                    q,
                    f->scanned != NULL ? f->job->documents / LOOKUP_VECTORS : UINT64_MAX,
                    &ranges)) {
        scan_postings(f, &c, buf_bytes(&ranges));
    } else if (f->scanned != NULL) {
        vectors_scan(f->job, take_vectors, f);
    } else {
        scan_extracts(f, &c);
    }
    store_cursor_deinit(&c);
    buf_deinit(&ranges);
}

/* ---- the answer ------------------------------------------------------------------------------ */

static void append_hit(struct finding *f, struct omap_item item, struct buf *content)
{
    struct index_job *job = f->job;
    struct buf *out = &job->result.bytes;
    struct kept kept;
    memcpy(&kept, item.value->data, sizeof kept);
    struct search_hit hit = {bytes_of(item.key.data, kept.rank_bytes),
                             .key = bytes_from(item.key, kept.rank_bytes)};
    buf_clear(&f->name, SIZE_MAX);
    buf_clear(content, SIZE_MAX);
    if (search_request_sorts_twice(&f->request)) {
        struct blob *stored = index_read_extract(&job->reader, job->number, hit.key);
        search_append_order(
            &f->name,
            &f->request,
            extract_of(stored != NULL ? blob_bytes(stored) : (struct bytes){0}).values,
            kept.distance);
        blob_unref(stored);
    }
    if (f->order.contents_max == 0 || bytes_compare(item.key, f->order.contents_from) < 0) {
        hit.pairs = SEARCH_NO_CONTENT;
    } else if (f->request.has_content) {
        f->order.contents_max--;
        struct search_result result = {&job->reader.view, hit.key, .distance = kept.distance};
        struct blob *row = read_visible(job, hit.key, &result.object);
        if (row == NULL) {
            (void)search_fail(
                f->request.query.error,
                "ERR the index names a key that is gone; `dougong verify` has it built anew");
        } else {
            hit.pairs = search_append_content(content,
                                              &f->request,
                                              &result,
                                              out->size,
                                              job->question.bytes_max);
        }
        blob_unref(row);
    }
    hit.order = buf_bytes(&f->name);
    hit.content = buf_bytes(content);
    search_hit_append(out, &hit);
}

void job_search(struct index_job *job)
{
    struct error error = {.code = STATUS_OK};
    struct finding f = {job,
                        .ruler = {distance_of, &job->is_cancelled},
                        .name = buf_empty(BUF_UNBOUNDED),
                        .goes_on = true};
    struct buf content = buf_empty(BUF_UNBOUNDED);
    struct buf args;
    bool is_read = search_order_read(job->question.text, &f.order);
    ensure(is_read);
    search_request_parse(&f.request, job->schema, search_args_decode(f.order.args, &args, &error));
    for (struct decoder d = decoder_of(f.order.skipped); d.rest.size > 0 && !d.has_failed;) {
        omap_put(&f.skipped, decode_sized(&d), NULL);
    }
    f.hits_max = search_request_hits_max(&f.request);
    f.worst = f.hits_max > 0 ? INFINITY : -INFINITY;
    if (error.code == STATUS_OK) {
        find(&f);
    }
    if (job->result.outcome == INDEX_DONE) {
        struct search_answer answer = {SEARCH_READY, job->question.home.bounds, .total = f.total};
        search_answer_append(&job->result.bytes, &answer);
        omap_each(item, &f.hits) {
            if (error.code == STATUS_OK && index_reader_is_good(&job->reader)) {
                append_hit(&f, item, &content);
            }
        }
    }
    if (error.code != STATUS_OK) {
        job->result.outcome = INDEX_FAILED;
        buf_clear(&job->result.bytes, 0);
        buf_append(&job->result.bytes, error.text, strlen(error.text) + 1);
    }
    search_request_deinit(&f.request);
    omap_deinit(&f.hits);
    omap_deinit(&f.judged);
    omap_deinit(&f.skipped);
    buf_deinit(&f.name);
    buf_deinit(&content);
    buf_deinit(&args);
}
