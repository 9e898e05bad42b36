#include "base/units.h"
#include "harness.h"
#include "model/evict/use_table.h"

static uint64_t id_of(uint32_t number)
{
    return use_id(0, bytes_of((const uint8_t *)&number, sizeof number));
}

static uint32_t count_known(const struct use_table *t, uint32_t end, uint64_t now_ms)
{
    uint32_t count = 0;
    struct use use;
    for (uint32_t i = 0; i < end; i++) {
        count += use_table_find(t, id_of(i), now_ms, &use) ? 1 : 0;
    }
    return count;
}

/* The points are those of the table in redis.conf, which has one random run of each. */
TEST(frequency_grows_as_in_redis)
{
    static const uint32_t cases[][3] = {{1, 5, 5},
                                        {2, 6, 6},
                                        {100, 9, 11},
                                        {1000, 18, 20},
                                        {100000, 140, 150},
                                        {400000, 255, 255}};
    struct use_table t;
    struct use use;
    use_table_init(&t, MIB);
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        for (uint32_t k = 0; k < cases[i][0]; k++) {
            use_table_count(&t, id_of(i), k == 0, 0);
        }
        CHECK(use_table_find(&t, id_of(i), 0, &use));
        CHECK(use.value / USE_POINT_MS >= cases[i][1] && use.value / USE_POINT_MS <= cases[i][2]);
    }
    use_table_count(&t, id_of(5), false, (uint64_t)100 * USE_POINT_MS);
    CHECK(use_table_find(&t, id_of(5), (uint64_t)100 * USE_POINT_MS, &use));
    CHECK_EQ(use.value / USE_POINT_MS, 155u);
    use_table_deinit(&t);
}

TEST(keys_outnumber_cells)
{
    for (int is_lfu = 0; is_lfu < 2; is_lfu++) {
        struct use_table t;
        struct use use;
        use_table_init(&t, (uint64_t)96 * KIB);
        t.is_by_frequency = is_lfu;
        for (uint32_t i = 0; i < 60000; i++) {
            if (!is_lfu || i < 2000) {
                use_table_count(&t, id_of(i % 200), false, i);
            }
            use_table_count(&t, id_of(200 + i), true, i);
        }
        CHECK_EQ(t.bytes, 96 * KIB);
        CHECK_EQ(count_known(&t, 200, 60000), 200u);
        CHECK(!use_table_find(&t, id_of(200), 60000, &use));
        CHECK(use.idle_ms > 0 && use.idle_ms < 60000);
        use_table_deinit(&t);
    }
}

TEST(a_pass_misses_nothing_while_the_table_grows)
{
    struct use_table from;
    struct use_table to;
    uint32_t count = 0;
    use_table_init(&from, (uint64_t)64 * MIB);
    use_table_init(&to, (uint64_t)64 * MIB);
    while (count < 5000) {
        use_table_count(&from, id_of(count++), false, 10);
    }
    for (struct use_cursor c = {0}; !use_cursor_is_done(c);) {
        struct use uses[USE_WAYS];
        for (unsigned i = use_table_next(&from, &c, 20, uses); i > 0; i--) {
            use_table_merge(&to, &uses[i - 1], 0);
        }
        for (unsigned i = 0; i < 8; i++) {
            use_table_count(&from, id_of(count++), false, 20);
        }
    }
    CHECK_EQ(count_known(&to, 5000, 0), 5000u);
    CHECK(from.bytes < (uint64_t)count * 100);
    use_table_deinit(&from);
    use_table_deinit(&to);
}

TEST(a_merge_keeps_the_later_use_and_the_higher_credit)
{
    const struct use uses[] = {{1, 1000, 900000, USE_COUNTED}, {1, 10, 300000, USE_COUNTED}};
    for (unsigned first = 0; first < 2; first++) {
        struct use_table t;
        struct use use;
        use_table_init(&t, 0);
        for (unsigned i = first; i < 4; i++) {
            use_table_merge(&t, &uses[i % 2], 5);
        }
        CHECK(use_table_find(&t, 1, 5, &use));
        CHECK_EQ(use.idle_ms, 10u);
        CHECK_EQ(use.value, 900000u - 990);
        use_table_deinit(&t);
    }
}
