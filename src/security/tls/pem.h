/* Reads certificates and keys from PEM text. This header is private to src/security/tls. */
#ifndef TLS_PEM_H
#define TLS_PEM_H

#include <openssl/x509.h>

#include "base/bytes.h"
#include "base/status.h"

/* Returns at least one certificate, in the order of the text, or NULL with an error. */
STACK_OF(X509) * pem_certificates(struct bytes text, struct error *error);
/* Does the same for CRLs. These may also be in DER, as authorities publish them. */
STACK_OF(X509_CRL) * pem_crls(struct bytes text, struct error *error);
/* Returns the first private key, or NULL with an error. An empty password means none. */
EVP_PKEY *pem_key(struct bytes text, const char *password, struct error *error);

/* Returns the reason of OpenSSL's oldest error on this thread, in static memory. Forgets all. */
const char *pem_take_reason(void);
/* Overwrites and frees a buffer that may hold a key. */
void pem_wipe(struct buf *text);
/* Returns whether the text has a private key, readable or not. */
bool pem_has_key(struct bytes text);

#endif
