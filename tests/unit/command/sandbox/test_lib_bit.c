#include "lib_checks.h"

TEST(bits_are_those_of_signed_32_bit_numbers)
{
    CHECK_HOLDS("return bit.band(0xff0, 0x3c, '0x18') == 0x10 and bit.lshift(1, 31) == -2^31");
    CHECK_HOLDS("return bit.tohex(255) == '000000ff' and bit.tohex(255, -3) == '0FF'");
}

/* This covers CVE-2024-31449. */
TEST(tohex_takes_the_most_negative_number_of_digits)
{
    CHECK_HOLDS("return bit.tohex(255, -2^31) == '000000FF'");
    CHECK_HOLDS("return bit.tohex(255, 2^31) == '000000FF'");
    CHECK_HOLDS("return bit.tohex(255, '6442450944') == '000000FF'");
    CHECK_HOLDS("return bit.tohex(255, 2^31 - 0.25) == '000000FF'");
    CHECK_HOLDS("return bit.tohex(255, 2^31 - 1) == '000000ff'");
}
