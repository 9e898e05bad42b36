#include "base/prng.h"
#include "harness.h"
#include "model/data/group_set.h"

TEST(a_walk_visits_the_members_in_order)
{
    static const uint32_t groups[] = {0, 1, 2, 500, LIMIT_GROUPS - 1, LIMIT_GROUPS};
    struct group_set set = {0};
    bool is_member[LIMIT_GROUPS + 1] = {0};
    uint32_t count = 0;
    struct prng prng;
    prng_init(&prng, 1);
    for (unsigned i = 0; i < 2000; i++) {
        uint32_t group = groups[prng_below(&prng, sizeof groups / sizeof groups[0])];
        count -= is_member[group] ? 1 : 0;
        is_member[group] = prng_chance(&prng, 500);
        count += is_member[group] ? 1 : 0;
        group_set_put(&set, group, is_member[group]);
        uint32_t least = 0;
        uint32_t visited = 0;
        group_set_each(g, &set) {
            CHECK(g >= least && is_member[g]);
            least = g + 1;
            visited++;
        }
        CHECK_EQ(visited, count);
    }
}
