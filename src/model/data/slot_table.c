#include "model/data/slot_table.h"

#include <string.h>

#include "base/assert.h"

/* The rows of existing clusters lie within these borders, so the rounding must never change. */
static uint16_t founding_end(uint32_t group_count, uint32_t group)
{
    return (uint16_t)((group * SLOT_COUNT + group_count - 1) / group_count);
}

struct slot_range slot_table_founding_range(uint32_t group_count, uint32_t group)
{
    if (group == 0 || group > group_count) {
        return (struct slot_range){0};
    }
    return (struct slot_range){founding_end(group_count, group - 1),
                               founding_end(group_count, group)};
}

void slot_table_init(struct slot_table *table, uint32_t group_count)
{
    ensure(group_count > 0 && group_count <= LIMIT_GROUPS);
    memset(table, 0, sizeof *table);
    table->group_count = group_count;
    uint32_t most = group_count + BAND_COUNT - 1;
    table->group_max = MIN(most, LIMIT_GROUPS);
    uint16_t slot = 0;
    for (uint32_t group = 1; group <= group_count; group++) {
        table->ranges[group] = slot_table_founding_range(group_count, group);
        while (slot < table->ranges[group].end) {
            table->owners[slot++] = (uint16_t)group;
        }
    }
}

uint8_t slot_table_version_at(const struct slot_table *table, uint32_t group, uint32_t group_count)
{
    uint8_t version = table->versions[group];
    for (uint32_t child = group_count + 1; child <= table->group_count; child++) {
        if (table->parents[child] == group) {
            version--;
        }
    }
    return version;
}

bool slot_table_can_split(const struct slot_table *table, uint32_t parent, uint32_t border)
{
    return parent <= table->group_count && table->group_count < table->group_max &&
           slot_range_has_border(table->ranges[parent], border);
}

uint32_t slot_table_split(struct slot_table *table, uint32_t parent, uint32_t border)
{
    ensure(slot_table_can_split(table, parent, border));
    uint32_t child = ++table->group_count;
    table->ranges[child] = (struct slot_range){(uint16_t)border, table->ranges[parent].end};
    table->parents[child] = (uint16_t)parent;
    table->ranges[parent].end = (uint16_t)border;
    table->versions[parent]++;
    for (uint32_t slot = border; slot < table->ranges[child].end; slot++) {
        table->owners[slot] = (uint16_t)child;
    }
    return child;
}
