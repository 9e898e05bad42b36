/* The slot table says which group owns which slots. Nothing else computes one from the other. */
#ifndef DATA_SLOT_TABLE_H
#define DATA_SLOT_TABLE_H

#include "base/limits.h"
#include "data/slot.h"

struct slot_range {
    uint16_t first;
    uint16_t end; /* behind the last */
};

/* Each slot lies in the range of its owner, and in no other. Group 0 has an empty range. */
struct slot_table {
    uint16_t owners[SLOT_COUNT];
    struct slot_range ranges[LIMIT_GROUPS + 1];
};

/* Divides the slots evenly among the groups 1 … group_count, as a cluster is founded. */
void slot_table_init(struct slot_table *table, uint32_t group_count);

#endif
