/*
 * The groups share history-size by age: the oldest records go first, in whichever group they are.
 * A position needs all groups, so a quiet one gains nothing by reaching back further than a busy
 * one (HISTORY-8).
 */
#ifndef EVICT_HISTORY_SHARE_H
#define EVICT_HISTORY_SHARE_H

#include "model/data/history.h"
#include "model/evict/census.h"

struct history_usage history_usage_of(const struct history *h);
/*
 * Finds how many of its oldest bytes each group should trim. Returns false, and leaves the array
 * alone, if all fit.
 */
bool history_share_excess(const struct census *c,
                          uint64_t max_bytes,
                          uint64_t out_bytes[LIMIT_GROUPS + 1]);

#endif
