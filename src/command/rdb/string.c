/*
 * A value is encoded as an integer of 1, 2 or 4 bytes, as a length followed by its bytes, or
 * compressed with LZF. Compression is deterministic even though liblzf does not clear its hash
 * table: it enters the first occurrence of any three bytes, so stale table contents cannot match.
 */
#include "command/rdb/string.h"

#include <lzf.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/crc.h"
#include "base/limits.h"
#include "model/keyspace/budget.h"

#define FOOTER_CRC_BYTES 8u
#define CRC_PIECE_BYTES (256u * KIB)

/* The two high bits of a length's first byte select its form. */
enum length_form {
    LENGTH_6_BITS,
    LENGTH_14_BITS, /* with the next byte, big-endian */
    LENGTH_WIDE,    /* big-endian in the next 4 or 8 bytes */
    LENGTH_ENCODED, /* not a length; the low bits are an enum encoding */
};

#define LENGTH_FORM_SHIFT 6u
#define LENGTH_LOW_BITS 0x3fu
#define LENGTH_6_BITS_END 64u
#define LENGTH_14_BITS_END 16384u
#define LENGTH_32_BITS 0x80u
#define LENGTH_64_BITS 0x81u

enum encoding {
    ENCODING_INT8,
    ENCODING_INT16,
    ENCODING_INT32,
    ENCODING_LZF,
};

#define LZF_FIRST_BYTE ((LENGTH_ENCODED << LENGTH_FORM_SHIFT) | ENCODING_LZF)

/* A 32-bit integer has at most this many characters. */
#define INTEGER_TEXT_BYTES_MAX 11u
#define INTEGER_64_TEXT_BYTES_MAX 20u
#define DECIMAL 10u
/*
 * A string is compressed only if it has at least LZF_BYTES_MIN bytes and shrinks by
 * LZF_BYTES_SAVED.
 */
#define LZF_BYTES_MIN 21u
#define LZF_BYTES_SAVED 4u
/* LZF expands by at most this factor: three bytes can produce 264. */
#define LZF_GROWTH_MAX 88u
/*
 * An item of LZF starts with three bits of length and five low bits. Length 0 announces low + 1
 * literal bytes. Any other repeats length + 2 earlier bytes: the highest length is increased by the
 * next byte, and then the low bits and one more byte give the distance - 1.
 */
#define LZF_LENGTH_SHIFT 5u
#define LZF_LOW_BITS 0x1fu
#define LZF_LENGTH_LONG 7u
#define WORK_COMPRESS_BYTE 5u
#define WORK_EXPAND_BYTE 2u

/* Computes the CRC-64 piece by piece. False is as in view_spend. */
static bool checksum(struct view *view, struct bytes bytes, uint64_t *out_crc)
{
    *out_crc = 0;
    for (size_t at = 0; at < bytes.size; at += CRC_PIECE_BYTES) {
        size_t size = MIN(bytes.size - at, CRC_PIECE_BYTES);
        if (!view_spend(view, size)) {
            return false;
        }
        *out_crc = crc64_jones(*out_crc, bytes.data + at, size);
    }
    return true;
}

/* ---- writing --------------------------------------------------------------------------------- */

static void append_byte(struct buf *out, unsigned byte)
{
    uint8_t b = (uint8_t)byte;
    buf_append(out, &b, 1);
}

size_t rdb_append_open_length(struct buf *out)
{
    append_byte(out, LENGTH_32_BITS);
    buf_append_u32(out, 0);
    return out->size - sizeof(uint32_t);
}

void rdb_append_length(struct buf *out, uint64_t length)
{
    if (length < LENGTH_6_BITS_END) {
        append_byte(out, (unsigned)length);
    } else if (length < LENGTH_14_BITS_END) {
        append_byte(out, (LENGTH_14_BITS << LENGTH_FORM_SHIFT) | (unsigned)(length >> 8));
        append_byte(out, (unsigned)length & UINT8_MAX);
    } else if (length <= UINT32_MAX) {
        size_t at = rdb_append_open_length(out);
        put_u32_be(out->data + at, (uint32_t)length);
    } else {
        append_byte(out, LENGTH_64_BITS);
        put_u64_be(buf_reserve(out, sizeof length), length);
        buf_extend(out, sizeof length);
    }
}

static void append_encoding(struct buf *out, enum encoding encoding)
{
    append_byte(out, (LENGTH_ENCODED << LENGTH_FORM_SHIFT) | (unsigned)encoding);
}

/* Returns false if the value is not the text of a 32-bit integer. */
static bool append_integer(struct buf *out, struct bytes value)
{
    int64_t number = 0;
    if (value.size > INTEGER_TEXT_BYTES_MAX || !bytes_to_i64(value, &number) ||
        number < INT32_MIN || number > INT32_MAX) {
        return false;
    }
    enum encoding encoding = ENCODING_INT32;
    if (number >= INT8_MIN && number <= INT8_MAX) {
        encoding = ENCODING_INT8;
    } else if (number >= INT16_MIN && number <= INT16_MAX) {
        encoding = ENCODING_INT16;
    }
    append_encoding(out, encoding);
    uint8_t bytes[sizeof(uint32_t)];
    put_u32_le(bytes, (uint32_t)(int32_t)number);
    buf_append(out, bytes, (size_t)1 << encoding);
    return true;
}

/*
 * Leaves `out` empty if the value is too short or does not shrink enough. An item of LZF refers
 * back by a distance, so pieces can simply follow each other. False is as in view_spend.
 */
static bool compress(struct view *view, struct buf *out, struct bytes value, size_t piece_bytes)
{
    for (size_t at = 0; value.size >= LZF_BYTES_MIN && at < value.size; at += piece_bytes) {
        /* liblzf reads two bytes even of a shorter input, so a short rest joins the last piece. */
        if (value.size - at < piece_bytes + LZF_BYTES_MIN) {
            piece_bytes = value.size - at;
        }
        if (!view_spend(view, piece_bytes * WORK_COMPRESS_BYTE)) {
            return false;
        }
        size_t room = value.size - LZF_BYTES_SAVED - out->size;
        unsigned size = lzf_compress(value.data + at,
                                     (unsigned)piece_bytes,
                                     buf_reserve(out, room),
                                     (unsigned)room);
        if (size == 0) {
            buf_clear(out, 0);
            break;
        }
        buf_extend(out, size);
    }
    return true;
}

static bool append_text(struct view *view, struct buf *out, struct bytes value, size_t piece_bytes)
{
    struct buf compressed = buf_empty(LIMIT_VALUE_BYTES);
    bool is_done = compress(view, &compressed, value, piece_bytes);
    struct bytes body = compressed.size > 0 ? buf_bytes(&compressed) : value;
    if (compressed.size > 0) {
        append_encoding(out, ENCODING_LZF);
        rdb_append_length(out, compressed.size);
    }
    rdb_append_length(out, value.size);
    is_done = is_done && view_copy(view, buf_reserve(out, body.size + RDB_FOOTER_BYTES), body);
    buf_extend(out, is_done ? body.size : 0);
    buf_deinit(&compressed);
    return is_done;
}

bool rdb_append_string(struct view *view, struct buf *out, struct bytes value)
{
    if (append_integer(out, value)) {
        return true;
    }
    rdb_append_length(out, value.size);
    return view_append(view, out, value);
}

bool rdb_append_footer(struct view *view, struct buf *out, size_t start)
{
    uint64_t crc = 0;
    bool is_later = out->size > start && out->data[start] == RDB_TYPE_EXPIRING_HASH_2;
    struct encoder version = encoder_append(out, sizeof(uint16_t));
    encode_u16(&version, is_later ? RDB_EXPIRING_HASH_VERSION : RDB_VERSION);
    bool is_done = checksum(view, bytes_of(out->data + start, out->size - start), &crc);
    buf_append_u64(out, crc);
    return is_done;
}

bool rdb_string_dump(struct view *view, struct buf *out, struct bytes value, size_t piece_bytes)
{
    ensure(value.size <= LIMIT_VALUE_BYTES);
    size_t start = out->size;
    append_byte(out, RDB_TYPE_STRING);
    if (!append_integer(out, value) && !append_text(view, out, value, piece_bytes)) {
        return false;
    }
    return rdb_append_footer(view, out, start);
}

/* ---- reading --------------------------------------------------------------------------------- */

unsigned rdb_version_of(struct bytes payload)
{
    return get_u16_le(payload.data + payload.size - RDB_FOOTER_BYTES);
}

static bool is_later_version(unsigned version)
{
    return (version > RDB_VERSION && version <= RDB_REDIS_VERSION_LAST) ||
           (version >= RDB_VALKEY_VERSION_FIRST && version <= RDB_VALKEY_VERSION_LAST);
}

enum rdb_verdict rdb_check_footer(struct view *view, struct bytes payload, bool takes_later)
{
    if (payload.size < RDB_FOOTER_BYTES) {
        return RDB_BAD_FOOTER;
    }
    unsigned version = rdb_version_of(payload);
    size_t crc_at = payload.size - FOOTER_CRC_BYTES;
    bool is_known = version <= RDB_VERSION || (takes_later && is_later_version(version));
    uint64_t crc = 0;
    if (!checksum(view, bytes_of(payload.data, crc_at), &crc)) {
        return RDB_STOPPED;
    }
    return is_known && crc == get_u64_le(payload.data + crc_at) ? RDB_GOOD : RDB_BAD_FOOTER;
}

uint64_t rdb_string_size_max(struct bytes payload)
{
    bool is_compressed = payload.size > 1 && payload.data[1] == LZF_FIRST_BYTE;
    uint64_t size = payload.size * (is_compressed ? LZF_GROWTH_MAX : 1);
    return MIN(size, LIMIT_VALUE_BYTES);
}

uint64_t rdb_unpacked_size_max(struct bytes payload)
{
    bool may_be_compressed =
        payload.size > 0 && memchr(payload.data, LZF_FIRST_BYTE, payload.size) != NULL;
    return (uint64_t)payload.size * (may_be_compressed ? LZF_GROWTH_MAX : 1);
}

/*
 * Reads a length or an encoding number. As in Redis, an encoding number counts as a length where no
 * encoding is expected.
 */
static uint64_t decode_length(struct decoder *d, bool *out_is_encoded)
{
    unsigned first = decode_u8(d);
    unsigned low = first & LENGTH_LOW_BITS;
    enum length_form form = (enum length_form)(first >> LENGTH_FORM_SHIFT);
    *out_is_encoded = form == LENGTH_ENCODED;
    if (form == LENGTH_WIDE) {
        decoder_require(d, first == LENGTH_32_BITS || first == LENGTH_64_BITS);
        return rdb_decode_big_endian(d,
                                     first == LENGTH_32_BITS ? sizeof(uint32_t) : sizeof(uint64_t));
    }
    return form == LENGTH_14_BITS ? (low << 8) | decode_u8(d) : low;
}

uint64_t rdb_decode_count(struct decoder *d)
{
    bool is_encoded = false;
    return decode_length(d, &is_encoded);
}

int64_t rdb_decode_integer(struct decoder *d, size_t size)
{
    struct bytes bytes = decode_bytes(d, size);
    uint64_t bits = bytes.size > 0 && bytes.data[bytes.size - 1] > INT8_MAX ? UINT64_MAX : 0;
    for (size_t i = bytes.size; i-- > 0;) {
        bits = (bits << 8) | bytes.data[i];
    }
    return (int64_t)bits;
}

uint64_t rdb_decode_big_endian(struct decoder *d, size_t size)
{
    uint64_t bits = 0;
    for (size_t i = 0; i < size; i++) {
        bits = (bits << 8) | decode_u8(d);
    }
    return bits;
}

/* With printf this would take longer than all else that a list of integers needs. */
void rdb_append_decimal(struct buf *out, int64_t number)
{
    uint8_t text[INTEGER_64_TEXT_BYTES_MAX];
    size_t at = sizeof text;
    uint64_t rest = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    do {
        text[--at] = (uint8_t)('0' + rest % DECIMAL);
        rest /= DECIMAL;
    } while (rest > 0);
    if (number < 0) {
        text[--at] = '-';
    }
    buf_append(out, text + at, sizeof text - at);
}

/* Expands one item of LZF to out[at], within out[0 .. end). Returns its length, or 0 if it is bad.
 */
static size_t expand_item(struct decoder *d, uint8_t *out, size_t at, size_t end)
{
    size_t first = decode_u8(d);
    size_t length = first >> LZF_LENGTH_SHIFT;
    size_t low = first & LZF_LOW_BITS;
    if (length == 0) {
        struct bytes literal = decode_bytes(d, low + 1);
        return literal.size <= end - at ? bytes_copy(out + at, literal).size : 0;
    }
    length += 2u + (length == LZF_LENGTH_LONG ? decode_u8(d) : 0u);
    size_t distance = (low << 8) + decode_u8(d) + 1;
    if (d->has_failed || distance > at || length > end - at) {
        return 0;
    }
    for (size_t i = at; i < at + length; i++) {
        out[i] = out[i - distance]; /* An item may repeat its own bytes. */
    }
    return length;
}

/* Does what lzf_decompress does, but can pause. */
static enum rdb_verdict expand(struct view *view,
                               struct bytes compressed,
                               uint8_t *out,
                               size_t size)
{
    struct decoder d = decoder_of(compressed);
    for (size_t at = 0; at < size;) {
        size_t length = expand_item(&d, out, at, size);
        if (length == 0) {
            return RDB_BAD_FORMAT;
        }
        if (!view_spend(view, length * WORK_EXPAND_BYTE)) {
            return RDB_STOPPED;
        }
        at += length;
    }
    return decoder_is_done(&d) ? RDB_GOOD : RDB_BAD_FORMAT;
}

static enum rdb_verdict restore_compressed(struct view *view,
                                           struct decoder *d,
                                           struct buf *scratch,
                                           uint64_t size_max)
{
    uint64_t compressed_size = rdb_decode_count(d);
    uint64_t size = rdb_decode_count(d);
    struct bytes compressed = decode_bytes(d, compressed_size);
    if (d->has_failed || size / LZF_GROWTH_MAX > compressed.size) {
        return RDB_BAD_FORMAT;
    }
    if (size > size_max) {
        return RDB_TOO_LARGE;
    }
    if (size == 0) {
        return RDB_GOOD; /* as in Redis, the compressed bytes are ignored */
    }
    if (!budget_allows_value(view, size)) {
        return RDB_STOPPED;
    }
    enum rdb_verdict verdict = expand(view, compressed, buf_reserve(scratch, size), size);
    buf_extend(scratch, verdict == RDB_GOOD ? size : 0);
    return verdict;
}

enum rdb_verdict rdb_take_string(struct view *view,
                                 struct decoder *d,
                                 struct buf *scratch,
                                 struct bytes *out_value)
{
    return rdb_take_string_up_to(view, d, scratch, LIMIT_VALUE_BYTES, out_value);
}

enum rdb_verdict rdb_take_string_up_to(struct view *view,
                                       struct decoder *d,
                                       struct buf *scratch,
                                       uint64_t size_max,
                                       struct bytes *out_value)
{
    bool is_encoded = false;
    uint64_t length = decode_length(d, &is_encoded);
    enum rdb_verdict verdict = RDB_BAD_FORMAT;
    if (!is_encoded) {
        *out_value = decode_bytes(d, length);
        verdict = length <= size_max ? RDB_GOOD : RDB_TOO_LARGE;
    } else {
        buf_clear(scratch, SIZE_MAX);
        if (length <= ENCODING_INT32) {
            rdb_append_decimal(scratch, rdb_decode_integer(d, (size_t)1 << length));
            verdict = RDB_GOOD;
        } else if (length == ENCODING_LZF) {
            verdict = restore_compressed(view, d, scratch, size_max);
        }
        *out_value = buf_bytes(scratch);
    }
    return d->has_failed ? RDB_BAD_FORMAT : verdict;
}

/* In versions after 10, any higher type number counts as a valid type other than string. */
static enum rdb_verdict judge_type(unsigned type, unsigned version)
{
    if (type == RDB_TYPE_STRING) {
        return RDB_GOOD;
    }
    bool is_type =
        type != RDB_TYPE_UNUSED && (type <= RDB_TYPE_LAST_OF_VERSION_10 || version > RDB_VERSION);
    return is_type ? RDB_OTHER_TYPE : RDB_BAD_FORMAT;
}

/* Like Redis, this may read into the footer, and ignores any bytes after the value. */
enum rdb_verdict rdb_string_restore(struct view *view,
                                    struct bytes payload,
                                    struct buf *scratch,
                                    struct bytes *out_value)
{
    ensure(payload.size >= RDB_FOOTER_BYTES);
    struct decoder d = decoder_of(payload);
    enum rdb_verdict verdict = judge_type(decode_u8(&d), rdb_version_of(payload));
    return verdict == RDB_GOOD ? rdb_take_string(view, &d, scratch, out_value) : verdict;
}
