/* A directory of full backups and deltas, behind its port. */
#ifndef VERBS_FILES_DIRECTORY_H
#define VERBS_FILES_DIRECTORY_H

#include "backup/directory.h"

enum directory_use {
    DIRECTORY_READ,
    DIRECTORY_WRITE, /* It is created if need be, and locked against a second writer. */
};

/* The path must outlive the directory. */
MUST_CHECK enum status directory_open(const char *path,
                                      enum directory_use use,
                                      struct backup_directory **out,
                                      struct error *error);
/* The directory may be NULL. Its sinks and sources must have ended. */
void directory_close(struct backup_directory *d);

#endif
