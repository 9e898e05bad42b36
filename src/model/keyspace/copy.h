/* Puts an object of any type under another key, for RENAME, COPY and MOVE. */
#ifndef KEYSPACE_COPY_H
#define KEYSPACE_COPY_H

#include "model/keyspace/view.h"

struct copy_route {
    struct bytes from_key;
    struct bytes to_key;
    uint8_t from_database; /* the selected database */
    uint8_t to_database;
    bool stays; /* The source is kept. */
};

/*
 * Replaces the destination with `object`, which is the source's, and deletes the source unless it
 * stays. The two must differ, and the command must have read both. A move within a database and a
 * group hands the pages over, and a gateway may transfer them; anything else copies them. Returns a
 * status of pages.h, and has written nothing unless that is OK.
 */
MUST_CHECK enum status copy_object(struct view *view,
                                   const struct copy_route *route,
                                   const struct object *object);

#endif
