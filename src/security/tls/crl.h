/*
 * The lists of revoked certificates. OpenSSL's own check would refuse every certificate once a list
 * is overdue, and all those of an authority without a list. This one looks at no clock (TLS-7).
 */
#ifndef TLS_CRL_H
#define TLS_CRL_H

#include <openssl/x509.h>

#include "base/bytes.h"
#include "base/status.h"

/* Any thread may read this, but only one may count its references. */
struct crls {
    uint64_t mark;       /* a hash of the revoked serial numbers; never 0 */
    uint64_t due_ms;     /* when the first list is due to be replaced, or 0 */
    unsigned verified;   /* lists that one of the authorities has signed */
    unsigned unverified; /* lists of others, such as intermediate or former authorities */
    /* private */
    STACK_OF(X509_CRL) * lists;
    STACK_OF(X509) * signers; /* one for each list; NULL for one that is unverified */
    size_t references;
};

/* Returns NULL with an error if a list is damaged, or has an authority's name but not its
 * signature. */
struct crls *crls_create(struct bytes text, STACK_OF(X509) * authorities, struct error *error);
/* These accept NULL. */
struct crls *crls_ref(struct crls *c);
void crls_unref(struct crls *c);
/* Returns whether any certificate is revoked in a path that leads from its holder to a root. */
bool crls_revoke(const struct crls *c, STACK_OF(X509) * path);

#endif
