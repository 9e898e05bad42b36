#include "model/evict/policy.h"

#include "base/assert.h"
#include "base/config/policy_names.h"

static const char *const names[] = {POLICY_NAMES};
_Static_assert(COUNT_OF(names) == EVICT_POLICY_COUNT, "each policy has a name");

static const struct {
    enum evict_order order;
    bool is_volatile;
} policies[EVICT_POLICY_COUNT] = {
    [EVICT_NOEVICTION] = {EVICT_NEVER, false},
    [EVICT_ALLKEYS_LRU] = {EVICT_BY_RECENCY, false},
    [EVICT_ALLKEYS_LFU] = {EVICT_BY_FREQUENCY, false},
    [EVICT_ALLKEYS_RANDOM] = {EVICT_BY_CHANCE, false},
    [EVICT_VOLATILE_LRU] = {EVICT_BY_RECENCY, true},
    [EVICT_VOLATILE_LFU] = {EVICT_BY_FREQUENCY, true},
    [EVICT_VOLATILE_RANDOM] = {EVICT_BY_CHANCE, true},
    [EVICT_VOLATILE_TTL] = {EVICT_BY_EXPIRY, true},
};

const char *evict_policy_name(enum evict_policy policy)
{
    ensure(policy < EVICT_POLICY_COUNT);
    return names[policy];
}

bool evict_policy_parse(struct bytes name, enum evict_policy *out_policy)
{
    for (unsigned i = 0; i < EVICT_POLICY_COUNT; i++) {
        if (bytes_equal_nocase(name, names[i])) {
            *out_policy = (enum evict_policy)i;
            return true;
        }
    }
    return false;
}

enum evict_order evict_policy_order(enum evict_policy policy)
{
    ensure(policy < EVICT_POLICY_COUNT);
    return policies[policy].order;
}

bool evict_policy_is_volatile(enum evict_policy policy)
{
    ensure(policy < EVICT_POLICY_COUNT);
    return policies[policy].is_volatile;
}
