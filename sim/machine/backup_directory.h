/* This implements the directory of `backup --follow` for the simulator and for tests. */
#ifndef SIM_MACHINE_BACKUP_DIRECTORY_H
#define SIM_MACHINE_BACKUP_DIRECTORY_H

#include "program/backup/directory.h"

/* Returns a directory in memory. Destroying it also ends its open sinks and sources. */
struct backup_directory *backup_memory_directory_create(const char *name);
void backup_memory_directory_destroy(struct backup_directory *d);
/* Returns the bytes of one of its files, for a test to damage, or NULL. */
struct buf *backup_memory_directory_bytes(struct backup_directory *d, const char *name);

#endif
