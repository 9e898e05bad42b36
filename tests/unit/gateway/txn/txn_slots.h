/* The fixtures with a fake router share one slot table. */
#ifndef TXN_TXN_SLOTS_H
#define TXN_TXN_SLOTS_H

#include "gateway/router/internal.h"

static struct slot_table fake_slots;

static inline const struct slot_table *found_slots(uint32_t group_count)
{
    if (fake_slots.group_count != group_count) {
        slot_table_init(&fake_slots, group_count);
        fake_slots.group_max = group_count + 1;
    }
    return &fake_slots;
}

const struct slot_table *router_slots(const struct router *r)
{
    return r->options.slots;
}

uint32_t router_group_of_slot(const struct router *r, uint16_t slot)
{
    return r->options.slots->owners[slot];
}

#endif
