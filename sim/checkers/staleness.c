#include "sim/checkers/staleness.h"

uint64_t counter_replaced_us(const struct counter *c, uint32_t value)
{
    uint64_t first_us = UINT64_MAX;
    for (uint32_t higher = value + 1; higher <= c->sent; higher++) {
        if (c->acked_us[higher] != 0 && c->acked_us[higher] < first_us) {
            first_us = c->acked_us[higher];
        }
    }
    return first_us;
}

bool counters_share_a_moment(const struct counter *a,
                             uint32_t of_a,
                             const struct counter *b,
                             uint32_t of_b)
{
    return counter_replaced_us(a, of_a) >= b->sent_us[of_b] &&
           counter_replaced_us(b, of_b) >= a->sent_us[of_a];
}
