/* The moments in a directory of `backup --follow`, for the verbs that read it without a cluster. */
#ifndef VERBS_MOMENTS_H
#define VERBS_MOMENTS_H

#include <limits.h>

#include "program/backup/timeline.h"

/* Prints each fault of the files, and fails if there is one. The caller may set the review's flags.
 */
MUST_CHECK enum status moments_review(struct backup_directory *d,
                                      struct bytes secret,
                                      struct timeline_review *review,
                                      struct error *error);
/*
 * Fails if the text of --until names a moment that the directory lacks, and warns if it is a time
 * that the directory has not reached. The text may be NULL.
 */
MUST_CHECK enum status moments_check_until(struct backup_directory *d,
                                           const char *until,
                                           struct error *error);

bool moments_is_directory(const char *path);
/* Prints a warning of a timeline. */
void moments_warn(const char *line);

/* This is one moment, with the checked path to it. */
struct moment_files {
    struct timeline timeline;
    char directory[PATH_MAX];
};

/*
 * Takes a directory and the text of --until, which may be NULL, or the path of a delta. Call
 * moment_files_close after a failure, too.
 */
MUST_CHECK enum status moment_files_open(struct moment_files *m,
                                         const char *path,
                                         const char *until,
                                         struct bytes secret,
                                         struct error *error);
void moment_files_close(struct moment_files *m);

#endif
