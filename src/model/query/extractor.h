/* Makes the extracts of keys for one schema. One thread uses an extractor. */
#ifndef QUERY_EXTRACTOR_H
#define QUERY_EXTRACTOR_H

#include "model/keyspace/view.h"
#include "model/query/extract.h"
#include "model/query/text.h"

struct json_path;

struct extractor {
    const struct schema *schema;
    /* These two are the result. Each VALUE_VECTOR of the extract has its sized floats here. */
    struct buf extract;
    struct buf vectors;
    /* private */
    struct json_path *paths; /* one for each field; NULL until the first JSON document */
    struct stemmer stemmer;
    struct buf text;
    struct buf word;
    struct buf floats;
    uint64_t value_count;
    uint32_t values_max;
};

void extractor_init(struct extractor *x, const struct schema *schema);
void extractor_deinit(struct extractor *x);
/* Takes an object of any type, whose pages the view has at hand. */
void extractor_run(struct extractor *x,
                   struct view *view,
                   struct bytes key,
                   const struct object *object);

#endif
