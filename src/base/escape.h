/* Writes any bytes as valid UTF-8 without control characters, so that they stay text. */
#ifndef BASE_ESCAPE_H
#define BASE_ESCAPE_H

#include "base/bytes.h"

/* The most that either function appends for `size` bytes. */
#define ESCAPED_BYTES_MAX(size) (6 * (size_t)(size) + 2)

/* Appends a JSON string with its quotes. A byte that is not UTF-8 becomes \u00XX. */
void escape_json(struct buf *out, struct bytes text);

/* Control characters and bytes that are not UTF-8 become \xXX. */
void escape_for_terminal(struct buf *out, struct bytes text);

#endif
