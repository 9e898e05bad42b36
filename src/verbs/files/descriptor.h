/* Blocking reads and writes of any kind of descriptor. After a failure, errno says why. */
#ifndef VERBS_FILES_DESCRIPTOR_H
#define VERBS_FILES_DESCRIPTOR_H

#include <sys/types.h>

#include "backup/ports.h"

/* This offset stands for the descriptor's own position, which is all that a pipe has. */
#define DESCRIPTOR_NEXT ((off_t)-1)

/* Appends `size` bytes to `out`, or fewer if the file ends. */
MUST_CHECK bool descriptor_read(int fd, off_t offset, size_t size, struct buf *out);
MUST_CHECK bool descriptor_write(int fd, off_t offset, struct bytes bytes);

/* Returns $TMPDIR or /var/tmp. */
const char *descriptor_temporary_directory(void);
/* Returns a new file without a name there, or -1. */
int descriptor_open_temporary(void);
/* Describes errno as a failure of such a file, and returns IO. */
enum status descriptor_blame_temporary(struct error *error);

/* This is such a file behind ports. */
struct temporary {
    struct backup_sink sink;
    struct backup_source source;
    int fd; /* -1 unless it is open */
};

MUST_CHECK enum status temporary_open(struct temporary *s, struct error *error);
void temporary_close(struct temporary *s);

#endif
