#include "base/escape.h"

#include <ctype.h>

#define UNIT_ESCAPE_BYTES 6u
#define HIGH_SURROGATES 0xd800
#define LOW_SURROGATES 0xdc00
#define SURROGATES 0x400

size_t utf8_size(struct bytes text)
{
    uint8_t first = text.data[0];
    size_t size = first < 0x80 ? 1 : first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    if (first > 0xf4 || size > text.size) {
        return 0;
    }
    for (size_t i = 1; i < size; i++) {
        if ((text.data[i] & 0xc0) != 0x80) {
            return 0;
        }
    }
    uint8_t second = size > 1 ? text.data[1] : 0;
    bool is_overlong = (first == 0xe0 && second < 0xa0) || (first == 0xf0 && second < 0x90);
    bool is_surrogate = first == 0xed && second > 0x9f;
    bool is_beyond = first == 0xf4 && second > 0x8f;
    return is_overlong || is_surrogate || is_beyond ? 0 : size;
}

struct bytes utf8_encode(uint32_t code, uint8_t room[UTF8_BYTES_MAX])
{
    static const uint8_t first_bits[] = {0x00, 0xc0, 0xe0, 0xf0};
    unsigned more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    room[0] = (uint8_t)(first_bits[more] | code >> 6 * more);
    for (unsigned i = 1; i <= more; i++) {
        room[i] = (uint8_t)(0x80 | (code >> 6 * (more - i) & 0x3f));
    }
    return bytes_of(room, more + 1);
}

/* Returns the number in an escape such as \u00e9, or -1 if there is no such escape. */
static int32_t read_code_unit(struct bytes text)
{
    int32_t unit = 0;
    if (text.size < UNIT_ESCAPE_BYTES || text.data[0] != '\\' || text.data[1] != 'u') {
        return -1;
    }
    for (size_t i = 2; i < UNIT_ESCAPE_BYTES; i++) {
        uint8_t c = text.data[i];
        if (!isxdigit(c)) {
            return -1;
        }
        unit = unit * 16 + (isdigit(c) ? c - '0' : (c | 0x20) - 'a' + 10);
    }
    return unit;
}

static bool is_among(int32_t unit, int32_t surrogates)
{
    return unit >= surrogates && unit < surrogates + SURROGATES;
}

size_t escape_read_json(struct bytes text, uint32_t *out_code)
{
    static const char letters[] = "\"\\/bfnrt";
    static const uint8_t meanings[] = "\"\\/\b\f\n\r\t";
    const char *letter = text.size > 1 ? memchr(letters, text.data[1], sizeof letters - 1) : NULL;
    if (letter != NULL) {
        *out_code = meanings[letter - letters];
        return 2;
    }
    int32_t unit = read_code_unit(text);
    if (unit < 0 || is_among(unit, LOW_SURROGATES)) {
        return 0;
    }
    if (!is_among(unit, HIGH_SURROGATES)) {
        *out_code = (uint32_t)unit;
        return UNIT_ESCAPE_BYTES;
    }
    int32_t low = read_code_unit(bytes_from(text, UNIT_ESCAPE_BYTES));
    if (!is_among(low, LOW_SURROGATES)) {
        return 0;
    }
    *out_code = (uint32_t)(0x10000 + (unit - HIGH_SURROGATES) * SURROGATES + low - LOW_SURROGATES);
    return ESCAPE_JSON_BYTES_MAX;
}

/* Returns true for characters that can control a terminal: C0, DEL and C1. */
static bool is_control(struct bytes character)
{
    uint8_t first = character.data[0];
    return first < 0x20 || first == 0x7f ||
           (character.size == 2 && first == 0xc2 && character.data[1] < 0xa0);
}

/*
 * Appends text. Control characters and invalid bytes go through `escape`, and the characters in
 * also_escaped get a backslash.
 */
static void append_escaped(struct buf *out,
                           struct bytes text,
                           void (*escape)(struct buf *out, uint8_t byte),
                           const char *also_escaped)
{
    for (size_t at = 0; at < text.size;) {
        struct bytes rest = bytes_from(text, at);
        size_t size = utf8_size(rest);
        if (size == 0 || is_control(bytes_of(rest.data, size))) {
            for (size_t i = 0; i < (size > 0 ? size : 1); i++) {
                escape(out, rest.data[i]);
            }
        } else {
            buf_append_text(out, strchr(also_escaped, rest.data[0]) != NULL ? "\\" : "");
            buf_append(out, rest.data, size);
        }
        at += size > 0 ? size : 1;
    }
}

static void byte_for_json(struct buf *out, uint8_t byte)
{
    buf_printf(out, "\\u%04x", (unsigned)byte);
}

static void byte_for_terminal(struct buf *out, uint8_t byte)
{
    buf_printf(out, "\\x%02x", (unsigned)byte);
}

void escape_json(struct buf *out, struct bytes text)
{
    buf_append_text(out, "\"");
    for (size_t at = 0; at + 2 < text.size;) {
        /* Some readers end a line at U+2028 and U+2029. */
        const uint8_t *c = text.data + at++;
        if (c[0] == 0xe2 && c[1] == 0x80 && (c[2] == 0xa8 || c[2] == 0xa9)) {
            append_escaped(out, bytes_of(text.data, at - 1), byte_for_json, "\"\\");
            buf_append_text(out, c[2] == 0xa8 ? "\\u2028" : "\\u2029");
            text = bytes_from(text, at + 2);
            at = 0;
        }
    }
    append_escaped(out, text, byte_for_json, "\"\\");
    buf_append_text(out, "\"");
}

void escape_for_terminal(struct buf *out, struct bytes text)
{
    append_escaped(out, text, byte_for_terminal, "");
}
