/*
 * Writes any bytes as valid UTF-8 without control characters, so that they stay text. Also reads
 * UTF-8, and the escapes of JSON.
 */
#ifndef BASE_ESCAPE_H
#define BASE_ESCAPE_H

#include "base/bytes.h"

/* The most that either function appends for `size` bytes. */
#define ESCAPED_BYTES_MAX(size) (6 * (size_t)(size) + 2)

/* Appends a JSON string with its quotes. A byte that is not UTF-8 becomes \u00XX. */
void escape_json(struct buf *out, struct bytes text);

/* Control characters and bytes that are not UTF-8 become \xXX. */
void escape_for_terminal(struct buf *out, struct bytes text);

/*
 * The text begins with a backslash. Returns the size of that escape, or of a surrogate pair, and
 * sets the character. Returns 0 if JSON has no such escape.
 */
size_t escape_read_json(struct bytes text, uint32_t *out_code);
#define ESCAPE_JSON_BYTES_MAX 12u

#define UTF8_BYTES_MAX 4u
/* Returns the size of the first character of text, or 0 if it is not valid UTF-8 (RFC 3629). */
size_t utf8_size(struct bytes text);
/* The result lies in `room`. */
struct bytes utf8_encode(uint32_t code, uint8_t room[UTF8_BYTES_MAX]);

#endif
