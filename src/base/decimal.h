/* Integers as decimal text, at a tenth of the cost of printf. bytes_to_i64 is the reverse. */
#ifndef BASE_DECIMAL_H
#define BASE_DECIMAL_H

#include "base/bytes.h"

/* This is enough for 20 digits, or for a sign and 19. */
#define DECIMAL_BYTES 20u

/* The text lies at the end of `room`, and has no final zero. */
struct bytes decimal_of_u64(uint64_t value, uint8_t room[DECIMAL_BYTES]);
struct bytes decimal_of_i64(int64_t value, uint8_t room[DECIMAL_BYTES]);

#endif
