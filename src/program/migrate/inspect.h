/*
 * Reads a value of a dump to its end. That finds its weight, and each reason for which the commands
 * of recreate.h would fail (IMPORT-10).
 */
#ifndef MIGRATE_INSPECT_H
#define MIGRATE_INSPECT_H

#include "program/migrate/rdb_file.h"

/* The item has its type and its value. Both return the input as it is behind that value. */
struct rdb_input inspect_collection(struct rdb_file *f, struct rdb_item *item);
struct rdb_input inspect_stream(struct rdb_file *f, struct rdb_item *item);

#endif
