#include "base/deadlines.h"
#include "harness.h"

#define COUNT 101u

static void check_order(const struct deadlines *all, const struct deadline entries[COUNT])
{
    const struct deadline *before = NULL;
    uint64_t walked = 0;
    uint64_t set = 0;
    for (struct deadline *d = deadlines_first(all); d != NULL; d = deadlines_next(d)) {
        CHECK(d->is_set && d->due_us >= deadlines_first_us(all));
        CHECK(before == NULL || before->due_us < d->due_us ||
              (before->due_us == d->due_us && before->order < d->order));
        before = d;
        walked++;
    }
    for (size_t i = 0; i < COUNT; i++) {
        set += entries[i].is_set ? 1 : 0;
    }
    CHECK_EQ(walked, set);
    CHECK_EQ(all->count, set);
}

TEST(deadlines_stay_sorted_by_time_and_then_by_order)
{
    struct deadlines all = {0};
    struct deadline entries[COUNT] = {0};
    for (uint64_t step = 0; step < 2000; step++) {
        uint64_t i = step * 37 % COUNT;
        if (step % 3 == 0) {
            deadlines_remove(&all, &entries[i]);
        } else {
            deadlines_set(&all, &entries[i], step % 7, i);
            CHECK_EQ(entries[i].due_us, step % 7);
        }
        check_order(&all, entries);
    }
    for (size_t i = 0; i < COUNT; i++) {
        deadlines_remove(&all, &entries[i]);
    }
    CHECK(deadlines_first(&all) == NULL);
    CHECK_EQ(deadlines_first_us(&all), UINT64_MAX);
}
