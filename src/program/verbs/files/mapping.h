/* A part of a file as bytes in memory, for parsers that work on bytes of any size. */
#ifndef VERBS_FILES_MAPPING_H
#define VERBS_FILES_MAPPING_H

#include "program/verbs/files/temporary.h"

/* Replaces a mapping, or empty bytes. If the file later shrinks or fails, the process ends. */
MUST_CHECK enum status mapping_open(struct bytes *mapping,
                                    int fd,
                                    uint64_t offset,
                                    uint64_t size,
                                    struct error *error);
/*
 * Does the same for a temporary file, which the mapping may outlive. Its bytes are decrypted when
 * they are touched. So one thread must use all such mappings, and pass none to a system call.
 */
MUST_CHECK enum status mapping_open_temporary(struct bytes *mapping,
                                              const struct temporary *file,
                                              uint64_t offset,
                                              uint64_t size,
                                              struct error *error);
void mapping_close(struct bytes *mapping);
/* Gives back the memory of what has been read. The bytes stay valid. */
void mapping_release(struct bytes mapping);

#endif
