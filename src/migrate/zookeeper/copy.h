/* This module copies the tree of a ZooKeeper into a cluster. Errors are left in the link. */
#ifndef MIGRATE_ZOOKEEPER_COPY_H
#define MIGRATE_ZOOKEEPER_COPY_H

#include "migrate/import.h"
#include "migrate/zookeeper/walk.h"

MUST_CHECK enum status import_znodes(const struct import_options *o, struct walk_source *source);
/* Drops what an unfinished import has left. NOT_FOUND means that there is none. */
MUST_CHECK enum status import_znodes_abort(struct client_link *link);

#endif
