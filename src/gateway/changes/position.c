/* The text is a letter, the points, and perhaps a dot and the target. It fits into a URL. */
#include "gateway/changes/position.h"

#include <limits.h>

#define MARK_WHOLE 'w'
#define MARK_PARTIAL 'p'
#define SEPARATOR '.'
#define DIGIT_BITS 6u
#define DIGIT_COUNT (1u << DIGIT_BITS)
#define TEXT_BYTES_MAX ((size_t)4 * LIMIT_GROUPS * HISTORY_POINT_BYTES)

/* These are the digits of base64url. */
static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

static void append_points(struct buf *out, const struct history_position *points)
{
    struct buf bytes = buf_empty(BUF_UNBOUNDED);
    uint32_t pending = 0;
    unsigned bits = 0;
    history_position_append(&bytes, points);
    for (size_t i = 0; i < bytes.size; i++) {
        pending = pending << CHAR_BIT | bytes.data[i];
        for (bits += CHAR_BIT; bits >= DIGIT_BITS; bits -= DIGIT_BITS) {
            buf_append(out, &digits[(pending >> (bits - DIGIT_BITS)) % DIGIT_COUNT], 1);
        }
    }
    if (bits > 0) {
        buf_append(out, &digits[(pending << (DIGIT_BITS - bits)) % DIGIT_COUNT], 1);
    }
    buf_deinit(&bytes);
}

static bool read_points(struct bytes text, struct history_position *out)
{
    struct buf bytes = buf_empty(BUF_UNBOUNDED);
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
            buf_append_u8(&bytes, (uint8_t)(pending >> bits));
        }
    }
    bool is_good = i == text.size && history_position_read(buf_bytes(&bytes), out);
    buf_deinit(&bytes);
    return is_good;
}

void feed_position_append(struct buf *out, const struct feed_position *p)
{
    buf_append_u8(out, p->is_whole ? MARK_WHOLE : MARK_PARTIAL);
    append_points(out, &p->at);
    if (p->target.last > 0) {
        buf_append_u8(out, SEPARATOR);
        append_points(out, &p->target);
    }
}

bool feed_position_read(struct bytes text, struct feed_position *out)
{
    *out = (struct feed_position){0};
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
