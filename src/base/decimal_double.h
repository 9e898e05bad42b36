/* A double as the shortest text that means the same number, laid out as by Redis from 7.2 on. */
#ifndef BASE_DECIMAL_DOUBLE_H
#define BASE_DECIMAL_DOUBLE_H

#include <stddef.h>

#define DECIMAL_DOUBLE_BYTES 32u

/* Returns the size of the text, which has no final zero. It may be inf, -inf or nan. */
size_t decimal_of_double(double value, char room[DECIMAL_DOUBLE_BYTES]);

#endif
