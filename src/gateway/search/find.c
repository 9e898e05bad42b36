/* This file carries out FT.SEARCH. */
#include "gateway/search/internal.h"
#include "model/query/labels.h"

/* A page that begins so late is found first, and its contents are asked for afterwards. */
#define DEEP_OFFSET 32u
#define MARGIN_FIRST 4u
#define MARGIN_GROWTH 4u

/* The nearest have been chosen by their ranks, and now get the order of SORTBY. */
static bool sort_again(struct routine *routine, struct omap *hits)
{
    struct omap sorted = {0};
    struct buf name = buf_empty(BUF_UNBOUNDED);
    struct search_hit hit;
    bool goes_on = true;
    omap_each(item, hits) {
        struct bytes encoded = blob_bytes(item.value);
        goes_on =
            goes_on && search_hit_take(&encoded, &hit) && view_spend(&routine->view, WORK_SEEK);
        if (goes_on) {
            buf_clear(&name, SIZE_MAX);
            buf_append_bytes(&name, hit.order);
            buf_append_bytes(&name, hit.key);
            omap_put(&sorted, buf_bytes(&name), blob_ref(item.value));
        }
    }
    omap_deinit(hits);
    *hits = sorted;
    buf_deinit(&name);
    return goes_on;
}

static void write_hit(struct routine *routine, const struct search_hit *hit, bool has_content)
{
    struct buf *out = &routine->out;
    bool is_map = routine->resp == 3;
    if (is_map) {
        resp_write_map(out, routine->resp, has_content ? 3 : 2);
        resp_write_simple(out, "id");
    }
    resp_write_bulk(out, hit->key);
    if (has_content && is_map) {
        resp_write_simple(out, "extra_attributes");
    }
    if (has_content) {
        resp_write_map(out, routine->resp, hit->pairs);
        buf_append_bytes(out, hit->content);
    }
    if (is_map) {
        resp_write_simple(out, "values");
        resp_write_array(out, 0);
    }
}

static void write_reply(struct routine *routine,
                        const struct search_request *r,
                        const struct gathering *g)
{
    struct buf *out = &routine->out;
    struct search_hit hit;
    uint64_t count = g->hits.count > r->offset ? MIN(g->hits.count - r->offset, r->count) : 0;
    uint64_t total = r->query.has_nearest ? MIN(g->total, r->query.nearest) : g->total;
    if (routine->resp == 3) {
        resp_write_map(out, routine->resp, 5);
        resp_write_simple(out, "attributes");
        resp_write_array(out, 0);
        resp_write_simple(out, "format");
        resp_write_simple(out, "STRING");
        resp_write_simple(out, "results");
        resp_write_array(out, count);
    } else {
        resp_write_array(out, 1 + count * (r->has_content ? 2 : 1));
        resp_write_integer(out, (int64_t)total);
    }
    uint64_t at = 0;
    omap_each(item, &g->hits) {
        struct bytes encoded = blob_bytes(item.value);
        if (at >= r->offset && at - r->offset < count && view_spend(&routine->view, encoded.size) &&
            search_hit_take(&encoded, &hit)) {
            write_hit(routine, &hit, r->has_content);
        }
        at++;
    }
    if (routine->resp == 3) {
        resp_write_simple(out, "total_results");
        resp_write_integer(out, (int64_t)total);
        resp_write_simple(out, "warning");
        resp_write_array(out, 0);
    }
}

/* Returns true if all hits of the page have their contents. */
static bool is_page_whole(const struct search_request *r, const struct omap *hits)
{
    struct search_hit hit;
    uint64_t at = 0;
    omap_each(item, hits) {
        struct bytes encoded = blob_bytes(item.value);
        if (at++ >= r->offset && search_hit_take(&encoded, &hit) &&
            hit.pairs == SEARCH_NO_CONTENT) {
            return false;
        }
    }
    return true;
}

/*
 * Each round is a whole search. Writes may have moved the page since the round before, so the
 * contents are asked for with a margin, which grows until it has all hits.
 */
static bool gather_deep_page(struct routine *routine,
                             const struct search_request *r,
                             struct gathering *g)
{
    struct buf from = buf_empty(BUF_UNBOUNDED);
    g->contents_max = 0;
    bool is_good = search_gather(routine, g);
    for (uint64_t margin = MARGIN_FIRST; is_good && !is_page_whole(r, &g->hits);
         margin *= MARGIN_GROWTH) {
        uint64_t at = 0;
        buf_clear(&from, SIZE_MAX);
        omap_each(item, &g->hits) {
            if (at++ + margin == r->offset) {
                buf_append_bytes(&from, item.key);
            }
        }
        g->contents_from = buf_bytes(&from);
        g->contents_max = (uint32_t)MIN(r->count + 2 * margin, LIMIT_SEARCH_HITS);
        is_good = view_spend(&routine->view, at * WORK_SEEK) && search_gather(routine, g);
    }
    buf_deinit(&from);
    return is_good;
}

static bool gather_page(struct routine *routine,
                        const struct search_request *r,
                        struct gathering *g)
{
    if (search_request_sorts_twice(r)) {
        return search_gather(routine, g) && sort_again(routine, &g->hits);
    }
    return r->has_content && r->offset >= DEEP_OFFSET ? gather_deep_page(routine, r, g)
                                                      : search_gather(routine, g);
}

static bool has_all_wanted(struct routine *routine,
                           const struct search_request *r,
                           const struct gathering *g)
{
    if (MIN(search_request_hits_wanted(r), g->total) > LIMIT_SEARCH_HITS) {
        resp_write_errorf(&routine->out,
                          "ERR LIMIT and KNN may reach at most %u results; narrow the query by a "
                          "range of a field",
                          LIMIT_SEARCH_HITS);
        return false;
    }
    return true;
}

static void search_in(struct routine *routine, const struct schema *schema, struct bytes args)
{
    struct error error = {.code = STATUS_OK};
    struct search_request r;
    search_request_parse(&r,
                         schema,
                         (struct search_args){routine->args + 2, routine->arg_count - 2, &error});
    struct gathering g = {schema, args, search_request_hits_max(&r), UINT32_MAX, .total = 0};
    if (error.code != STATUS_OK) {
        (void)routine_fail(routine, error.text);
    } else if (gather_page(routine, &r, &g) && has_all_wanted(routine, &r, &g)) {
        write_reply(routine, &r, &g);
    }
    omap_deinit(&g.hits);
    search_request_deinit(&r);
}

void search_run(struct routine *routine)
{
    struct buf args = buf_empty(BUF_UNBOUNDED);
    struct schema *schema = NULL;
    search_args_append(&args, routine->args + 2, routine->arg_count - 2);
    if (args.size > LIMIT_SEARCH_BYTES) {
        resp_write_errorf(&routine->out,
                          "ERR the arguments of FT.SEARCH may have at most %u bytes",
                          LIMIT_SEARCH_BYTES);
    } else if ((schema = search_find(routine, KEY_READ)) != NULL) {
        uint64_t id =
            routine->brief.size > 0 ? search_pending_of(buf_bytes(&routine->brief)).id : schema->id;
        if (id == schema->id) {
            search_in(routine, schema, buf_bytes(&args));
        } else if (id == SEARCH_WANTS_DEFINITION) {
            resp_write_bulk(&routine->out, blob_bytes(schema->definition));
        } else {
            (void)routine_fail(routine, SEARCH_REPLACED);
        }
    }
    schema_unref(schema);
    buf_deinit(&args);
}

bool search_labels(struct routine *routine,
                   struct bytes query,
                   struct omap *out_keys,
                   uint64_t *out_total)
{
    struct buf most = buf_empty(BUF_UNBOUNDED);
    struct buf args = buf_empty(BUF_UNBOUNDED);
    struct schema *schema = labels_schema_create();
    struct search_hit hit;
    buf_printf(&most, "%u", LIMIT_SEARCH_HITS);
    struct bytes words[] = {query,
                            bytes_of_text("NOCONTENT"),
                            bytes_of_text("LIMIT"),
                            bytes_of_text("0"),
                            buf_bytes(&most)};
    search_args_append(&args, words, COUNT_OF(words));
    struct gathering g = {schema, buf_bytes(&args), LIMIT_SEARCH_HITS, .total = 0};
    bool is_good = search_gather(routine, &g);
    omap_each(item, &g.hits) {
        struct bytes encoded = blob_bytes(item.value);
        is_good = is_good && view_spend(&routine->view, WORK_SEEK);
        if (is_good && search_hit_take(&encoded, &hit)) {
            omap_put(out_keys, hit.key, NULL);
        }
    }
    *out_total = g.total;
    omap_deinit(&g.hits);
    schema_unref(schema);
    buf_deinit(&args);
    buf_deinit(&most);
    return is_good;
}
