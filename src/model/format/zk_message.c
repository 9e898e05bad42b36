#include "model/format/zk_message.h"

#include "base/codec.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"

#define ORDER_VERSION 1u
/* The header is followed by the identities and the body. */
#define ORDER_HEADER_BYTES 34u
#define ANSWER_HEADER_BYTES 13u

size_t zk_order_size(const struct zk_order *order)
{
    return ORDER_HEADER_BYTES + order->auth_ids.size + order->body.size;
}

void zk_order_append(struct buf *out, const struct zk_order *order)
{
    struct encoder e = encoder_append(out, zk_order_size(order));
    encode_u8(&e, ORDER_VERSION);
    encode_u8(&e, (uint8_t)order->verb);
    encode_u32(&e, order->timeout_ms);
    encode_u64(&e, order->session);
    encode_u64(&e, order->version);
    encode_u64(&e, order->number);
    encode_u32(&e, (uint32_t)order->auth_ids.size);
    encode_bytes(&e, order->auth_ids);
    encode_bytes(&e, order->body);
}

enum status zk_order_read(struct bytes bytes, struct zk_order *out)
{
    struct decoder d = decoder_of(bytes);
    uint8_t version = decode_u8(&d);
    *out = (struct zk_order){.verb = (enum zk_verb)decode_u8(&d)};
    if (version > ORDER_VERSION || out->verb >= ZK_VERB_END) {
        return STATUS_UNSUPPORTED;
    }
    out->timeout_ms = decode_u32(&d);
    out->session = decode_u64(&d);
    out->version = decode_u64(&d);
    out->number = decode_u64(&d);
    out->auth_ids = decode_bytes(&d, decode_u32(&d));
    out->body = decode_rest(&d);
    if (out->verb == ZK_VERB_OPEN || out->verb == ZK_VERB_ATTACH) {
        decoder_require(&d, out->timeout_ms > 0 && out->timeout_ms <= LIMIT_LEASE_MS);
        decoder_require(&d, out->body.size == ZK_SECRET_BYTES);
    }
    if (out->verb == ZK_VERB_ADMIT) {
        decoder_require(&d, zk_login_read(out->body, &(struct zk_login){0}));
    }
    return d.has_failed || version == 0 || out->verb == 0 ? STATUS_MALFORMED : STATUS_OK;
}

uint8_t *zk_answer_reserve(struct buf *reply, const struct zk_answer *answer)
{
    size_t at = 0;
    size_t size = ANSWER_HEADER_BYTES + answer->body.size;
    resp_write_bulk_room(reply, size, &at);
    struct encoder e = encoder_of(reply->data + at, size);
    encode_u8(&e, (uint8_t)answer->verdict);
    encode_u64(&e, answer->zxid);
    encode_u32(&e, (uint32_t)answer->error);
    return e.at;
}

void zk_answer_append(struct buf *reply, const struct zk_answer *answer)
{
    bytes_copy(zk_answer_reserve(reply, answer), answer->body);
}

bool zk_answer_read(struct bytes reply, struct zk_answer *out)
{
    struct resp_value value;
    if (resp_value_read(&reply, &value) != STATUS_OK || value.type != RESP_TYPE_BULK) {
        return false;
    }
    struct decoder d = decoder_of(value.text);
    out->verdict = (enum zk_verdict)decode_u8(&d);
    out->zxid = decode_u64(&d);
    out->error = (int32_t)decode_u32(&d);
    out->body = decode_rest(&d);
    return !d.has_failed && out->verdict < ZK_VERDICT_END;
}

void zk_login_append(struct buf *out, struct zk_login login)
{
    if (login.users_version != 0) {
        buf_append_u64(out, login.users_version);
        buf_append_u32(out, login.user_mark);
    }
}

bool zk_login_read(struct bytes bytes, struct zk_login *out)
{
    struct decoder d = decoder_of(bytes);
    out->users_version = decode_u64(&d);
    out->user_mark = decode_u32(&d);
    return bytes.size == 0 || (decoder_is_done(&d) && out->users_version != 0);
}

void zk_grant_append(struct buf *out, const struct zk_grant *grant)
{
    buf_append_u64(out, grant->session);
    buf_append_u64(out, grant->version);
    buf_append_u32(out, grant->timeout_ms);
    zk_login_append(out, grant->login);
}

bool zk_grant_read(struct bytes body, struct zk_grant *out)
{
    struct decoder d = decoder_of(body);
    out->session = decode_u64(&d);
    out->version = decode_u64(&d);
    out->timeout_ms = decode_u32(&d);
    return !d.has_failed && zk_login_read(d.rest, &out->login);
}
