/*
 * The text is a letter, the points, and perhaps a dot and the target. Another letter and the scope
 * may precede that. It fits into a URL.
 */
#include "gateway/changes/position.h"

#include <limits.h>

#include "base/crc.h"

#define MARK_WHOLE 'w'
#define MARK_PARTIAL 'p'
#define MARK_SCOPE 's'
/* These have the three fields, and three bytes of their checksum. */
#define SCOPE_DIGITS 20u
#define SEPARATOR '.'
#define DIGIT_BITS 6u
#define DIGIT_COUNT (1u << DIGIT_BITS)
#define TEXT_BYTES_MAX ((size_t)4 * LIMIT_GROUPS * HISTORY_POINT_BYTES)

/* These are the digits of base64url. */
static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

static void append_digits(struct buf *out, struct bytes bytes)
{
    uint32_t pending = 0;
    unsigned bits = 0;
    for (size_t i = 0; i < bytes.size; i++) {
        pending = pending << CHAR_BIT | bytes.data[i];
        for (bits += CHAR_BIT; bits >= DIGIT_BITS; bits -= DIGIT_BITS) {
            buf_append(out, &digits[(pending >> (bits - DIGIT_BITS)) % DIGIT_COUNT], 1);
        }
    }
    if (bits > 0) {
        buf_append(out, &digits[(pending << (DIGIT_BITS - bits)) % DIGIT_COUNT], 1);
    }
}

static bool read_digits(struct bytes text, struct buf *out)
{
    uint32_t pending = 0;
    unsigned bits = 0;
    size_t i = 0;
    for (; i < text.size; i++) {
        const char *digit = memchr(digits, text.data[i], DIGIT_COUNT);
        if (digit == NULL) {
            break;
        }
        pending = pending << DIGIT_BITS | (uint32_t)(digit - digits);
        bits += DIGIT_BITS;
        if (bits >= CHAR_BIT) {
            bits -= CHAR_BIT;
            buf_append_u8(out, (uint8_t)(pending >> bits));
        }
    }
    return i == text.size;
}

static void append_scope(struct buf *out, const struct feed_scope *scope)
{
    struct buf bytes = buf_empty(BUF_UNBOUNDED);
    buf_append_u32(&bytes, scope->keys);
    buf_append_u32(&bytes, scope->prefixed);
    buf_append_u32(&bytes, scope->taker);
    buf_append_u32(&bytes, crc32c(0, bytes.data, bytes.size));
    append_digits(out, bytes_of(bytes.data, SCOPE_DIGITS * DIGIT_BITS / CHAR_BIT));
    buf_deinit(&bytes);
}

static bool read_scope(struct bytes text, struct feed_scope *out)
{
    struct buf bytes = buf_empty(BUF_UNBOUNDED);
    bool is_good = read_digits(text, &bytes);
    struct decoder d = decoder_of(buf_bytes(&bytes));
    out->keys = decode_u32(&d);
    out->prefixed = decode_u32(&d);
    out->taker = decode_u32(&d);
    buf_clear(&bytes, SIZE_MAX);
    append_scope(&bytes, out);
    is_good = is_good && bytes_equal(buf_bytes(&bytes), text);
    buf_deinit(&bytes);
    return is_good;
}

static void append_points(struct buf *out, const struct history_position *points)
{
    struct buf bytes = buf_empty(BUF_UNBOUNDED);
    history_position_append(&bytes, points);
    append_digits(out, buf_bytes(&bytes));
    buf_deinit(&bytes);
}

static bool read_points(struct bytes text, struct history_position *out)
{
    struct buf bytes = buf_empty(BUF_UNBOUNDED);
    bool is_good = read_digits(text, &bytes) && history_position_read(buf_bytes(&bytes), out);
    buf_deinit(&bytes);
    return is_good;
}

void feed_position_append(struct buf *out, const struct feed_position *p)
{
    if (p->has_scope) {
        buf_append_u8(out, MARK_SCOPE);
        append_scope(out, &p->scope);
    }
    buf_append_u8(out, p->is_whole ? MARK_WHOLE : MARK_PARTIAL);
    append_points(out, &p->at);
    if (p->target.last > 0) {
        buf_append_u8(out, SEPARATOR);
        append_points(out, &p->target);
    }
}

bool feed_position_read(struct bytes text, struct feed_position *out)
{
    *out =
        (struct feed_position){.has_scope = text.size > SCOPE_DIGITS && text.data[0] == MARK_SCOPE};
    if (out->has_scope) {
        if (!read_scope(bytes_of(text.data + 1, SCOPE_DIGITS), &out->scope)) {
            return false;
        }
        text = bytes_from(text, 1 + SCOPE_DIGITS);
    }
    if (text.size == 0 || text.size > TEXT_BYTES_MAX ||
        (text.data[0] != MARK_WHOLE && text.data[0] != MARK_PARTIAL)) {
        return false;
    }
    out->is_whole = text.data[0] == MARK_WHOLE;
    const uint8_t *separator = memchr(text.data, SEPARATOR, text.size);
    size_t end = separator != NULL ? (size_t)(separator - text.data) : text.size;
    return read_points(bytes_of(text.data + 1, end - 1), &out->at) &&
           (separator == NULL || read_points(bytes_from(text, end + 1), &out->target));
}

void feed_position_deinit(struct feed_position *p)
{
    history_position_deinit(&p->at);
    history_position_deinit(&p->target);
}
