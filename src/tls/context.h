/*
 * A context holds the certificates, keys and authorities that one set of settings names. It does
 * not change, and streams that were made from it outlive it. Any thread may create one.
 */
#ifndef TLS_CONTEXT_H
#define TLS_CONTEXT_H

#include "config/tls_settings.h"

#define TLS_DIGEST_BYTES 32u

/* The program supplies the files, since they are the operator's and not in the node's directory. */
struct tls_reader {
    /*
     * Appends a file, or the authorities of a directory, without exceeding the room of `out`. It
     * blocks and runs on any thread. An error's text says why, without the path.
     */
    enum status (*read)(void *owner,
                        const char *path,
                        bool is_directory,
                        struct buf *out,
                        struct error *error);
    void *owner;
};

struct tls_recipe {
    const struct tls_settings *settings;
    struct tls_reader reader;
    /* If the files are still those of this digest, no context is made. It may be NULL. */
    const uint8_t *known_digest;
    const char *peer_address; /* what the certificates must fit for tls-cluster; may be NULL */
    uint64_t wall_ms;
};

struct ssl_ctx_st;

struct tls_context {
    uint8_t digest[TLS_DIGEST_BYTES]; /* of the files */
    uint64_t expires_ms;              /* when the first of its own certificates does */
    /* This says why others would refuse its own certificates. Its code is OK if they would not. */
    struct error flaw;
    /* private */
    struct ssl_ctx_st *accepting; /* NULL without a certificate */
    struct ssl_ctx_st *dialling;
    enum tls_demand auth_clients;
    bool has_client_certificate;
};

/*
 * Reads the files and gives a context. Returns EXISTS if they are unchanged, and INVALID with an
 * error that names the file. A program that only dials and names no authority trusts the system's.
 */
MUST_CHECK enum status tls_context_create(const struct tls_recipe *recipe,
                                          struct tls_context **out_context,
                                          struct error *error);
/* Accepts NULL. */
void tls_context_destroy(struct tls_context *context);

struct x509_st;

/* Returns whether the certificate names the host of "host:port". Its subject does not count. */
bool tls_certificate_fits(struct x509_st *certificate, const char *address);

#endif
