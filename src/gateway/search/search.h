/* This service carries out the FT commands, and keeps the node's copy of the indexes' catalog. */
#ifndef GATEWAY_SEARCH_SEARCH_H
#define GATEWAY_SEARCH_SEARCH_H

#include "gateway/routine/routine.h"
#include "model/index/indexes.h"

/*
 * This hash of the metadata group has the definition of each index under its name. Once an index
 * has been dropped it also has an empty field, so that its version never falls.
 */
#define INDEXES_KEY "indexes"

/* The owner sets the first three fields. */
struct gateway_search {
    struct routines *routines;
    struct indexes *indexes;
    struct bytes cluster_id; /* is random */
    bool is_outdated;        /* The catalog may have changed since the last refresh began. */
    bool has_refresher;
    bool has_watcher;
};

extern const struct service search_service;

/* Call it in each turn. A node that has indexes now and then looks whether they still exist. */
void search_flush(struct gateway_search *g);

/* Searches the index of labels (query/labels.h), and adds its first hits to a set of keys. */
MUST_CHECK bool search_labels(struct routine *routine,
                              struct bytes query,
                              struct omap *out_keys,
                              uint64_t *out_total);

/* Backups have the catalog as a sequence of sized definitions, in the order of their names. */
MUST_CHECK bool search_catalog_read(struct routine *routine, struct buf *out);
/* Returns false, with an error reply, unless the bytes are such a catalog. */
MUST_CHECK bool search_catalog_check(struct routine *routine, struct bytes catalog);
/* Makes the indexes those of the catalog. One that is the same already is not built again. */
MUST_CHECK bool search_catalog_replace(struct routine *routine, struct bytes catalog);

#endif
