#include "harness.h"
#include "model/data/slot_table.h"

/* Released builds route by this formula. */
TEST(every_founding_count_has_the_released_borders)
{
    static struct slot_table table;
    for (uint32_t count = 1; count <= LIMIT_GROUPS; count++) {
        slot_table_init(&table, count);
        CHECK(table.ranges[0].end == 0 && table.ranges[count].end == SLOT_COUNT);
        for (uint32_t group = 1; group <= count; group++) {
            struct slot_range range = table.ranges[group];
            bool is_good = range.first == table.ranges[group - 1].end && range.first < range.end;
            for (uint32_t slot = range.first; slot < range.end && is_good; slot++) {
                is_good = table.owners[slot] == group && group == 1 + slot * count / SLOT_COUNT;
            }
            CHECK(is_good);
        }
    }
}
