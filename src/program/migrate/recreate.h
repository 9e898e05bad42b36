/* Turns a key of a dump into the commands that create it. They fail if it exists already. */
#ifndef MIGRATE_RECREATE_H
#define MIGRATE_RECREATE_H

#include "program/backup/preflight.h"
#include "program/migrate/batch.h"
#include "program/migrate/rdb_file.h"

/* A value up to this weight becomes one RESTORE, and a heavier one many commands. */
#define RECREATE_WHOLE_WEIGHT ((uint64_t)2 * MIB)

struct recreation {
    struct rdb_file *file;
    struct batch *batch;
    /* It is called between commands when the batch is full, and clears it. False ends the work. */
    bool (*flush)(void *owner);
    void *owner;
    uint64_t whole_weight;
};

/* Returns true if the key becomes one RESTORE. */
bool recreate_is_whole(const struct rdb_item *item, uint64_t whole_weight);
/* Gives the item an obstacle, and returns false, if the nodes lack the memory for its commands. */
bool recreate_check_memory(struct rdb_item *item, const struct preflight_limits *limits);
/* The item has no obstacle. Returns false if `flush` has, or if the file has failed. */
MUST_CHECK bool recreate_key(const struct recreation *r, const struct rdb_item *item);
/* Returns the most that maxmemory will count for a key. */
uint64_t recreate_counted_bytes(const struct rdb_item *item);

#endif
