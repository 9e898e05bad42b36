/* A directory of full backups and deltas, behind its port. */
#ifndef VERBS_FILES_DIRECTORY_H
#define VERBS_FILES_DIRECTORY_H

#include "program/backup/directory.h"

enum directory_use {
    DIRECTORY_READ,
    DIRECTORY_WRITE, /* It is created if need be, and locked against a second writer. */
};

/*
 * The path must outlive the directory. This call and those of a writer's port return UNSUPPORTED
 * where trying again is of no use.
 */
MUST_CHECK enum status directory_open(const char *path,
                                      enum directory_use use,
                                      struct backup_directory **out,
                                      struct error *error);
/* Returns the size of its file system, or 0 if that tells none. */
uint64_t directory_disk_bytes(struct backup_directory *d);
/* Returns true if it is the top of a file system, which is then likely to be for backups alone. */
bool directory_has_own_disk(struct backup_directory *d);
/* From now on, a write that would leave less free space gets NO_SPACE. */
void directory_keep_free(struct backup_directory *d, uint64_t bytes);
/* The directory may be NULL. Its sinks and sources must have ended. */
void directory_close(struct backup_directory *d);

#endif
