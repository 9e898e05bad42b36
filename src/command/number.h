/* Numbers as text, for the commands that increment a string or a field of a hash. */
#ifndef COMMAND_NUMBER_H
#define COMMAND_NUMBER_H

#include "base/bytes.h"
#include "base/limits.h"

#define NUMBER_OVERFLOW "ERR increment or decrement would overflow"
#define NUMBER_NOT_A_FLOAT "ERR value is not a valid float"
#define NUMBER_NOT_FINITE "ERR increment would produce NaN or Infinity"

#define NUMBER_INTEGER_TEXT_BYTES 24u
/* Longer texts are rejected as floats. Any result fits: all digits of LDBL_MAX plus 17 decimals. */
#define NUMBER_FLOAT_TEXT_BYTES (5u * KIB)

/* Formats value and returns the size of the text. */
size_t number_integer_text(int64_t value, uint8_t out_text[NUMBER_INTEGER_TEXT_BYTES]);
/* Formats value without trailing zeros, an exponent or a negative zero, and returns the size. */
size_t number_float_text(long double value, char out_text[NUMBER_FLOAT_TEXT_BYTES]);
/*
 * Parses like strtold, including hexadecimal and infinity. Rejects surrounding whitespace, NaN, and
 * values that overflow to infinity or underflow to 0.
 */
bool number_float_parse(struct bytes text, long double *out_value);

#endif
