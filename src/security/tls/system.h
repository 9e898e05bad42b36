/* What OpenSSL takes from the operating system: its configuration, and the public authorities. */
#ifndef TLS_SYSTEM_H
#define TLS_SYSTEM_H

#include <openssl/types.h>

/*
 * For an OpenSSL that is not the system's, before its first use: it will read no configuration,
 * which could name the providers and algorithms of another build. `authorities_file` is where this
 * system has its authorities, or NULL. It is borrowed for good.
 */
void tls_system_isolate(const char *authorities_file);

void tls_system_add_authorities(X509_STORE *to);

#endif
