/* The stateless functions. Their results decide where data lies, so they must never change. */
#include "score.h"

#include <assert.h>
#include <float.h>
#include <string.h>

#include "dougong/ring.h"

static_assert(FLT_EVAL_METHOD == 0 || FLT_EVAL_METHOD == 1, "doubles must be rounded as doubles");

uint64_t dougong_ring_hash(const void *bytes, size_t size)
{
    return bytes ? XXH3_64bits(bytes, size) : XXH3_64bits("", 0);
}

/*
 * The natural logarithm of a positive normal number. The last bit of libm's differs between
 * platforms, whereas IEEE 754 fixes every bit of the four basic operations.
 */
static double logarithm(double x)
{
    const uint64_t root_of_half = 0x3fe6a09e667f3bcd;
    const uint64_t one = 0x3ff0000000000000;
    const double log_of_two = 0x1.62e42fefa39efp-1;

    /* Split x into a power of two and a factor between the roots of 1/2 and 2. */
    uint64_t bits;
    memcpy(&bits, &x, sizeof bits);
    bits += one - root_of_half;
    int exponent = (int)(bits >> 52) - 1023;
    bits = (bits & 0xfffffffffffff) + root_of_half;
    double factor;
    memcpy(&factor, &bits, sizeof factor);

    /* The factor's logarithm is 2 artanh(s). The terms left out are below 1e-15 of the sum. */
    double s = (factor - 1) / (factor + 1);
    double s2 = s * s;
    double s4 = s2 * s2;
    double even = 1 + s4 * (1.0 / 5 + s4 * (1.0 / 9 + s4 * (1.0 / 13 + s4 * (1.0 / 17))));
    double odd = 1.0 / 3 + s4 * (1.0 / 7 + s4 * (1.0 / 11 + s4 * (1.0 / 15)));
    return exponent * log_of_two + 2 * s * (even + s2 * odd);
}

double dougong_ring__score_of_draw(double draw, uint32_t weight)
{
    return weight / -logarithm(draw);
}

double dougong_ring_score(uint64_t key_hash, uint64_t node_hash, uint32_t weight)
{
    return dougong_ring__score_of_draw(score_draw(key_hash, node_hash), weight);
}
