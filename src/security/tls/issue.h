/* Makes keys and certificates, for `dougong cert`, the simulator and tests. */
#ifndef TLS_ISSUE_H
#define TLS_ISSUE_H

#include "base/bytes.h"
#include "base/status.h"

enum tls_holder {
    TLS_HOLDER_AUTHORITY,
    TLS_HOLDER_NODE,   /* may serve and dial, under each of its names */
    TLS_HOLDER_CLIENT, /* may only dial, and names no host */
};

/* These are PEM texts. */
struct tls_pair {
    struct buf certificate;
    struct buf key;
};

struct tls_order {
    enum tls_holder holder;
    const char *names; /* For a node, hosts separated by commas. Otherwise one word. */
    uint64_t from_ms;  /* It is valid between these wall times. */
    uint64_t until_ms;
    const struct tls_pair *authority; /* NULL for an authority */
};

void tls_pair_init(struct tls_pair *pair);
void tls_pair_deinit(struct tls_pair *pair);

/*
 * Fills an empty pair. Returns INVALID for a bad name or an unusable authority. The certificate
 * ends with its authority at the latest.
 */
MUST_CHECK enum status tls_issue(const struct tls_order *order,
                                 struct tls_pair *out_pair,
                                 struct error *error);
/*
 * Appends a copy of the certificate with the order's dates, for the same key and uses. Names in the
 * order, which may be NULL, must be among its own. Returns NOT_FOUND if the text has no certificate
 * that the authority has issued to another.
 */
MUST_CHECK enum status tls_renew(const struct tls_order *order,
                                 struct bytes certificate,
                                 struct buf *out_certificate,
                                 struct error *error);

struct tls_revocation {
    struct bytes crl;         /* the authority's present list, or empty */
    struct bytes certificate; /* may be empty */
    /* Those of these certificates that have the same key are revoked too. It may be empty. */
    struct bytes superseded;
};

/* Appends the next CRL of the order's authority. It is dated from_ms, and lasts as long as that. */
MUST_CHECK enum status tls_revoke(const struct tls_order *order,
                                  const struct tls_revocation *what,
                                  struct buf *out_crl,
                                  struct error *error);
/* Returns false also if one of the texts is unusable. */
bool tls_is_revoked(const struct tls_revocation *what);
/* Appends those of the certificates that have not expired, and are no authority's. */
MUST_CHECK enum status tls_keep_unexpired(struct bytes certificates,
                                          uint64_t wall_ms,
                                          struct buf *out,
                                          struct error *error);
/* Gives the time at which the authority, or one above it in its file, expires. */
MUST_CHECK enum status tls_authority_end(const struct tls_pair *authority,
                                         uint64_t *out_ms,
                                         struct error *error);

#endif
