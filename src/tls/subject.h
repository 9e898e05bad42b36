#ifndef TLS_SUBJECT_H
#define TLS_SUBJECT_H

#include <openssl/x509.h>

#include "base/bytes.h"

/* Appends the name as Java's X500Principal.getName() prints it. */
void tls_subject_append(const X509_NAME *name, struct buf *out);

#endif
