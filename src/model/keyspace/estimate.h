/*
 * An estimate says what bands_bytes_of will count for a value of which only the elements are known,
 * as in a dump of Redis. It is an upper bound, since a cluster may be emptied on its word. Most of
 * the excess is for the links in the root of a tree.
 */
#ifndef KEYSPACE_ESTIMATE_H
#define KEYSPACE_ESTIMATE_H

#include "model/keyspace/type.h"

/* An estimate begins as all zeros. */
struct estimate {
    uint64_t bytes; /* of a string, or of all elements */
    uint64_t count;
    uint64_t longest;
    uint64_t expiring;
    uint64_t pending;
    bool has_text; /* Not all names are integers. */
};

enum estimate_part {
    ESTIMATE_ENTRY,
    ESTIMATE_GROUP,
    ESTIMATE_CONSUMER,
    ESTIMATE_PENDING,
};

void estimate_add_element(struct estimate *e, const struct element_parts *element);
/* Adds a part of a stream, with the size of its body or its name. */
void estimate_add_part(struct estimate *e, enum estimate_part part, uint64_t size);
uint64_t estimate_total(const struct estimate *e,
                        enum object_type type,
                        struct bytes key,
                        uint64_t expires_ms);

#endif
