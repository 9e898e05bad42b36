/*
 * The bounded reader and writer of records on disks and wires. Numbers are little-endian.
 *
 * C does not order the operands of an expression, the arguments of a call or the members of an
 * initializer. So each field is decoded in a statement of its own, or between && and ||.
 */
#ifndef BASE_CODEC_H
#define BASE_CODEC_H

#include "base/assert.h"
#include "base/bytes.h"
#include "base/endian.h"

/*
 * A decoder takes fields off the front of bytes that nobody has checked. One that has failed is
 * empty and yields zeros, so its user asks once, after the last field.
 */
struct decoder {
    struct bytes rest;
    bool has_failed;
};

static inline struct decoder decoder_of(struct bytes bytes)
{
    return (struct decoder){.rest = bytes};
}

/* Fails the decoder unless the condition holds. */
static inline void decoder_require(struct decoder *d, bool condition)
{
    if (!condition) {
        d->rest.size = 0;
        d->has_failed = true;
    }
}

/* Returns true if all fields were there, and nothing follows them. */
static inline bool decoder_is_done(const struct decoder *d)
{
    return !d->has_failed && d->rest.size == 0;
}

/* The result is borrowed from the input. It is empty if too few bytes are left. */
static inline struct bytes decode_bytes(struct decoder *d, uint64_t size)
{
    const uint8_t *front = d->rest.data;
    if (__builtin_expect(size > d->rest.size, 0)) {
        decoder_require(d, false);
        return bytes_of(front, 0);
    }
    /* Empty input may be NULL, to which not even 0 may be added. */
    d->rest = bytes_of(size > 0 ? front + size : front, d->rest.size - (size_t)size);
    return bytes_of(front, (size_t)size);
}

static inline struct bytes decode_rest(struct decoder *d)
{
    return decode_bytes(d, d->rest.size);
}

static inline uint8_t decode_u8(struct decoder *d)
{
    struct bytes field = decode_bytes(d, sizeof(uint8_t));
    return field.size > 0 ? field.data[0] : 0;
}

static inline uint16_t decode_u16(struct decoder *d)
{
    struct bytes field = decode_bytes(d, sizeof(uint16_t));
    return field.size > 0 ? get_u16_le(field.data) : 0;
}

static inline uint32_t decode_u32(struct decoder *d)
{
    struct bytes field = decode_bytes(d, sizeof(uint32_t));
    return field.size > 0 ? get_u32_le(field.data) : 0;
}

static inline uint64_t decode_u64(struct decoder *d)
{
    struct bytes field = decode_bytes(d, sizeof(uint64_t));
    return field.size > 0 ? get_u64_le(field.data) : 0;
}

static inline double decode_double(struct decoder *d)
{
    uint64_t bits = decode_u64(d);
    double value = 0;
    memcpy(&value, &bits, sizeof value);
    return value;
}

/* A byte above 1 fails the decoder. */
static inline bool decode_bool(struct decoder *d)
{
    uint8_t value = decode_u8(d);
    decoder_require(d, value <= 1);
    return value == 1;
}

/* Skips reserved bytes. Returns false if one of them is set, as by a newer build. */
static inline bool decode_zeros(struct decoder *d, size_t size)
{
    struct bytes field = decode_bytes(d, size);
    unsigned bits = 0;
    for (size_t i = 0; i < field.size; i++) {
        bits |= field.data[i];
    }
    return bits == 0;
}

/* Decodes what buf_append_sized has written. */
static inline struct bytes decode_sized(struct decoder *d)
{
    return decode_bytes(d, decode_u32(d));
}

/* Copies a field of a fixed size, such as an id. */
static inline void decode_into(struct decoder *d, void *out, size_t size)
{
    memset(out, 0, size);
    bytes_copy(out, decode_bytes(d, size));
}

/* An encoder fills memory of a known size from its front. Writing beyond it is a bug. */
struct encoder {
    uint8_t *at;
    size_t room;
};

static inline struct encoder encoder_of(uint8_t *memory, size_t size)
{
    return (struct encoder){.at = memory, .room = size};
}

/* Extends the buffer by bytes that the caller fills, all of them, before it appends again. */
static inline struct encoder encoder_append(struct buf *b, size_t size)
{
    uint8_t *memory = buf_reserve(b, size);
    buf_extend(b, size);
    return encoder_of(memory, size);
}

/* Returns the place of the next field. */
static inline uint8_t *encoder_advance(struct encoder *e, size_t size)
{
    ensure(size <= e->room);
    e->at += size;
    e->room -= size;
    return e->at - size;
}

static inline void encode_u8(struct encoder *e, uint8_t value)
{
    *encoder_advance(e, sizeof value) = value;
}

static inline void encode_u16(struct encoder *e, uint16_t value)
{
    put_u16_le(encoder_advance(e, sizeof value), value);
}

static inline void encode_u32(struct encoder *e, uint32_t value)
{
    put_u32_le(encoder_advance(e, sizeof value), value);
}

static inline void encode_u64(struct encoder *e, uint64_t value)
{
    put_u64_le(encoder_advance(e, sizeof value), value);
}

static inline void encode_bytes(struct encoder *e, struct bytes bytes)
{
    bytes_copy(encoder_advance(e, bytes.size), bytes);
}

static inline void encode_zeros(struct encoder *e, size_t size)
{
    memset(encoder_advance(e, size), 0, size);
}

static inline void buf_append_u8(struct buf *b, uint8_t value)
{
    buf_append(b, &value, sizeof value);
}

static inline void buf_append_u16(struct buf *b, uint16_t value)
{
    put_u16_le(encoder_append(b, sizeof value).at, value);
}

static inline void buf_append_u32(struct buf *b, uint32_t value)
{
    put_u32_le(encoder_append(b, sizeof value).at, value);
}

static inline void buf_append_u64(struct buf *b, uint64_t value)
{
    put_u64_le(encoder_append(b, sizeof value).at, value);
}

static inline void buf_append_double(struct buf *b, double value)
{
    uint64_t bits = 0;
    memcpy(&bits, &value, sizeof bits);
    buf_append_u64(b, bits);
}

/* Appends the size in 32 bits, and then the bytes. */
static inline void buf_append_sized(struct buf *b, struct bytes bytes)
{
    ensure(bytes.size <= UINT32_MAX);
    buf_append_u32(b, (uint32_t)bytes.size);
    buf_append_bytes(b, bytes);
}

#endif
