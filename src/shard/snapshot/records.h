/* This module freezes a group, and turns its rows into the records of a backup. */
#ifndef SNAPSHOT_RECORDS_H
#define SNAPSHOT_RECORDS_H

#include "model/format/cut_message.h"
#include "model/keyspace/database.h"
#include "storage/store/frozen.h"

/* It outlives the replica and its rows. The owner ends it with store_snapshot_close. */
struct frozen_group {
    struct store *store;
    struct store_snapshot *snapshot;
    struct keyspace home; /* The owner may narrow its bounds. */
    uint32_t epochs[DATABASES_STORED];
    struct history history; /* off, unless frozen_group_add_history was called */
};

/* The keyspace is that of loans_keyspace. The cost grows with the group's buffered rows. */
struct frozen_group frozen_group_open(struct store *store,
                                      struct keyspace home,
                                      const struct database *databases);

/* Freezes the history too. Nothing may have been written since frozen_group_open. */
void frozen_group_add_history(struct frozen_group *group, const struct history *history);

struct record_chunk {
    struct buf records;
    struct cut_reply reply; /* Its position is that of the next request. */
    /* private */
    struct buf key;
};

void record_chunk_init(struct record_chunk *chunk);
void record_chunk_deinit(struct record_chunk *chunk);
/*
 * Replaces the chunk, from which the request may borrow. Name and offset are ignored. It blocks
 * like a store_cursor, whose IO it passes on. CORRUPT means that rows are missing or invalid.
 */
MUST_CHECK enum status frozen_group_read(const struct frozen_group *group,
                                         const struct cut_request *request,
                                         struct record_chunk *chunk);

#endif
