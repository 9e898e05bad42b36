/*
 * This module judges how copies and leaders are spread. It works the shares out by itself, for
 * clusters without zones or with three, so that it does not depend on the planner.
 */
#ifndef SIM_CHECKERS_SHARES_H
#define SIM_CHECKERS_SHARES_H

#include "sim/checkers/replicas.h"

/* Each of these returns what is wrong, or NULL. They expect that no move is under way. */
/* Each node must hold and lead its share within one group, and each zone hold every group. */
const char *shares_judge(const struct watch *w);
/* No node may lead two of these busy groups, or hold all of them. */
const char *shares_judge_load(const struct watch *w, const uint32_t *groups, unsigned count);
/* Returns the most new copies that any node was filling at the last sample. */
unsigned shares_arrivals(const struct watch *w);

#endif
