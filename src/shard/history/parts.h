/* Only this folder, the table of parts and the tests see these fields. */
#ifndef SHARD_HISTORY_PARTS_H
#define SHARD_HISTORY_PARTS_H

#include "shard/shard_internal.h"

struct retention {
    struct shard_timer timer; /* It runs at a leader while the history has records. */
    uint64_t proposal;        /* of the last trim; only one is in flight */
    uint64_t relieved_us;     /* when the last trim for a filling disk was proposed */
    bool are_disks_short;     /* The node has said so since the timer last ran. */
};

shard_fn shard_history_watch;
void shard_history_check(const struct shard *s);

#endif
