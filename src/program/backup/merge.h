/*
 * A merge makes one delta of several that follow each other. A cluster needs a dozen rounds through
 * its logs for each delta, however small that is, and a day has thousands (REPLAY-8).
 */
#ifndef BACKUP_MERGE_H
#define BACKUP_MERGE_H

#include "program/backup/chain.h"

/* The records of the merged deltas wait in memory. Beyond this size, the rounds matter little. */
#define MERGE_BYTES_MAX ((uint64_t)16 * MIB)
/* A merge that is blocked goes further, since only a later delta can free it (LOAD-17). */
#define MERGE_BLOCKED_BYTES_MAX ((uint64_t)256 * MIB)

struct backup_merge;

/* The merge is *blocked* while it has a record above that size. 0 sets no limit. */
struct backup_merge *backup_merge_create(uint64_t record_bytes_max);
void backup_merge_destroy(struct backup_merge *m);

bool backup_merge_is_blocked(const struct backup_merge *m);
/* The delta must have been checked. There is no room for one that would block the merge. */
bool backup_merge_has_room(const struct backup_merge *m, const struct backup_chain *delta);
/* Reads the next delta to its end. After a failure only backup_merge_destroy is left. */
MUST_CHECK enum status backup_merge_add(struct backup_merge *m,
                                        struct backup_chain *delta,
                                        struct error *error);
/* Writes a plain file with the name and the moment of the last delta. */
MUST_CHECK enum status backup_merge_write(struct backup_merge *m,
                                          struct backup_sink *sink,
                                          struct error *error);

#endif
