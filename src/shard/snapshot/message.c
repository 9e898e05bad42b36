/*
 * Each message has exactly one encoding: unused fields are zero or omitted, and trailing bytes are
 * rejected.
 */
#include "shard/snapshot/message.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/crc.h"

#define HEADER_BYTES (MESSAGE_HEADER_BYTES + 8u) /* with the session */
/* In a CHUNK, the number of rows and the checksum are filled in afterwards. */
#define AT_COUNT 40u
#define AT_CRC 44u
#define AT_ROWS 48u
#define FLAG_LAST 1u /* CHUNK */

/* ---- encoding -------------------------------------------------------------------------------- */

static void encode_header(struct encoder *e, const struct snapshot_message *m, uint8_t flags)
{
    struct message_header header = {m->route, (uint8_t)m->type, flags};
    message_header_encode(e, MESSAGE_SNAPSHOT, header);
    encode_u64(e, m->session);
}

void snapshot_message_encode(const struct snapshot_message *m, struct buf *out)
{
    ensure(m->type != SNAPSHOT_CHUNK);
    struct encoder e = encoder_append(out, HEADER_BYTES);
    encode_header(&e, m, 0);
    if (m->type == SNAPSHOT_PULL) {
        buf_append_u64(out, m->number);
    }
    if (m->type == SNAPSHOT_OFFER) {
        buf_append_u64(out, m->base.index);
        buf_append_u64(out, m->base.term);
        buf_append_u64(out, m->base.config.index);
        engine_config_encode(&m->base.config, out);
    }
}

void snapshot_chunk_start(struct buf *out)
{
    ensure(out->size == 0);
    memset(encoder_append(out, AT_ROWS).at, 0, AT_ROWS);
}

void snapshot_chunk_add(struct buf *out, struct bytes key, struct bytes value)
{
    ensure(out->size >= AT_ROWS);
    ensure(key.size > 0);
    ensure(key.size <= SNAPSHOT_ROW_BYTES_MAX && value.size <= SNAPSHOT_ROW_BYTES_MAX - key.size);
    uint8_t *count = out->data + AT_COUNT;
    put_u32_le(count, get_u32_le(count) + 1);
    buf_append_u32(out, (uint32_t)key.size);
    buf_append_u32(out, (uint32_t)value.size);
    buf_append_bytes(out, key);
    buf_append_bytes(out, value);
}

/* The checksum covers all bytes of the chunk except the checksum field. */
static uint32_t chunk_crc(struct bytes chunk)
{
    uint32_t crc = crc32c(0, chunk.data, AT_CRC);
    return crc32c(crc, chunk.data + AT_ROWS, chunk.size - AT_ROWS);
}

void snapshot_chunk_finish(struct buf *out, const struct snapshot_message *m)
{
    ensure(m->type == SNAPSHOT_CHUNK);
    ensure(out->size >= AT_ROWS);
    struct encoder e = encoder_of(out->data, AT_COUNT);
    encode_header(&e, m, m->is_last ? FLAG_LAST : 0);
    encode_u64(&e, m->number);
    put_u32_le(out->data + AT_CRC, chunk_crc(buf_bytes(out)));
}

/* ---- decoding -------------------------------------------------------------------------------- */

static void decode_offer(struct decoder *d, struct replica_base *base)
{
    base->index = decode_u64(d);
    base->term = decode_u64(d);
    uint64_t config_index = decode_u64(d);
    decoder_require(d, base->term > 0 && config_index > 0 && config_index <= base->index);
    decoder_require(d, engine_config_decode(decode_rest(d), &base->config) == STATUS_OK);
    base->config.index = config_index;
}

enum status snapshot_message_decode(struct bytes bytes, struct snapshot_message *out)
{
    struct decoder d = decoder_of(bytes);
    struct message_header h = message_header_decode(&d, MESSAGE_SNAPSHOT);
    struct snapshot_message m = {.route = h.route, .type = (enum snapshot_type)h.type};
    m.session = decode_u64(&d);
    if (m.type == SNAPSHOT_OFFER) {
        decode_offer(&d, &m.base);
    }
    if (m.type == SNAPSHOT_PULL || m.type == SNAPSHOT_CHUNK) {
        m.number = decode_u64(&d);
    }
    if (m.type == SNAPSHOT_CHUNK) {
        m.is_last = h.flags == FLAG_LAST;
        decode_bytes(&d, AT_ROWS - AT_COUNT);
        m.rows = decode_rest(&d);
    }
    if (!decoder_is_done(&d) || m.type < SNAPSHOT_OFFER || m.type > SNAPSHOT_ALIVE ||
        (h.flags != 0 && !m.is_last)) {
        return STATUS_MALFORMED;
    }
    *out = m;
    return STATUS_OK;
}

/* Takes the first row off *rows. Returns false if there is no complete row. */
static bool take_row(struct bytes *rows, struct bytes *out_key, struct bytes *out_value)
{
    struct decoder d = decoder_of(*rows);
    uint32_t key_size = decode_u32(&d);
    uint32_t value_size = decode_u32(&d);
    *out_key = decode_bytes(&d, key_size);
    *out_value = decode_bytes(&d, value_size);
    *rows = d.rest;
    return !d.has_failed;
}

enum status snapshot_chunk_check(struct bytes bytes, uint64_t rows_max)
{
    ensure(bytes.size >= AT_ROWS);
    struct decoder d = decoder_of(bytes);
    bool is_last = message_header_decode(&d, MESSAGE_SNAPSHOT).flags == FLAG_LAST;
    struct bytes rows = bytes_from(bytes, AT_ROWS);
    uint32_t count = get_u32_le(bytes.data + AT_COUNT);
    if (chunk_crc(bytes) != get_u32_le(bytes.data + AT_CRC) || (count == 0 && !is_last)) {
        return STATUS_MALFORMED;
    }
    uint64_t total = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct bytes key;
        struct bytes value;
        bool is_row = take_row(&rows, &key, &value);
        if (!is_row || key.size == 0 || key.size > SNAPSHOT_ROW_BYTES_MAX ||
            value.size > SNAPSHOT_ROW_BYTES_MAX - key.size || total > rows_max) {
            return STATUS_MALFORMED;
        }
        total += key.size + value.size;
    }
    return rows.size == 0 ? STATUS_OK : STATUS_MALFORMED;
}

bool snapshot_next_row(struct bytes *rows, struct bytes *out_key, struct bytes *out_value)
{
    if (rows->size == 0) {
        return false;
    }
    bool is_row = take_row(rows, out_key, out_value);
    ensure(is_row);
    return true;
}
