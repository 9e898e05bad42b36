#include "model/query/document.h"

/* All paths share the work that one may do on its document, or on one of this size. */
#define WORK_BYTES_MIN (4u * MIB)

void search_document_open(struct search_document *d,
                          struct view *view,
                          struct bytes key,
                          const struct object *object)
{
    d->type = object->type;
    if (d->type == OBJECT_TYPE_HASH) {
        tree_open(&d->hash, view, key, object);
        hash_begin(&d->hash);
        return;
    }
    json_job_init(&d->job, 0);
    buf_init(&d->matches, BUF_UNBOUNDED);
    string_open(&d->string, view, key, object);
    if (string_is_sparse(&d->string)) {
        pages_damaged(&d->string.pages); /* Only a forged backup has such a document. */
    }
    d->json = string_whole(&d->string);
    json_allow(&d->job, MAX(d->json.size, WORK_BYTES_MIN));
    if (!string_is_ok(&d->string)) {
        (void)json_stop(&d->job);
    }
}

bool search_document_close(struct search_document *d)
{
    bool is_good = d->type == OBJECT_TYPE_HASH ? tree_is_good(&d->hash) : json_is_good(&d->job);
    if (d->type == OBJECT_TYPE_HASH) {
        tree_close(&d->hash);
    } else {
        string_close(&d->string);
        buf_deinit(&d->matches);
    }
    return is_good;
}

size_t search_document_select(struct search_document *d, struct json_path *path)
{
    size_t count = json_select(&d->job, path, d->json, SIZE_MAX, &d->matches);
    return json_is_good(&d->job) ? count : 0;
}

struct bytes search_document_match(const struct search_document *d, size_t i)
{
    return json_match_in(d->json, (const struct json_match *)(const void *)d->matches.data + i);
}

void search_document_unquote(struct search_document *d, struct bytes value, struct buf *out)
{
    uint8_t room[4];
    if (json_kind_of(value) != JSON_STRING) {
        buf_append_bytes(out, value);
        return;
    }
    for (struct bytes rest = json_inside(value); rest.size > 0 && json_is_good(&d->job);) {
        buf_append_bytes(out, json_take_characters(&d->job, &rest, room));
    }
}
