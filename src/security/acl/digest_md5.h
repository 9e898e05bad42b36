/*
 * These are both sides of SASL's mechanism DIGEST-MD5 (RFC 2831), with the realm and the service of
 * ZooKeeper. It only authenticates, and protects none of the later packets.
 *
 *     server   challenge      a nonce
 *     client   response       its name, a nonce of its own, and a hash of both nonces and the
 * secret server   confirmation   another such hash
 */
#ifndef ACL_DIGEST_MD5_H
#define ACL_DIGEST_MD5_H

#include "security/acl/password.h"

/* The RFC allows no longer token. */
#define DIGEST_MD5_TOKEN_BYTES 4096u

enum digest_md5_field {
    DIGEST_MD5_USERNAME,
    DIGEST_MD5_REALM,
    DIGEST_MD5_NONCE,
    DIGEST_MD5_CNONCE,
    DIGEST_MD5_NC,
    DIGEST_MD5_QOP,
    DIGEST_MD5_URI,
    DIGEST_MD5_AUTHZID,
    DIGEST_MD5_RESPONSE,
    DIGEST_MD5_CHARSET,
    DIGEST_MD5_FIELDS,
};

/* The fields point into the text, so this cannot be copied. An absent one has no data. */
struct digest_md5_token {
    struct bytes fields[DIGEST_MD5_FIELDS];
    /* private */
    uint8_t text[DIGEST_MD5_TOKEN_BYTES];
    size_t size;
};

/* The name and the password are in UTF-8. */
struct sasl_secret digest_md5_secret(struct bytes user, struct bytes password);

/* A client begins with nothing, or with a response to the nonce of an earlier connection. */
bool digest_md5_is_beginning(struct bytes bytes);
/* The server draws a new nonce for each connection. */
void digest_md5_challenge(const struct digest *nonce, struct buf *out);
/* Returns false unless the bytes are a response to that challenge. It may still be a wrong one. */
MUST_CHECK bool digest_md5_read_response(struct bytes bytes,
                                         const struct digest *nonce,
                                         struct digest_md5_token *out_response);
/* Returns whether the client knows the secret. Nobody knows an absent one. */
bool digest_md5_proves(const struct digest_md5_token *response, const struct sasl_secret *secret);
void digest_md5_confirm(const struct digest_md5_token *response,
                        const struct sasl_secret *secret,
                        struct buf *out);

struct digest_md5_client {
    struct bytes user;
    struct sasl_secret secret;
    struct digest nonce;
};

/* Appends a response, and the confirmation to expect. Returns false for a malformed challenge. */
MUST_CHECK bool digest_md5_respond(const struct digest_md5_client *client,
                                   struct bytes challenge,
                                   struct buf *out_response,
                                   struct buf *out_confirmation);

#endif
