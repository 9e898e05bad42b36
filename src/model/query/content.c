/* This file writes what a result shows of its document. */
#include <math.h>

#include "base/protocol/resp_writer.h"
#include "model/query/document.h"
#include "model/query/request.h"

/* From this dialect on, a path returns the array of all that it selects. */
#define DIALECT_OF_ARRAYS 3u

struct content {
    struct buf *out;
    struct search_request *request;
    size_t bytes_before;
    size_t bytes_max;
    struct search_document document;
    struct buf text;
    uint32_t pairs;
};

static bool fits(struct content *c, size_t bytes)
{
    return c->bytes_before + c->out->size + bytes <= c->bytes_max ||
           search_fail(c->request->query.error, SEARCH_TOO_LARGE, c->bytes_max);
}

static bool add_pair(struct content *c, struct bytes name, struct bytes value)
{
    if (!fits(c, name.size + value.size)) {
        return false;
    }
    resp_write_bulk(c->out, name);
    resp_write_bulk(c->out, value);
    c->pairs++;
    return true;
}

static void add_distance(struct content *c, struct bytes name, float distance)
{
    if (!isinf(distance) || c->request->query.has_nearest) {
        buf_clear(&c->text, SIZE_MAX);
        buf_printf(&c->text, "%.12g", (double)distance);
        (void)add_pair(c, name, buf_bytes(&c->text));
    }
}

static void add_selected(struct content *c, struct bytes name, struct json_path *path)
{
    struct search_document *d = &c->document;
    size_t count = search_document_select(d, path);
    buf_clear(&c->text, SIZE_MAX);
    if (count > 0 && c->request->query.dialect >= DIALECT_OF_ARRAYS) {
        for (size_t i = 0; i < count && fits(c, c->text.size); i++) {
            buf_append_text(&c->text, i == 0 ? "[" : ",");
            buf_append_bytes(&c->text, search_document_match(d, i));
        }
        buf_append_text(&c->text, "]");
    } else if (count > 0 && json_path_is_root(path)) {
        (void)add_pair(c, name, d->json);
        return;
    } else if (count > 0 && json_kind_of(search_document_match(d, 0)) != JSON_NULL) {
        search_document_unquote(d, search_document_match(d, 0), &c->text);
    } else {
        return;
    }
    (void)add_pair(c, name, buf_bytes(&c->text));
}

static void add_whole(struct content *c)
{
    struct tree *hash = &c->document.hash;
    struct item item;
    if (c->document.type == OBJECT_TYPE_JSON) {
        add_selected(c, bytes_of_text("$"), &(struct json_path){0});
        return;
    }
    hash_range_from(hash, 0);
    while (tree_next(hash, &item) &&
           (hash_hides(hash, &item) || add_pair(c, item.field, item.value))) {
    }
}

uint32_t search_append_content(struct buf *out,
                               struct search_request *r,
                               const struct search_result *result,
                               size_t bytes_before,
                               size_t bytes_max)
{
    struct content c = {out, r, bytes_before, bytes_max, .text = buf_empty(BUF_UNBOUNDED)};
    struct bytes value;
    search_document_open(&c.document, result->view, result->key, &result->object);
    if (!r->has_return && r->query.measure.field != NULL) {
        add_distance(&c, r->query.measure.name, result->distance);
    }
    if (!r->has_return) {
        add_whole(&c);
    }
    for (size_t i = 0; i < r->returned_count && r->query.error->code == STATUS_OK; i++) {
        struct returned *one = &r->returned[i];
        if (one->is_distance) {
            add_distance(&c, one->name, result->distance);
        } else if (c.document.type == OBJECT_TYPE_JSON) {
            add_selected(&c, one->name, &one->path);
        } else if (hash_get(&c.document.hash, one->identifier, &value)) {
            (void)add_pair(&c, one->name, value);
        }
    }
    if (c.document.type == OBJECT_TYPE_JSON && c.document.job.state == JSON_FAILED) {
        (void)search_fail(r->query.error, "%s", c.document.job.error);
    }
    if (!search_document_close(&c.document)) {
        (void)search_fail(r->query.error, "ERR a document of the results cannot be read");
    }
    buf_deinit(&c.text);
    return c.pairs;
}
