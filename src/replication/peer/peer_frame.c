#include "replication/peer/peer_frame.h"

#include <assert.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/crc.h"

/* These are the field offsets in the header of a greeting. */
enum {
    AT_MAGIC = 0,
    AT_SIZE = 8,
    AT_CRC = 12,
    AT_KIND = 16,
    AT_VERSION_MIN = 18,
    AT_VERSION_MAX = 20,
    AT_ZERO = 22,
};

#define MAGIC_BYTES 8u
static const uint8_t magic[MAGIC_BYTES] = {'D', 'G', 'O', 'N', 'G', 'P', 'E', 'R'};

/* These values are written in native format on purpose, to detect machines that differ in it. */
#define ORDER_MARK 0x01020304u
static const double float_mark = -123456.789e-12;

#define MARKS_BYTES 12u

static_assert(AT_KIND + 8 == PEER_GREETING_HEADER_BYTES, "the header ends behind the zeros");
static_assert(sizeof(uint32_t) + sizeof float_mark == MARKS_BYTES, "a double has eight bytes");

/* ---- greetings ------------------------------------------------------------------------------- */

static size_t kind_size_min(unsigned kind)
{
    return kind == PEER_GREETING_HELLO ? PEER_HELLO_BYTES : PEER_GREETING_HEADER_BYTES;
}

enum status peer_greeting_decode(struct bytes bytes, size_t *out_size, enum peer_greeting *out_kind)
{
    size_t begun = MIN(bytes.size, MAGIC_BYTES);
    if (begun > 0 && memcmp(bytes.data, magic, begun) != 0) {
        return STATUS_MALFORMED;
    }
    if (bytes.size < PEER_GREETING_HEADER_BYTES) {
        return STATUS_INCOMPLETE;
    }
    uint32_t size = get_u32_le(bytes.data + AT_SIZE);
    unsigned kind = get_u16_le(bytes.data + AT_KIND);
    if (kind != PEER_GREETING_HELLO && kind != PEER_GREETING_REFUSED) {
        return STATUS_MALFORMED;
    }
    if (size < kind_size_min(kind) || size > PEER_GREETING_BYTES_MAX) {
        return STATUS_MALFORMED;
    }
    *out_size = size;
    *out_kind = (enum peer_greeting)kind;
    return STATUS_OK;
}

static void put_header(uint8_t *at, enum peer_greeting kind, uint16_t min, uint16_t max)
{
    memcpy(at + AT_MAGIC, magic, MAGIC_BYTES);
    put_u16_le(at + AT_KIND, (uint16_t)kind);
    put_u16_le(at + AT_VERSION_MIN, min);
    put_u16_le(at + AT_VERSION_MAX, max);
    put_u16_le(at + AT_ZERO, 0);
}

/* This must be called last, because the CRC covers the other fields. */
static void put_size_and_crc(uint8_t *at, size_t size)
{
    ensure(size <= PEER_GREETING_BYTES_MAX);
    put_u32_le(at + AT_SIZE, (uint32_t)size);
    put_u32_le(at + AT_CRC, crc32c(0, at + AT_KIND, size - AT_KIND));
}

/* The CRC does not cover the size field, but a wrong size changes the range that is checked. */
static bool is_intact(struct bytes greeting)
{
    ensure(greeting.size >= PEER_GREETING_HEADER_BYTES);
    uint32_t crc = crc32c(0, greeting.data + AT_KIND, greeting.size - AT_KIND);
    return get_u32_le(greeting.data + AT_CRC) == crc && get_u16_le(greeting.data + AT_ZERO) == 0;
}

static void put_marks(uint8_t out[MARKS_BYTES])
{
    const uint32_t order_mark = ORDER_MARK;
    memcpy(out, &order_mark, sizeof order_mark);
    memcpy(out + sizeof order_mark, &float_mark, sizeof float_mark);
}

static bool are_our_marks(struct bytes marks)
{
    uint8_t ours[MARKS_BYTES];
    put_marks(ours);
    return bytes_equal(marks, bytes_of(ours, MARKS_BYTES));
}

void peer_hello_encode(const struct peer_intro *intro, uint8_t *out)
{
    ensure(intro->about.note_size <= PEER_NOTE_BYTES_MAX);
    memset(out, 0, PEER_HELLO_BYTES);
    put_header(out, PEER_GREETING_HELLO, intro->version_min, intro->version_max);
    struct encoder e = encoder_of(out, PEER_HELLO_BYTES);
    encoder_advance(&e, PEER_GREETING_HEADER_BYTES);
    put_marks(encoder_advance(&e, MARKS_BYTES));
    encode_u32(&e, intro->about.number);
    encode_u32(&e, intro->target);
    encode_u32(&e, intro->count);
    encode_u32(&e, intro->about.start_number);
    encode_zeros(&e, 4);
    encode_u64(&e, intro->about.level_newest);
    encode_bytes(&e, bytes_of(intro->about.node_id, PEER_ID_BYTES));
    encode_bytes(&e, bytes_of(intro->about.cluster_id, PEER_ID_BYTES));
    encode_bytes(&e, bytes_of(intro->nonce, PEER_NONCE_BYTES));
    encode_u32(&e, intro->about.map_epoch);
    memcpy(out + PEER_HELLO_BYTES, intro->about.note, intro->about.note_size);
    put_size_and_crc(out, PEER_HELLO_BYTES + intro->about.note_size);
}

enum status peer_hello_decode(struct bytes bytes, struct peer_intro *out_intro)
{
    ensure(bytes.size >= PEER_HELLO_BYTES);
    if (!is_intact(bytes)) {
        return STATUS_MALFORMED;
    }
    const uint8_t *at = bytes.data;
    struct peer_intro intro = {
        .version_min = get_u16_le(at + AT_VERSION_MIN),
        .version_max = get_u16_le(at + AT_VERSION_MAX),
    };
    if (intro.version_min > intro.version_max) {
        return STATUS_MALFORMED;
    }
    if (intro.version_min > PEER_VERSION_MAX || intro.version_max < PEER_VERSION_MIN) {
        *out_intro = intro;
        return STATUS_UNSUPPORTED;
    }
    struct decoder d = decoder_of(bytes);
    decode_bytes(&d, PEER_GREETING_HEADER_BYTES);
    intro.has_same_number_format = are_our_marks(decode_bytes(&d, MARKS_BYTES));
    intro.about.number = decode_u32(&d);
    intro.target = decode_u32(&d);
    intro.count = decode_u32(&d);
    intro.about.start_number = decode_u32(&d);
    decode_bytes(&d, 4); /* A newer build may use these. */
    uint64_t level = decode_u64(&d);
    intro.about.level_newest = level < UINT32_MAX ? (uint32_t)level : UINT32_MAX;
    decode_into(&d, intro.about.node_id, PEER_ID_BYTES);
    decode_into(&d, intro.about.cluster_id, PEER_ID_BYTES);
    decode_into(&d, intro.nonce, PEER_NONCE_BYTES);
    intro.about.map_epoch = decode_u32(&d);
    size_t rest = bytes.size - PEER_HELLO_BYTES;
    intro.about.note_size = rest < PEER_NOTE_BYTES_MAX ? (uint32_t)rest : PEER_NOTE_BYTES_MAX;
    memcpy(intro.about.note, at + PEER_HELLO_BYTES, intro.about.note_size);
    *out_intro = intro;
    return STATUS_OK;
}

void peer_refused_encode(const char *reason, struct buf *out)
{
    size_t size = strlen(reason);
    size = MIN(size, PEER_REASON_BYTES_MAX);
    uint8_t *at = buf_reserve(out, PEER_GREETING_HEADER_BYTES + size);
    put_header(at, PEER_GREETING_REFUSED, PEER_VERSION_MIN, PEER_VERSION_MAX);
    buf_extend(out, PEER_GREETING_HEADER_BYTES);
    buf_append(out, reason, size);
    put_size_and_crc(at, PEER_GREETING_HEADER_BYTES + size);
}

enum status peer_refused_decode(struct bytes bytes, char out_reason[PEER_REASON_BYTES_MAX + 1])
{
    ensure(bytes.size >= PEER_GREETING_HEADER_BYTES);
    if (!is_intact(bytes)) {
        return STATUS_MALFORMED;
    }
    size_t size = bytes.size - PEER_GREETING_HEADER_BYTES;
    size = MIN(size, PEER_REASON_BYTES_MAX);
    for (size_t i = 0; i < size; i++) {
        char c = (char)bytes.data[PEER_GREETING_HEADER_BYTES + i];
        if (c < ' ' || c > '~') {
            c = '?';
        }
        out_reason[i] = c;
    }
    out_reason[size] = '\0';
    return STATUS_OK;
}

/* ---- frames ---------------------------------------------------------------------------------- */

uint64_t peer_session_key(const uint8_t dialler[PEER_NONCE_BYTES],
                          const uint8_t accepter[PEER_NONCE_BYTES])
{
    uint32_t one = crc32c(crc32c(0, dialler, PEER_NONCE_BYTES), accepter, PEER_NONCE_BYTES);
    uint32_t two = crc32c(crc32c(1, accepter, PEER_NONCE_BYTES), dialler, PEER_NONCE_BYTES);
    return (uint64_t)two << 32 | one;
}

uint32_t peer_frame_seed(uint64_t key, enum peer_direction direction, uint64_t frame_number)
{
    uint8_t place[17];
    put_u64_le(place, key);
    place[8] = (uint8_t)direction;
    put_u64_le(place + 9, frame_number);
    return crc32c(0, place, sizeof place);
}

static uint32_t header_crc(uint32_t seed, const uint8_t *header)
{
    return crc32c(seed, header, PEER_FRAME_HEADER_BYTES - 4);
}

/* Sender and receiver apply this same check to a frame. */
static bool is_allowed(uint64_t size, unsigned kind, bool is_last)
{
    if (kind == PEER_FRAME_CONTROL) {
        return (size == 0 || size == PEER_PING_BYTES) && is_last;
    }
    return kind < PEER_CLASS_COUNT && size > 0 && size <= PEER_PAYLOAD_BYTES_MAX;
}

void peer_frame_encode(uint32_t seed,
                       unsigned kind,
                       bool is_last,
                       struct bytes payload,
                       uint8_t out_header[PEER_FRAME_HEADER_BYTES])
{
    ensure(is_allowed(payload.size, kind, is_last));
    struct encoder e = encoder_of(out_header, PEER_FRAME_HEADER_BYTES);
    encode_u32(&e, (uint32_t)payload.size);
    encode_u8(&e, (uint8_t)kind);
    encode_u8(&e, is_last);
    encode_zeros(&e, 2);
    encode_u32(&e, crc32c(seed, payload.data, payload.size));
    encode_u32(&e, header_crc(seed, out_header));
}

enum status peer_frame_decode(uint32_t seed,
                              const uint8_t header[PEER_FRAME_HEADER_BYTES],
                              struct peer_frame *out_frame)
{
    if (get_u32_le(header + 12) != header_crc(seed, header)) {
        return STATUS_CORRUPT;
    }
    struct decoder d = decoder_of(bytes_of(header, PEER_FRAME_HEADER_BYTES));
    struct peer_frame frame = {.size = decode_u32(&d)};
    frame.kind = decode_u8(&d);
    frame.is_last = decode_bool(&d);
    decoder_require(&d, decode_zeros(&d, 2));
    frame.payload_crc = decode_u32(&d);
    if (d.has_failed || !is_allowed(frame.size, frame.kind, frame.is_last)) {
        return STATUS_MALFORMED;
    }
    *out_frame = frame;
    return STATUS_OK;
}

enum status peer_frame_check(uint32_t seed, const struct peer_frame *frame, const uint8_t *payload)
{
    return crc32c(seed, payload, frame->size) == frame->payload_crc ? STATUS_OK : STATUS_CORRUPT;
}

void peer_ping_encode(const struct peer_ping *ping, uint8_t out[PEER_PING_BYTES])
{
    struct encoder e = encoder_of(out, PEER_PING_BYTES);
    encode_u8(&e, ping->is_pong);
    encode_u64(&e, ping->sent_us);
    encode_u64(&e, ping->sent);
    encode_u32(&e, ping->flight);
    encode_u64(&e, ping->arrived_us);
    encode_u32(&e, ping->queue_us);
    encode_u8(&e, ping->is_congested);
}

enum status peer_ping_decode(struct bytes bytes, struct peer_ping *out_ping)
{
    struct decoder d = decoder_of(bytes);
    out_ping->is_pong = decode_bool(&d);
    out_ping->sent_us = decode_u64(&d);
    out_ping->sent = decode_u64(&d);
    out_ping->flight = decode_u32(&d);
    out_ping->arrived_us = decode_u64(&d);
    out_ping->queue_us = decode_u32(&d);
    out_ping->is_congested = decode_bool(&d);
    return d.has_failed ? STATUS_MALFORMED : STATUS_OK;
}
