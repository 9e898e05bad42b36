/* Finds how many cores this process can use. */
#ifndef MAIN_CORES_H
#define MAIN_CORES_H

#include "base/core_budget.h"

/* Returns the cores of the affinity mask, or those of the quota if they are fewer. */
uint32_t cores_usable(void);

#endif
