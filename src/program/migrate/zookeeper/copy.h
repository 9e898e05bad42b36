/* This module copies a ZooKeeper's tree or a subtree into a cluster. Errors stay in the link. */
#ifndef MIGRATE_ZOOKEEPER_COPY_H
#define MIGRATE_ZOOKEEPER_COPY_H

#include "program/migrate/import.h"
#include "program/migrate/zookeeper/walk.h"

/* The top of a source must have passed this. */
MUST_CHECK enum status import_znodes_check_top(struct bytes top, struct error *error);
MUST_CHECK enum status import_znodes(const struct import_options *o, struct walk_source *source);
/* Drops what unfinished imports have left. NOT_FOUND means that there is none. */
MUST_CHECK enum status import_znodes_abort(struct client_link *link);

#endif
