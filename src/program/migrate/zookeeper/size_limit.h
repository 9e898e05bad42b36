/* An import takes a large znode only if the cluster's clients could write it too. */
#ifndef MIGRATE_ZOOKEEPER_SIZE_LIMIT_H
#define MIGRATE_ZOOKEEPER_SIZE_LIMIT_H

#include "model/format/loading.h"
#include "program/client/link.h"

struct size_limit {
    size_t bytes; /* of a znode's data */
    /* private */
    const char *advice; /* NULL if a higher option is all that larger data needs */
    char text[160];
};

/* Reads what the group of ZooKeeper's tree reports about a load. */
MUST_CHECK enum status tree_report_read(struct client_link *link,
                                        struct loading_report *out_of_tree);
/* Asks the node to which the link is connected. */
MUST_CHECK enum status size_limit_learn(struct size_limit *l, struct client_link *link);
/* Returns what follows the path of a znode whose data is beyond the limit, until the next call. */
const char *size_limit_explain(struct size_limit *l, size_t size);

#endif
