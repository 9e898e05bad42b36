#include "cluster/members/levels.h"

static uint32_t understood_by(const struct node_fact *fact)
{
    return MAX(fact->level_newest, fact->level);
}

void levels_reached(struct node_fact *facts, uint32_t count, uint32_t level)
{
    for (uint32_t i = 0; i < count; i++) {
        facts[i].level = MAX(level, facts[i].level);
    }
}

uint32_t levels_understood(const struct node_fact *facts, uint32_t count)
{
    uint32_t lowest = UINT32_MAX;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t level = understood_by(&facts[i]);
        lowest = MIN(lowest, level);
    }
    return lowest;
}

uint32_t levels_confirmed(const struct node_fact *facts, uint32_t count)
{
    uint32_t lowest = UINT32_MAX;
    for (uint32_t i = 0; i < count; i++) {
        lowest = MIN(lowest, facts[i].level);
    }
    return lowest;
}

bool levels_holds_back(const struct node_fact *fact, uint32_t level)
{
    return understood_by(fact) < level;
}
