/* The eight policies of Redis, which say which keys may be evicted, and which go first. */
#ifndef EVICT_POLICY_H
#define EVICT_POLICY_H

#include "base/bytes.h"

/* These numbers are stored. */
enum evict_policy {
    EVICT_NOEVICTION,
    EVICT_ALLKEYS_LRU,
    EVICT_ALLKEYS_LFU,
    EVICT_ALLKEYS_RANDOM,
    EVICT_VOLATILE_LRU,
    EVICT_VOLATILE_LFU,
    EVICT_VOLATILE_RANDOM,
    EVICT_VOLATILE_TTL,
    EVICT_POLICY_COUNT,
};

enum evict_order {
    EVICT_NEVER,
    EVICT_BY_RECENCY,
    EVICT_BY_FREQUENCY,
    EVICT_BY_CHANCE,
    EVICT_BY_EXPIRY,
};

const char *evict_policy_name(enum evict_policy policy);
/* Ignores case. Returns false for an unknown name. */
bool evict_policy_parse(struct bytes name, enum evict_policy *out_policy);
enum evict_order evict_policy_order(enum evict_policy policy);
/* Returns true if the policy spares keys without an expiry. */
bool evict_policy_is_volatile(enum evict_policy policy);

#endif
