/* These complete a fake shard that takes no riders. */
#ifndef ROUTER_NO_RIDERS_H
#define ROUTER_NO_RIDERS_H

#include "base/assert.h"
#include "shard/shard.h"

bool shard_takes_riders(const struct shard *s)
{
    (void)s;
    return false;
}

void shard_prefetch_riders(struct shard *s, const struct shard_rider *riders, uint32_t count)
{
    (void)s;
    (void)riders;
    (void)count;
    unreachable("no shard takes riders");
}

uint32_t shard_run_riders(struct shard *s,
                          const struct shard_request *with,
                          const struct shard_rider *riders,
                          uint32_t count)
{
    (void)s;
    (void)with;
    (void)riders;
    (void)count;
    unreachable("no shard takes riders");
}

#endif
