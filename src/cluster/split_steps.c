/* This file keeps the slot table up to date. */
#include "cluster/internal.h"

void cluster_split_flush(struct cluster *c)
{
    while (c->group_count < c->map->group_count) {
        const struct map_group *row = &c->map->groups[c->group_count++];
        uint32_t child = slot_table_split(c->slots, row->parent, row->border);
        c->options.note_split(c->options.owner, row->parent, child);
    }
}
