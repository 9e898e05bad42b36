/* The values of maxmemory-policy, in the order of enum evict_policy (evict/policy.h). */
#ifndef CONFIG_POLICY_NAMES_H
#define CONFIG_POLICY_NAMES_H

#define POLICY_NAMES                                                                               \
    "noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu",  \
        "volatile-random", "volatile-ttl"

#endif
