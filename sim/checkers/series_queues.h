/* No read shows whether a bucket still waits in its source, so this looks at the leaders' rows. */
#ifndef SIM_CHECKERS_SERIES_QUEUES_H
#define SIM_CHECKERS_SERIES_QUEUES_H

#include "sim/checkers/replicas.h"

/* Returns true if each group has a leader, and none has a series with a queue. It is slow. */
bool series_queues_are_empty(const struct watch *w);

#endif
