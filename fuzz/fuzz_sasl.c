/*
 * Takes any bytes as each token of DIGEST-MD5, as a login, as the id of an ACL, and as the subject
 * of a certificate. fuzz_zookeeper.c has the exchange with a whole node.
 */
#include "base/assert.h"
#include "base/limits.h"
#include "model/znode/principal.h"
#include "security/acl/digest_md5.h"
#include "security/tls/subject.h"

static const struct digest nonce;

/* The corpus has responses to this nonce, but none with this password. */
static void as_response(struct bytes input)
{
    struct digest_md5_token response;
    struct sasl_secret secret = digest_md5_secret(input, bytes_of_text("unknown"));
    if (digest_md5_read_response(input, &nonce, &response)) {
        ensure(digest_md5_is_beginning(input));
        ensure(!digest_md5_proves(&response, &secret));
    }
}

/* Returns whether the server has understood the client. They must then agree on everything. */
static bool exchange(struct bytes user, struct bytes challenge)
{
    struct digest_md5_client client = {.user = user, .secret = digest_md5_secret(user, user)};
    struct digest_md5_token response;
    struct buf sent = buf_empty(BUF_UNBOUNDED);
    struct buf expected = buf_empty(KIB);
    struct buf confirmation = buf_empty(KIB);
    bool is_read = digest_md5_respond(&client, challenge, &sent, &expected) &&
                   digest_md5_read_response(buf_bytes(&sent), &nonce, &response);
    if (is_read) {
        ensure(bytes_equal(response.fields[DIGEST_MD5_USERNAME], user));
        ensure(digest_md5_proves(&response, &client.secret));
        digest_md5_confirm(&response, &client.secret, &confirmation);
        ensure(bytes_equal(buf_bytes(&confirmation), buf_bytes(&expected)));
    }
    buf_deinit(&sent);
    buf_deinit(&expected);
    buf_deinit(&confirmation);
    return is_read;
}

/* An ACL must be able to name each subject. OpenSSL prints no OID of many hundred bytes. */
static void as_subject(struct bytes der)
{
    X509_NAME *name = d2i_X509_NAME(NULL, &der.data, (long)der.size);
    struct buf text = buf_empty(BUF_UNBOUNDED);
    if (name != NULL) {
        tls_subject_append(name, &text);
        ensure(principal_is_x509(buf_bytes(&text)) || der.size > KIB / 2);
    }
    X509_NAME_free(name);
    buf_deinit(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct buf challenge = buf_empty(KIB);
    digest_md5_challenge(&nonce, &challenge);
    as_response(input);
    (void)exchange(bytes_of_text("app"), input);
    bool is_read = exchange(input, buf_bytes(&challenge));
    ensure(is_read || size == 0 || size > LIMIT_USER_NAME_BYTES);
    (void)principal_is_sasl(input);
    (void)principal_is_x509(input);
    as_subject(input);
    buf_deinit(&challenge);
    return 0;
}
