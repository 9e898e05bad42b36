/* A double as the shortest text that means the same number, laid out as by Redis from 7.2 on. */
#ifndef BASE_DECIMAL_DOUBLE_H
#define BASE_DECIMAL_DOUBLE_H

#include <stdbool.h>
#include <stddef.h>

#define DECIMAL_DOUBLE_BYTES 32u

/* Returns the size of the text, which has no final zero. It may be inf, -inf or nan. */
size_t decimal_of_double(double value, char room[DECIMAL_DOUBLE_BYTES]);
/* Returns how many digits that text has. The finite value is ±d.ddd times ten to the exponent. */
size_t decimal_digits_of_double(double value, char room[DECIMAL_DOUBLE_BYTES], int *out_exponent);
/* Returns the nearest double, which may be infinite. It is 0 if the text is no number. */
double decimal_to_double(const char *text, size_t size);
/* Returns false unless all of the text is a number or an infinity, with or without a sign. */
bool decimal_read_double(const char *text, size_t size, double *out_value);

#endif
