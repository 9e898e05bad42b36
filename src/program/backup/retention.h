/* These decide by the names in a directory which full backup its moments rest on. */
#ifndef BACKUP_RETENTION_H
#define BACKUP_RETENTION_H

#include "program/backup/directory.h"

/* Returns the latest full backup from which deltas lead to the last file, or NULL. */
const struct backup_file *retention_current_full(const struct backup_listing *listing);
/*
 * Returns the latest full backup that is `keep_ms` older than the last file, or NULL. No kept
 * moment needs the files of earlier cuts. The time between two cuts counts only up to
 * `step_ms_max`, so that neither a wrong clock nor a long outage makes all files old at once
 * (DELTA-6).
 */
const struct backup_file *retention_oldest_needed(const struct backup_listing *listing,
                                                  uint64_t keep_ms,
                                                  uint64_t step_ms_max);
/*
 * A full disk gets no files, so none would ever become old. Returns the first full backup behind a
 * cut if it is `keep_ms` old at this time, or NULL. A wrong clock then costs one chain at a time.
 */
const struct backup_file *retention_next_due(const struct backup_listing *listing,
                                             uint64_t sequence,
                                             uint64_t keep_ms,
                                             uint64_t time_ms);

#endif
