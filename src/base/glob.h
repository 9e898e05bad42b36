/*
 * Glob patterns as in Redis' KEYS: '*' matches any bytes, '?' one byte, and [abc], [a-c] or [^a]
 * one byte of a set. '\' escapes the next byte. Corner cases follow Redis too: an unclosed set ends
 * with the pattern, bytes in a set compare as signed, and an empty text matches only the empty
 * pattern.
 */
#ifndef BASE_GLOB_H
#define BASE_GLOB_H

#include "base/bytes.h"

/* Matching takes at most pattern.size * text.size steps. */
bool glob_matches(struct bytes pattern, struct bytes text);
/* Like glob_matches, but ignores ASCII case. */
bool glob_matches_nocase(struct bytes pattern, struct bytes text);

/* Returns the beginning of a pattern that every text which matches it has too. */
struct bytes glob_literal_prefix(struct bytes pattern);

/* A meter is told of the steps since its last call. It ends the match by returning false. */
typedef bool (*glob_meter_fn)(void *ctx, size_t steps);
/* Works like glob_matches for a text that may be huge. Returns false if the meter ends it. */
bool glob_matches_metered(struct bytes pattern, struct bytes text, glob_meter_fn meter, void *ctx);

#endif
