#include "model/lock/notice.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/codec.h"
#include "base/limits.h"
#include "base/protocol/resp_writer.h"
#include "replication/peer/message_kind.h"

#define TOKEN_TEXT_BYTES 24u

/* The header is followed by the name. */
#define HEADER_BYTES 22u

static const char *const words[LOCK_EVENT_COUNT] = {
    [LOCK_EVENT_GRANTED] = "granted",
    [LOCK_EVENT_CHANGED] = "changed",
    [LOCK_EVENT_RELEASED] = "released",
    [LOCK_EVENT_DANGER] = "danger",
    [LOCK_EVENT_LOST] = "lost",
    [LOCK_EVENT_LEFT] = "left",
};

void lock_write_token(struct buf *out, uint64_t token)
{
    char text[TOKEN_TEXT_BYTES];
    (void)snprintf(text, sizeof text, "%" PRIu64, token);
    resp_write_bulk_text(out, text);
}

void lock_notice_text(const struct lock_notice *n, struct buf *out)
{
    buf_printf(out, "%s %" PRIu64 " ", words[n->event], n->token);
    buf_append_bytes(out, n->owner);
}

void lock_notice_push(const struct lock_notice *n, struct buf *out)
{
    resp_write_push(out, 3, 4);
    resp_write_bulk_text(out, "lock");
    resp_write_bulk_text(out, words[n->event]);
    resp_write_bulk(out, n->name);
    lock_write_token(out, n->token);
}

void lock_notice_append(struct buf *out, const struct lock_notice *n)
{
    struct encoder e = encoder_append(out, HEADER_BYTES);
    encode_u8(&e, MESSAGE_LOCKS);
    encode_u8(&e, (uint8_t)n->event);
    encode_u32(&e, n->client.start_number);
    encode_u64(&e, n->client.id);
    encode_u64(&e, n->token);
    buf_append_bytes(out, n->name);
}

bool lock_notice_read(struct bytes message, struct lock_notice *out)
{
    struct decoder d = decoder_of(message);
    decoder_require(&d, decode_u8(&d) == MESSAGE_LOCKS);
    *out = (struct lock_notice){.event = (enum lock_event)decode_u8(&d)};
    out->client.start_number = decode_u32(&d);
    out->client.id = decode_u64(&d);
    out->token = decode_u64(&d);
    out->name = decode_rest(&d);
    return !d.has_failed && out->event < LOCK_EVENT_COUNT &&
           out->name.size <= LIMIT_LOCK_NAME_BYTES;
}
