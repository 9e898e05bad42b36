/* The smaller and the larger of two numbers, and the length of an array. */
#ifndef BASE_NUMBERS_H
#define BASE_NUMBERS_H

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

/* clang-format off */
#define NUMBERS_DEFINE(name, type) \
    static inline type min_##name(type a, type b) { return a < b ? a : b; } \
    static inline type max_##name(type a, type b) { return a > b ? a : b; }
NUMBERS_DEFINE(int, int)
NUMBERS_DEFINE(uint, unsigned)
NUMBERS_DEFINE(long, long)
NUMBERS_DEFINE(ulong, unsigned long)
NUMBERS_DEFINE(llong, long long)
NUMBERS_DEFINE(ullong, unsigned long long)
NUMBERS_DEFINE(double, double)
#define NUMBERS_CALL(f, a, b) _Generic((a) + (b), \
    int: f##_int, unsigned: f##_uint, long: f##_long, unsigned long: f##_ulong, \
    long long: f##_llong, unsigned long long: f##_ullong, double: f##_double)(a, b)
/* clang-format on */

/* These evaluate each argument once. Where uv.h follows, its own pair does so twice. */
#undef MIN
#undef MAX
#define MIN(a, b) NUMBERS_CALL(min, a, b)
#define MAX(a, b) NUMBERS_CALL(max, a, b)

#endif
