#include "gateway/router/forward_message.h"

#include "base/assert.h"
#include "base/protocol/resp_reply.h"
#include "replication/peer/message_kind.h"

/* These flags share a word with the group of a batch. */
#define WANTS_VERSIONS (1u << 31)
#define IS_SPECULATIVE (1u << 30)
#define IS_PART (1u << 29)
#define IS_STALE (1u << 28)
#define TRACK_SHIFT 26u
#define TRACK_BITS (3u << TRACK_SHIFT)

/* ---- writing --------------------------------------------------------------------------------- */

static void start(struct buf *out, enum message_kind kind, uint32_t start_number)
{
    ensure(out->size == 0);
    struct encoder e = encoder_append(out, FORWARD_HEADER_BYTES);
    encode_u8(&e, (uint8_t)kind);
    encode_zeros(&e, 3);
    encode_u32(&e, start_number);
}

void forward_requests_start(struct buf *out, uint32_t start_number)
{
    start(out, MESSAGE_REQUESTS, start_number);
}

void forward_batch_append(struct buf *out, const struct forward_batch *batch)
{
    ensure(batch->count > 0 || batch->is_stale);
    struct encoder e = encoder_append(out, FORWARD_BATCH_BYTES);
    uint32_t flags =
        (batch->wants_versions ? WANTS_VERSIONS : 0) | (batch->is_speculative ? IS_SPECULATIVE : 0);
    flags |= batch->is_stale ? IS_STALE : 0;
    flags |= (uint32_t)batch->track << TRACK_SHIFT;
    encode_u32(&e, batch->group | flags | (batch->is_part ? IS_PART : 0));
    encode_u32(&e, batch->count);
    encode_u64(&e, batch->correlation_id);
    if (batch->is_part) {
        buf_append_u32(out, batch->first_item);
    }
    if (batch->is_stale) {
        buf_append_u32(out, batch->ages.fresh_ms);
        buf_append_u32(out, batch->ages.resolved_ms);
    }
}

void forward_command_head_append(struct buf *out, size_t size)
{
    ensure(size <= UINT32_MAX);
    buf_append_u32(out, (uint32_t)size);
}

void forward_command_append(struct buf *out, struct bytes command)
{
    buf_append_sized(out, command);
}

void forward_replies_start(struct buf *out, uint32_t start_number)
{
    start(out, MESSAGE_REPLIES, start_number);
}

void forward_reply_head_append(struct buf *out, const struct forward_reply *reply)
{
    ensure(reply->reply.size <= UINT32_MAX);
    ensure((reply->verdict == FORWARD_DONE) == (reply->reply.size > 0));
    struct encoder e = encoder_append(out, FORWARD_REPLY_BYTES);
    encode_u64(&e, reply->correlation_id);
    encode_u32(&e, reply->item);
    encode_u32(&e, reply->leader);
    encode_u32(&e, (uint32_t)reply->reply.size);
    encode_u8(&e, (uint8_t)reply->verdict);
    encode_u8(&e, reply->has_versions ? 1 : 0);
    encode_zeros(&e, 2);
    if (reply->has_versions) {
        e = encoder_append(out, FORWARD_VERSIONS_BYTES);
        encode_u32(&e, reply->group);
        encode_u64(&e, reply->changed_at);
        encode_u64(&e, reply->operations);
    }
}

void forward_reply_append(struct buf *out, const struct forward_reply *reply)
{
    forward_reply_head_append(out, reply);
    buf_append_bytes(out, reply->reply);
}

/* ---- reading --------------------------------------------------------------------------------- */

static struct forward_reader reader_of(struct bytes message, enum message_kind kind)
{
    struct decoder d = decoder_of(message);
    decoder_require(&d, decode_u8(&d) == kind && decode_zeros(&d, 3));
    uint32_t start_number = decode_u32(&d);
    decoder_require(&d, d.rest.size > 0); /* No node sends an empty message. */
    return (struct forward_reader){.start_number = start_number, .body = d};
}

enum status forward_requests_read(struct bytes message, struct forward_reader *out)
{
    *out = reader_of(message, MESSAGE_REQUESTS);
    struct forward_reader check = *out;
    struct forward_batch batch;
    while (forward_next_batch(&check, &batch)) {
        decoder_require(&check.body, batch.count > 0 || batch.is_stale);
        decoder_require(&check.body, batch.track < TRACK_COUNT);
        for (uint32_t i = 0; i < batch.count && !check.body.has_failed; i++) {
            decode_sized(&check.body);
        }
    }
    return check.body.has_failed ? STATUS_MALFORMED : STATUS_OK;
}

/* Clients get these bytes unchanged, so anything but one value would misalign later replies. */
static bool is_one_value(struct bytes reply)
{
    size_t size = 0;
    return resp_reply_size(reply, &size) == STATUS_OK && size == reply.size;
}

enum status forward_replies_read(struct bytes message, struct forward_reader *out)
{
    *out = reader_of(message, MESSAGE_REPLIES);
    struct forward_reader check = *out;
    struct forward_reply r;
    while (forward_next_reply(&check, &r)) {
        bool has_none = r.verdict >= FORWARD_REFUSED && r.verdict <= FORWARD_MOVED;
        decoder_require(&check.body,
                        has_none ? r.reply.size == 0
                                 : r.verdict == FORWARD_DONE && is_one_value(r.reply));
    }
    return check.body.has_failed ? STATUS_MALFORMED : STATUS_OK;
}

bool forward_next_batch(struct forward_reader *reader, struct forward_batch *out_batch)
{
    if (forward_is_read(reader)) {
        return false;
    }
    uint32_t word = decode_u32(&reader->body);
    out_batch->group = word & ~(WANTS_VERSIONS | IS_SPECULATIVE | IS_PART | IS_STALE | TRACK_BITS);
    out_batch->track = (enum track)((word & TRACK_BITS) >> TRACK_SHIFT);
    out_batch->is_part = (word & IS_PART) != 0;
    out_batch->wants_versions = (word & WANTS_VERSIONS) != 0;
    out_batch->is_speculative = (word & IS_SPECULATIVE) != 0;
    out_batch->count = decode_u32(&reader->body);
    out_batch->correlation_id = decode_u64(&reader->body);
    out_batch->first_item = out_batch->is_part ? decode_u32(&reader->body) : 0;
    out_batch->is_stale = (word & IS_STALE) != 0;
    if (out_batch->is_stale) {
        out_batch->ages.fresh_ms = decode_u32(&reader->body);
        out_batch->ages.resolved_ms = decode_u32(&reader->body);
    }
    return true;
}

struct bytes forward_next_command(struct forward_reader *reader)
{
    struct bytes command = decode_sized(&reader->body);
    ensure(!reader->body.has_failed);
    return command;
}

bool forward_next_reply(struct forward_reader *reader, struct forward_reply *out_reply)
{
    struct decoder d = reader->body;
    if (d.rest.size == 0) {
        return false;
    }
    out_reply->correlation_id = decode_u64(&d);
    out_reply->item = decode_u32(&d);
    out_reply->leader = decode_u32(&d);
    uint32_t size = decode_u32(&d);
    out_reply->verdict = (enum forward_verdict)decode_u8(&d);
    uint8_t has_versions = decode_u8(&d);
    decoder_require(&d, has_versions <= (out_reply->verdict == FORWARD_DONE ? 1 : 0));
    decoder_require(&d, decode_zeros(&d, 2));
    out_reply->has_versions = has_versions == 1;
    if (out_reply->has_versions) {
        out_reply->group = decode_u32(&d);
        out_reply->changed_at = decode_u64(&d);
        out_reply->operations = decode_u64(&d);
    }
    out_reply->reply = decode_bytes(&d, size);
    reader->body = d;
    return true;
}
