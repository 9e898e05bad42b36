/* Only this folder, the table of parts and the tests see these fields. */
#ifndef SHARD_WRITES_PARTS_H
#define SHARD_WRITES_PARTS_H

#include "shard/shard_internal.h"

struct proposal_quota {
    struct shard_timer timer; /* It ends a period. Invariant: it runs while `size` is not 0. */
    uint64_t wanted_until_us;
    uint64_t index_due;    /* This entry could be applied when the last prompt period ended. */
    uint64_t proposal;     /* the last at the end of the period that has used `size` up, or 0 */
    uint32_t late_periods; /* have ended since then */
    uint32_t rest_periods; /* are yet to pass without writes */
    uint32_t size;         /* writes for one period; 0 while there is no limit */
    uint32_t left;
    bool is_used_up; /* in this period */
};

shard_fn quota_lift;
void quota_check(const struct shard *s);

#endif
