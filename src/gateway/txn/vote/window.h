/*
 * What a vote will add is in no leader's window between its PREPARE and its COMMIT. So under
 * maxmemory a transaction first acquires credit for those bytes in a window of its gateway
 * (EVICT-17).
 */
#ifndef GATEWAY_TXN_VOTE_WINDOW_H
#define GATEWAY_TXN_VOTE_WINDOW_H

#include "gateway/txn/internal.h"

/* A credit lapses after this fraction of the request timeout, as its vote may be stuck on a lock.
 */
#define WINDOW_LAPSE_DIVISOR 8u

struct window *window_create(void);
/* No credit may be left. */
void window_destroy(struct window *w);
void window_check(const struct txn_manager *m);

/* Returns true if the writes of a pipeline with this pass count against a limit. */
bool window_applies(const struct txn_manager *m, uint16_t pass);
/* Returns how many bytes a combination may add. */
uint64_t window_combined_max(const struct txn_manager *m);
/* Returns true if the scripts of a carrier add too much, so that it must be dissolved. */
bool window_is_outgrown(const struct txn *t);
/* Estimates what encoded commands add. One that copies keys counts as the most that it could. */
uint64_t window_growth(struct bytes commands);

/*
 * Acquires credit for so many bytes for the next vote, and returns true if t may go on. Otherwise
 * `resume`, unless it is NULL, is called once a further call would succeed.
 */
MUST_CHECK bool window_acquire(struct txn *t, uint64_t bytes, void (*resume)(struct txn *t));
/* Does the same for the commands of a VOTE plan, and resumes with txn_begin. */
MUST_CHECK bool window_acquire_plan(struct txn *t);
/*
 * On the fiber: sets t->fetched.added_bytes after a run, and returns false if that must end. A
 * large transaction sends its pieces next, so it waits for its credit here.
 */
MUST_CHECK bool window_measure_run(struct txn *t, const struct write_set *write_set);
bool window_is_awaited(const struct txn *t);
/* Ends the credit, if there is one, and sets it to NULL. */
void window_release(struct credit **credit);

#endif
