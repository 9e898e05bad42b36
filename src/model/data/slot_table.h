/* The slot table says which group owns which slots. Nothing else computes one from the other. */
#ifndef DATA_SLOT_TABLE_H
#define DATA_SLOT_TABLE_H

#include "base/limits.h"
#include "model/data/slot.h"

/*
 * Each slot lies in the range of its owner, and in no other. Group 0 has an empty range. A range
 * only ever loses its upper part, so the order of group numbers is not that of the slots.
 */
struct slot_table {
    uint32_t group_count; /* The groups 1 … group_count own the slots. */
    uint32_t group_max;   /* No split takes group_count beyond this. It never changes. */
    uint16_t owners[SLOT_COUNT];
    struct slot_range ranges[LIMIT_GROUPS + 1];
    uint16_t parents[LIMIT_GROUPS + 1]; /* 0 for a founded group */
    uint8_t versions[LIMIT_GROUPS + 1]; /* range version: how often the group has split */
};

/* Returns a group's slots in a new cluster of group_count groups; none if it is not among them. */
struct slot_range slot_table_founding_range(uint32_t group_count, uint32_t group);
/* Divides the slots evenly among the groups 1 … group_count, as a cluster is founded. */
void slot_table_init(struct slot_table *table, uint32_t group_count);
/* Returns the range version that a group had when there were group_count groups. */
uint8_t slot_table_version_at(const struct slot_table *table, uint32_t group, uint32_t group_count);
bool slot_table_can_split(const struct slot_table *table, uint32_t parent, uint32_t border);
/* Gives the parent's slots from the border on to a new group, and returns its number. */
uint32_t slot_table_split(struct slot_table *table, uint32_t parent, uint32_t border);

#endif
