/* The shard's code for named locks shares these definitions. Include this only within src/shard. */
#ifndef SHARD_LOCKS_LOCKS_H
#define SHARD_LOCKS_LOCKS_H

#include "shard/shard_keys.h"

/* ---- locks.c --------------------------------------------------------------------------------- */

struct lock_table *shard_locks_create(struct shard *s);
/* Gives the lock table of this view's lane its counter and its callbacks. */
void shard_locks_connect(struct shard *s, const struct view *view);
/* Implements view_local.holders. */
struct blob *shard_holders(void *shard, struct bytes name);
/* These work like shard_validate and shard_each_key for a command that carries a lock request. */
MUST_CHECK enum status shard_locks_validate(const struct command *command, struct bytes argument);
bool shard_locks_each_key(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx);
/* Does the latter by this table, and not by the newest. */
bool shard_locks_each_name(struct lock_table *t,
                           struct bytes argument,
                           command_key_fn fn,
                           void *ctx);
/* Applies the validated request in s->args. */
MUST_CHECK enum status shard_locks_apply(struct shard *s, const struct command_call *call);
/*
 * Runs the LOCKREAD in s->args. Returns 0 if it is answered, or else the number of the proposal
 * after which it must run again.
 */
uint64_t shard_locks_read(struct shard *s,
                          const struct entry_command *c,
                          bool is_behind,
                          struct buf *reply);
/* Returns true if that LOCKREAD may run although the table is behind its read index (AHEAD-5). */
bool shard_locks_may_pass(const struct shard *s, const struct shard_request *r);

/* ---- leases.c -------------------------------------------------------------------------------- */

uint64_t shard_lease_clock_us(const struct shard *s);
/* Initializes `out` with a request of the leader's own that has one stub. */
void shard_lease_argument(struct buf *out,
                          struct lock_request request,
                          const struct lock_stub *stub);
/* Starts the leases' time if this node has begun to lead, and sets the timer for the next one. */
void shard_watch_leases(struct shard *s);
/* Wakes the waiters that a LOCKFREE in this proposal is likely to grant (LOCK-20). */
void shard_locks_expect(struct shard *s, struct bytes encoded, uint64_t proposal);
/* Returns true if the LOCKREAD in s->args needs no read round, because it names a witness. */
bool shard_locks_have_witness(const struct shard *s, const struct entry_command *c);

#endif
