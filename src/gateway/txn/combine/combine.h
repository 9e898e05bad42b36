/*
 * The combiner runs work over several groups as one transaction: the commands of pipelines, which
 * would otherwise take a round for each change of group, and transactions that want the same keys
 * (COMBINE-1). It takes them from the router's pipelines, so their owners do not know of it.
 */
#ifndef GATEWAY_TXN_COMBINE_COMBINE_H
#define GATEWAY_TXN_COMBINE_COMBINE_H

#include "gateway/txn/txn.h"

struct combiner;

struct combiner *combiner_create(struct txn_manager *m);
/* Frees memory and does nothing else. Call it after txn_destroy. Accepts NULL. */
void combiner_destroy(struct combiner *k);
/* Asserts the invariants that hold between two turns. */
void combiner_check(const struct combiner *k);

/* These count the combinations that txn_each_own cannot show, because they have no attempt. */
struct combiner_counts {
    uint32_t gathering;
    uint32_t fetching; /* Their carriers reserve keys or read them. */
};
struct combiner_counts combiner_counts(const struct combiner *k);

#endif
