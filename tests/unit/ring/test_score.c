#include <math.h>

#include "dougong/ring.h"
#include "harness.h"
#include "score.h"

TEST(the_hash_is_xxh3)
{
    CHECK_EQ(dougong_ring_hash("", 0), 0x2d06800538d394c2);
    CHECK_EQ(dougong_ring_hash("abc", 3), 0x78af5f94892f3950);
    CHECK_EQ(dougong_ring_hash(NULL, 3), dougong_ring_hash("", 0));
}

static bool is_as_with_libm(double draw)
{
    return fabs(dougong_ring__score_of_draw(draw, 7) * -log(draw) - 7) < 7e-14;
}

TEST(a_score_is_the_weight_over_the_negative_logarithm_of_the_draw)
{
    for (uint64_t key = 0; key < 100000; key++) {
        CHECK(is_as_with_libm(score_draw(key, 1)));
    }
    for (int exponent = -53; exponent < 0; exponent++) {
        CHECK(is_as_with_libm(ldexp(1, exponent)));
        CHECK(is_as_with_libm(1 - ldexp(1, exponent)));
    }
    CHECK(dougong_ring_score(1, 2, 0) == 0);
}

/* Small consecutive numbers are the worst that a caller can pass in the place of hashes. */
TEST(nodes_win_in_proportion_to_their_weights)
{
    unsigned wins[4] = {0};
    for (uint64_t key = 0; key < 100000; key++) {
        uint32_t best = 0;
        for (uint32_t node = 1; node < 4; node++) {
            if (dougong_ring_score(key, node, node + 1) > dougong_ring_score(key, best, best + 1)) {
                best = node;
            }
        }
        wins[best]++;
    }
    for (unsigned node = 0; node < 4; node++) {
        CHECK(fabs(wins[node] - 10000.0 * (node + 1)) < 600);
    }
}
