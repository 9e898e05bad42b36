/* Reads the fields of a hash or a JSON document alike. Its view must never lack a page. */
#ifndef QUERY_DOCUMENT_H
#define QUERY_DOCUMENT_H

#include "model/json/path.h"
#include "model/keyspace/hash.h"
#include "model/keyspace/string/string.h"

struct search_document {
    enum object_type type;
    struct tree hash;
    struct json_job job;
    struct bytes json;
    /* private */
    struct string string;
    struct buf matches;
};

/* Borrows all three. The object is a hash or a JSON document. */
void search_document_open(struct search_document *d,
                          struct view *view,
                          struct bytes key,
                          const struct object *object);
/* Returns false if some of it could not be read. */
bool search_document_close(struct search_document *d);

/* Returns how many values of the JSON document a path selects. */
size_t search_document_select(struct search_document *d, struct json_path *path);
/* Returns one of those, in the stored form. */
struct bytes search_document_match(const struct search_document *d, size_t i);
/* Appends the characters of a JSON string, and the text of any other value. */
void search_document_unquote(struct search_document *d, struct bytes value, struct buf *out);

#endif
