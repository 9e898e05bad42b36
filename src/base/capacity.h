/*
 * Some limits hold for all clients of a node together, such as that on subscriptions. They suit the
 * default of `maxclients`, and grow with that setting, so that a fleet needs no second one.
 */
#ifndef BASE_CAPACITY_H
#define BASE_CAPACITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/level.h"
#include "base/limits.h"

/* Both are read anew each time. If they are NULL, no limit grows. */
struct capacity {
    const uint64_t *max_clients;
    const uint32_t *level; /* the cluster's */
};

/* Returns the limit for this node's clients. Older builds would not take more from it. */
static inline uint64_t capacity_here(struct capacity c, uint64_t limit)
{
    bool grows = c.max_clients != NULL && *c.max_clients > LIMIT_DEFAULT_CONNECTIONS &&
                 *c.level >= LEVEL_HOSTS;
    return grows ? limit * *c.max_clients / LIMIT_DEFAULT_CONNECTIONS : limit;
}

/* Returns whether so many bytes fit into a share of a small node, which grows likewise (MEM-7). */
static inline bool capacity_has_memory(struct capacity c, uint64_t share, uint64_t bytes)
{
    return bytes <= share || bytes <= capacity_here(c, share);
}

/* Returns the limit for the clients of another node, whose setting is not known here. */
static inline uint64_t capacity_of_peer(struct capacity c, uint64_t limit)
{
    return c.max_clients != NULL ? limit * (LIMIT_CONNECTIONS / LIMIT_DEFAULT_CONNECTIONS) : limit;
}

#endif
