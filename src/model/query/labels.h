/*
 * The labels of time series have a built-in index with one TAG field. A tag is a hash of a label,
 * so that any bytes can be a label. A search may therefore find too much, and its user checks
 * again.
 */
#ifndef QUERY_LABELS_H
#define QUERY_LABELS_H

#include "model/query/schema.h"

/* The ids of all other indexes are odd. */
#define LABELS_INDEX_ID 2u

struct labels_tag {
    char text[2 * sizeof(uint64_t) + 1];
};

struct schema *labels_schema_create(void);
struct labels_tag labels_tag_of(struct bytes name, struct bytes value);
/* Adds a tag to a query: as a further choice of its last clause, or as the first of a new one. */
void labels_append_choice(struct buf *query, struct labels_tag tag, bool is_first);

#endif
