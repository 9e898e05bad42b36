#include "program/migrate/zookeeper/sasl.h"

#define XID 1
#define REPLY_BYTES_MAX (2 * DIGEST_MD5_TOKEN_BYTES)

/* Lends the source's token. It is empty after a refusal, and if the reply is malformed. */
static enum status exchange(struct walk_source *source, struct bytes token, struct bytes *out_token)
{
    struct buf packet = buf_empty(BUF_UNBOUNDED);
    struct bytes reply = {0};
    size_t begin = jute_begin_packet(&packet);
    jute_put_i32(&packet, XID);
    jute_put_i32(&packet, ZK_SASL);
    jute_put_bytes(&packet, token);
    jute_end_packet(&packet, begin);
    source->send(source, buf_bytes(&packet));
    buf_deinit(&packet);
    *out_token = reply;
    enum status s = source->read(source, sizeof(uint32_t), &reply);
    if (s != STATUS_OK || get_u32_be(reply.data) > REPLY_BYTES_MAX) {
        return s;
    }
    s = source->read(source, get_u32_be(reply.data), &reply);
    if (s == STATUS_OK) {
        struct decoder d = decoder_of(reply);
        decoder_require(&d, jute_i32(&d) == XID);
        (void)jute_i64(&d);
        decoder_require(&d, jute_i32(&d) == ZK_OK);
        *out_token = jute_bytes(&d);
    }
    return s;
}

enum status walk_log_in_by_sasl(struct walk_source *source, struct error *error)
{
    struct digest_md5_client *client = source->sasl;
    struct buf response = buf_empty(BUF_UNBOUNDED);
    struct buf confirmation = buf_empty(BUF_UNBOUNDED);
    struct bytes token;
    /* Each connection needs a nonce of its own. */
    client->nonce = password_digest(bytes_of(&client->nonce, sizeof client->nonce));
    enum status s = exchange(source, bytes_of_text(""), &token);
    if (s == STATUS_OK && !digest_md5_respond(client, token, &response, &confirmation)) {
        s = error_set(error,
                      STATUS_INVALID,
                      "the source does not offer SASL with DIGEST-MD5; leave out --source-sasl, "
                      "and give the digest of its superuser");
    }
    s = s == STATUS_OK ? exchange(source, buf_bytes(&response), &token) : s;
    if (s == STATUS_OK && !bytes_equal(token, buf_bytes(&confirmation))) {
        s = error_set(
            error,
            STATUS_INVALID,
            "the source does not confirm the login by SASL; check --source-user and its password");
    }
    buf_deinit(&response);
    buf_deinit(&confirmation);
    return s;
}
