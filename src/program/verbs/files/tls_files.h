/* Reads the operator's certificates and keys for src/security/tls. */
#ifndef VERBS_FILES_TLS_FILES_H
#define VERBS_FILES_TLS_FILES_H

#include "security/tls/context.h"

/*
 * This is the `read` of a struct tls_reader, and ignores `owner`. It returns NOT_FOUND for a
 * missing file. In a directory it reads the files that `openssl rehash` has named, as OpenSSL
 * itself would.
 */
MUST_CHECK enum status tls_files_read(void *owner,
                                      const char *path,
                                      bool is_directory,
                                      struct buf *out,
                                      struct error *error);

/* Returns the real time, by which certificates are made and checked outside a node. */
uint64_t tls_files_wall_ms(void);

#endif
