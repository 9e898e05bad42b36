/* Blocking reads, writes and syncs of any kind of descriptor. After a failure, errno says why. */
#ifndef VERBS_FILES_DESCRIPTOR_H
#define VERBS_FILES_DESCRIPTOR_H

#include <sys/types.h>

#include "base/bytes.h"
#include "base/status.h"

/* This offset stands for the descriptor's own position, which is all that a pipe has. */
#define DESCRIPTOR_NEXT ((off_t)-1)

/* Appends `size` bytes to `out`, or fewer if the file ends. */
MUST_CHECK bool descriptor_read(int fd, off_t offset, size_t size, struct buf *out);
MUST_CHECK bool descriptor_write(int fd, off_t offset, struct bytes bytes);
/* Pipes, most devices and the directories of some file systems have nothing to sync, and succeed.
 */
MUST_CHECK bool descriptor_sync(int fd);
/* Makes the name of a file or a directory durable. */
MUST_CHECK bool descriptor_sync_name(const char *path);
/* Makes a durable directory, unless the name exists. */
MUST_CHECK bool descriptor_make_directory(const char *path, mode_t mode);
/* Returns what errno means to a writer: NO_SPACE, UNSUPPORTED if waiting cannot help, or IO. */
enum status descriptor_failure(void);

#endif
