/* Compares the percentiles from the histogram with the exact ones. */
#include <stdlib.h>

#include "base/metrics/percentiles.h"
#include "base/prng.h"
#include "harness.h"

#define TIMES 1000u

static int compare(const void *a, const void *b)
{
    const uint64_t *x = a;
    const uint64_t *y = b;
    return (*x > *y) - (*x < *y);
}

TEST(none_and_one)
{
    struct percentiles p = {0};
    CHECK_EQ(percentiles_at(&p, 500), 0u);
    percentiles_add(&p, 5);
    CHECK_EQ(percentiles_at(&p, 0), 5u);
    CHECK_EQ(percentiles_at(&p, 500), 5u);
    CHECK_EQ(percentiles_at(&p, 1000), 5u);
}

TEST(the_slow_ones_are_few)
{
    struct percentiles p = {0};
    for (unsigned i = 0; i < TIMES; i++) {
        percentiles_add(&p, i < 990 ? 3 : 7);
    }
    CHECK_EQ(percentiles_at(&p, 500), 3u);
    CHECK_EQ(percentiles_at(&p, 990), 3u);
    CHECK_EQ(percentiles_at(&p, 991), 7u);
    CHECK_EQ(percentiles_at(&p, 999), 7u);
}

/* Never too low, and at most an eighth too high; from microseconds to hours. */
TEST(beside_sorted_times)
{
    static uint64_t times[TIMES];
    struct prng prng;
    prng_init(&prng, 5);
    for (unsigned range = 1; range < 36; range++) {
        struct percentiles p = {0};
        for (unsigned i = 0; i < TIMES; i++) {
            times[i] = prng_below(&prng, (uint64_t)1 << range);
            percentiles_add(&p, times[i]);
        }
        qsort(times, TIMES, sizeof times[0], compare);
        for (unsigned per_mille = 1; per_mille <= 1000; per_mille++) {
            uint64_t exact = times[per_mille - 1];
            uint64_t shown = percentiles_at(&p, per_mille);
            CHECK(shown >= exact);
            CHECK(shown <= exact + exact / PERCENTILES_STEPS);
        }
    }
}

TEST(longer_than_anything)
{
    struct percentiles p = {0};
    percentiles_add(&p, UINT64_MAX);
    CHECK_EQ(percentiles_at(&p, 500), ((uint64_t)1 << 40) - 1);
}

/* A busy node counts 2^32 calls of one command within a day. */
TEST(more_samples_than_32_bits)
{
    struct percentiles p = {.total = UINT32_MAX, .counts[3] = UINT32_MAX};
    percentiles_add(&p, 3);
    CHECK_EQ(percentiles_at(&p, 500), 3u);
}
