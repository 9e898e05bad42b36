/* This file says what happens beside the searches of the row `search`. */
#include "sim/plans/plan.h"

/* The clients of these rows have no key with an expiry, so they bear evictions of such keys. */
#define LASTING                                                                                    \
    (WITH(ORDER) | WITH(DYING) | WITH(BULK) | WITH(FUNCTIONS) | WITH(WAITERS) | WITH(STREAMS) |    \
     WITH(LOCKS) | WITH(USERS) | WITH(COMMIT_ORDER) | WITH(TRACKING) | WITH(BITMAPS) |             \
     WITH(DOCUMENTS) | WITH(FILTERS) | WITH(STALE) | WITH(CLUSTER_MODE) | WITH(ZNODES) |           \
     WITH(EVICTIONS) | WITH(SERIES))

void plan_add_search(struct plan *plan, struct prng *p)
{
    struct searchers_options *o = &plan->searchers;
    uint64_t others = plan->rows & rows_of_kind(SWARM_CLIENT) & ~WITH(SEARCH);
    o->is_on = true;
    /* Flushes leave no room for the clients of single keys, which alone an older build answers. */
    if (prng_chance(p, 800) && others == 0 && !plan_has(plan, WITH(UPGRADE))) {
        o->has_flushes = true;
        plan->workload.clients = 0;
    } else if (prng_chance(p, 600) && (others & ~LASTING) == 0) {
        o->has_evictions = true;
        row_evictions(plan, p);
    } else {
        plan->droppers.is_on = true;
        /* The checkers of these rows know all users. */
        plan->droppers.has_users =
            prng_chance(p, 500) &&
            !plan_has(plan, WITH(USERS) | WITH(ZNODES) | WITH(BACKUPS) | WITH(DELTAS));
        plan->workload.has_users |= plan->droppers.has_users;
    }
}
