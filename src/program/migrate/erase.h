/* Deletes keys that an import has written. The target's batch must be empty. */
#ifndef MIGRATE_ERASE_H
#define MIGRATE_ERASE_H

#include "program/migrate/masters.h"

/*
 * Deletes the keys of one master in the databases from `first` to before `end`. That may take many
 * commits, so from the first on the master's position needs a dump (IMPORT-3).
 */
bool erase_master(struct target *t, struct master m, uint64_t first, uint64_t end);
/* Deletes what later commands have made of the keys that were left out. */
bool erase_skipped(struct target *t);

#endif
