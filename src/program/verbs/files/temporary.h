/*
 * A temporary file has no name, and is encrypted under a key that exists only in memory. So the
 * blocks that it leaves on the disk show nothing.
 */
#ifndef VERBS_FILES_TEMPORARY_H
#define VERBS_FILES_TEMPORARY_H

#include "program/backup/ports.h"
#include "security/cipher/stream.h"

struct temporary {
    struct backup_sink sink; /* appends */
    struct backup_source source;
    int fd; /* -1 unless it is open */
    struct cipher_key key;
    uint64_t size; /* of what the sink has taken */
};

/* Returns $TMPDIR or /var/tmp. */
const char *temporary_directory(void);

MUST_CHECK enum status temporary_open(struct temporary *t, struct error *error);
/* Each byte may be written only once, or its keystream would hide two texts. */
MUST_CHECK enum status temporary_write(struct temporary *t,
                                       uint64_t offset,
                                       struct bytes bytes,
                                       struct error *error);
/* Does nothing unless it is open. It may then be opened again, as a new file with a new key. */
void temporary_close(struct temporary *t);

#endif
