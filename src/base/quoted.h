/* Splits a line into words, with the quotes and escapes of inline requests and of redis.conf. */
#ifndef BASE_QUOTED_H
#define BASE_QUOTED_H

#include "base/bytes.h"

struct quoted {
    const uint8_t *at;
    const uint8_t *end;
    struct buf *scratch; /* Words are appended to it. Reserve the size of the line beforehand. */
};

/* Returns false at the end of the line. */
bool quoted_skip_blanks(struct quoted *s);
/* Returns false if a quote is not closed, or if the word goes on behind it. */
bool quoted_take_word(struct quoted *s, struct bytes *out_word);

#endif
