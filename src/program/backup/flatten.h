/* Flattening makes the full backup of a moment from an earlier one and the deltas since. */
#ifndef BACKUP_FLATTEN_H
#define BACKUP_FLATTEN_H

#include "program/backup/chain.h"

/* All files are read side by side, and each has a block in memory. */
#define FLATTEN_FILES_MAX 64u

/*
 * Takes chains of one file each, at their fronts: a full backup, and then its deltas in order.
 * Writes a plain file with the id of the last.
 */
MUST_CHECK enum status backup_flatten(struct backup_chain *const *files,
                                      size_t count,
                                      struct backup_sink *sink,
                                      struct error *error);

#endif
