/* A moment of a directory, as one full backup in a temporary file. */
#ifndef VERBS_FLATTEN_H
#define VERBS_FLATTEN_H

#include "program/backup/timeline.h"
#include "program/verbs/files/temporary.h"

/* Uses up the timeline's path. The file is a plain backup, and is open only after a success. */
MUST_CHECK enum status flatten_path(struct timeline *t, struct temporary *out_file);

#endif
