/* Keeps the memory of every verb, with its values, passwords and keys, out of core dumps. */
#ifndef VERBS_CORE_DUMPS_H
#define VERBS_CORE_DUMPS_H

#include "base/status.h"

/* Returns INVALID if DOUGONG_CORE_DUMPS has a value other than yes and no. */
MUST_CHECK enum status core_dumps_check(struct error *error);
/*
 * Forbids dumps of this process and its forks, unless that variable says yes (MAIN-11). Call it
 * again after a change of user or group, at which the kernel forgets it.
 */
void core_dumps_restrict(void);

#endif
