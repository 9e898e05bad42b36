#ifndef TLS_SUBJECT_H
#define TLS_SUBJECT_H

#include <openssl/x509.h>

#include "base/bytes.h"
#include "base/config/tls_settings.h"

/* Appends the name as Java's X500Principal.getName() prints it. */
void tls_subject_append(const X509_NAME *name, struct buf *out);
/* Returns the users that the certificate offers, a line each, or NULL. The caller frees them. */
char *tls_subject_users(const X509 *certificate, enum tls_user_field field);

#endif
