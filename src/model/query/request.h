/* A request is a parsed FT.SEARCH. The gateway and each group parse the same arguments. */
#ifndef QUERY_REQUEST_H
#define QUERY_REQUEST_H

#include "model/json/path.h"
#include "model/keyspace/view.h"
#include "model/query/query.h"

#define SEARCH_TOO_LARGE                                                                           \
    "ERR the results have more than %zu bytes; lower LIMIT, or RETURN fewer fields"

struct returned {
    struct bytes name;
    struct bytes identifier; /* the field of a hash */
    struct json_path path;
    bool is_distance;
};

struct search_request {
    struct query query;
    uint64_t offset;
    uint64_t count;
    const struct field *sorted_by; /* may be NULL */
    bool sorts_by_distance;
    bool is_descending;
    bool has_content;
    /* private */
    bool has_return; /* Without RETURN, a result has the whole document. */
    struct returned *returned;
    size_t returned_count;
};

/* Borrows the schema and the arguments, which begin with the query. A failure is in their error. */
void search_request_parse(struct search_request *r,
                          const struct schema *schema,
                          struct search_args a);
void search_request_deinit(struct search_request *r);

/* Returns true if the nearest documents are chosen first, and then put into another order. */
static inline bool search_request_sorts_twice(const struct search_request *r)
{
    return r->query.has_nearest && (r->sorted_by != NULL || r->is_descending);
}

/* Returns how many of the first hits by rank the reply is made of. */
uint64_t search_request_hits_wanted(const struct search_request *r);

/* A request may want more, as long as it does not find more. */
static inline uint64_t search_request_hits_max(const struct search_request *r)
{
    return MIN(search_request_hits_wanted(r), LIMIT_SEARCH_HITS);
}

/*
 * These append bytes that sort as hits do, before their keys break ties. None begins with another.
 * The *rank* chooses the hits, and the *order* is that of the reply.
 */
void search_append_rank(struct buf *out,
                        const struct search_request *r,
                        struct bytes values,
                        float distance);
void search_append_order(struct buf *out,
                         const struct search_request *r,
                         struct bytes values,
                         float distance);

/* This is a matching key, whose pages the view has at hand. */
struct search_result {
    struct view *view;
    struct bytes key;
    struct object object;
    float distance; /* is infinite if there is none */
};

/*
 * Appends names and values as bulk strings, and returns the number of pairs. It fails with the
 * request's error where they would pass bytes_max, together with those of earlier results.
 */
uint32_t search_append_content(struct buf *out,
                               struct search_request *r,
                               const struct search_result *result,
                               size_t bytes_before,
                               size_t bytes_max);

#endif
