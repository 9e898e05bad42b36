/*
 * A context holds the certificates, keys and authorities that one set of settings names. It does
 * not change, and engines that were made from it outlive it. Any thread may create one.
 */
#ifndef TLS_CONTEXT_H
#define TLS_CONTEXT_H

#include "base/config/tls_settings.h"

#define TLS_DIGEST_BYTES 32u
#define TLS_SUBJECT_BYTES 128u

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
    const char *peer_address;   /* what the certificates must fit for tls-cluster; may be NULL */
    const char *client_address; /* of the TLS port for clients; NULL if there is none */
    uint64_t wall_ms;
};

/* For these reasons others would refuse a context's own certificates. */
enum tls_flaw {
    TLS_FLAW_REVOKED,
    TLS_FLAW_EXPIRED,
    TLS_FLAW_EARLY,
    TLS_FLAW_PURPOSE,
    TLS_FLAW_WEAK,
    TLS_FLAW_BROKEN,
    TLS_FLAW_HANDSHAKE,
    TLS_FLAW_PEER_HOST,
    TLS_FLAW_UNTRUSTED,
    TLS_FLAW_COUNT,
};

/* Each side has a certificate of its own, and authorities for those of the other end. */
enum tls_side {
    TLS_SIDE_CLIENTS,
    TLS_SIDE_PEERS, /* It accepts other nodes. */
    TLS_SIDE_DIALLING,
    TLS_SIDE_COUNT,
};

struct crls;
struct ssl_ctx_st;
struct stack_st_X509;

struct tls_context {
    uint8_t digest[TLS_DIGEST_BYTES]; /* of the files */
    /* These describe the first certificate to expire in its own chains, authorities included. */
    uint64_t expires_ms;
    enum tls_setting expiring_file;
    char expiring_subject[TLS_SUBJECT_BYTES];
    /* private */
    struct error flaws[TLS_FLAW_COUNT]; /* The code is OK for each that it does not have. */
    /* These two are set only with a client_address. */
    bool has_known_authority;
    bool names_client_host;
    /* The first two are NULL without a certificate, and the same without files for peers. */
    struct ssl_ctx_st *sides[TLS_SIDE_COUNT];
    struct stack_st_X509 *peer_authorities; /* NULL unless peers have their own */
    struct crls *crls;                      /* may be NULL */
    uint8_t digest_without_crls[TLS_DIGEST_BYTES];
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

/* Returns a flaw of a kind that `old` does not have, or NULL. `old` may be NULL. */
const struct error *tls_context_flaw(const struct tls_context *context,
                                     const struct tls_context *old);
/* Returns INVALID if `next`, made from the recipe, would turn away some that `old` serves. */
MUST_CHECK enum status tls_context_may_replace(const struct tls_context *next,
                                               const struct tls_context *old,
                                               const struct tls_recipe *recipe,
                                               struct error *error);

struct x509_st;
struct asn1_string_st;

/* Returns a certificate's date as a wall time. */
uint64_t tls_time_ms(const struct asn1_string_st *moment);
/* Returns whether the certificate names the host of "host:port". Its subject does not count. */
bool tls_certificate_fits(struct x509_st *certificate, const char *address);

#endif
