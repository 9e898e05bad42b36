#include "replication/clock/message.h"

#include "base/codec.h"
#include "replication/peer/message_kind.h"

void clock_message_encode(const struct clock_message *m, uint8_t out_bytes[CLOCK_MESSAGE_BYTES])
{
    struct encoder e = encoder_of(out_bytes, CLOCK_MESSAGE_BYTES);
    encode_u8(&e, MESSAGE_CLOCK);
    encode_u8(&e, m->is_answer ? 1 : 0);
    encode_u64(&e, (uint64_t)m->asked_ms);
    encode_u64(&e, (uint64_t)m->wall_ms);
    encode_u64(&e, (uint64_t)m->steady_ms);
    encode_u64(&e, (uint64_t)m->time_ms);
}

static int64_t decode_ms(struct decoder *d)
{
    uint64_t ms = decode_u64(d);
    decoder_require(d, ms <= CLOCK_MESSAGE_MS_MAX);
    return (int64_t)ms;
}

enum status clock_message_decode(struct bytes bytes, struct clock_message *out_message)
{
    struct decoder d = decoder_of(bytes);
    decoder_require(&d, decode_u8(&d) == MESSAGE_CLOCK);
    uint8_t is_answer = decode_u8(&d);
    out_message->is_answer = is_answer == 1;
    out_message->asked_ms = decode_ms(&d);
    out_message->wall_ms = decode_ms(&d);
    out_message->steady_ms = decode_ms(&d);
    out_message->time_ms = decode_ms(&d);
    return decoder_is_done(&d) && is_answer <= 1 ? STATUS_OK : STATUS_MALFORMED;
}
