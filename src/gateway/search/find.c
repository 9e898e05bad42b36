/* This file carries out FT.SEARCH. */
#include "gateway/search/internal.h"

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

static void search_in(struct routine *routine, const struct schema *schema, struct bytes args)
{
    struct error error = {.code = STATUS_OK};
    struct search_request r;
    search_request_parse(&r,
                         schema,
                         (struct search_args){routine->args + 2, routine->arg_count - 2, &error});
    struct gathering g = {schema, args, search_request_hits_max(&r), .total = 0};
    if (error.code != STATUS_OK) {
        (void)routine_fail(routine, error.text);
    } else if (search_gather(routine, &g) &&
               (!search_request_sorts_twice(&r) || sort_again(routine, &g.hits))) {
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
        search_in(routine, schema, buf_bytes(&args));
    }
    schema_unref(schema);
    buf_deinit(&args);
}
