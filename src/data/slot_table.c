#include "data/slot_table.h"

#include <string.h>

#include "base/assert.h"

/* The rows of existing clusters lie within these borders, so the rounding must never change. */
void slot_table_init(struct slot_table *table, uint32_t group_count)
{
    ensure(group_count > 0 && group_count <= LIMIT_GROUPS);
    memset(table->ranges, 0, sizeof table->ranges);
    uint16_t slot = 0;
    for (uint32_t group = 1; group <= group_count; group++) {
        uint16_t end = (uint16_t)((group * SLOT_COUNT + group_count - 1) / group_count);
        table->ranges[group] = (struct slot_range){slot, end};
        while (slot < end) {
            table->owners[slot++] = (uint16_t)group;
        }
    }
}
