/* The files of this room share these functions. Other rooms must not include this header. */
#ifndef GATEWAY_SEARCH_INTERNAL_H
#define GATEWAY_SEARCH_INTERNAL_H

#include "command/search.h"
#include "gateway/search/search.h"
#include "model/query/request.h"

/* Clients know this error by its whole text. */
#define SEARCH_EXISTS "Index already exists"

#define SEARCH_REPLACED "TRYAGAIN the index has been replaced meanwhile"

/* catalog.c */
/* Has all nodes read the catalog anew. */
void search_tell_nodes(struct routine *routine);
/* Returns the index of args[1], or NULL with an error reply, as for a user who may not use it. */
struct schema *search_find(struct routine *routine, unsigned key_uses);
/* Removes the index if it has this definition. routine->call.value then says whether it had. */
MUST_CHECK bool search_remove(struct routine *routine, struct bytes name, struct blob *definition);

/* gather.c */
/* The answers of all groups add up to this. */
struct gathering {
    /* The caller sets these, and zeroes the rest. */
    const struct schema *schema;
    struct bytes args; /* as in struct search_order */
    uint64_t hits_max;
    uint32_t contents_max; /* These two are as in struct search_order. */
    struct bytes contents_from;
    /* These are the result. */
    struct omap hits; /* rank and key → the encoded hit */
    uint64_t total;
    uint64_t failed;
    uint32_t built_slots;
    bool is_building;
    /* private */
    uint32_t slots;
    bool is_busy;
    bool is_unknown;
};

/* Asks until all groups have answered. Only FT.INFO takes an index that is being built. */
MUST_CHECK bool search_gather(struct routine *routine, struct gathering *g);

/* These are the preparations of find.c, info.c and drop.c. */
void search_run(struct routine *routine);
void search_info(struct routine *routine);
void search_drop(struct routine *routine);

#endif
