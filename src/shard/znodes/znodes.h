/* One group holds ZooKeeper's tree and its sessions. Include this only within src/shard. */
#ifndef SHARD_ZNODES_ZNODES_H
#define SHARD_ZNODES_ZNODES_H

#include "model/format/loading.h"
#include "model/znode/znode.h"
#include "shard/shard_keys.h"
#include "shard/writes/proposals.h"

/* ---- apply.c --------------------------------------------------------------------------------- */

/* These work like shard_validate and shard_each_key for a command that carries an order. */
MUST_CHECK enum status shard_znodes_validate(const struct shard *s,
                                             const struct command *command,
                                             struct bytes argument);
bool shard_znodes_each_key(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx);
shard_run_fn shard_znodes_run;

/* ---- figures.c ------------------------------------------------------------------------------- */

void shard_znodes_count_order(struct shard *s, size_t bytes, const struct znode_summary *after);
/* Appends the id and the lease's time of each session, if the request is ZK_SESSIONS. */
bool shard_znodes_list_sessions(const struct lock_table *locks,
                                struct bytes request,
                                struct buf *out);

/* ---- contenders.c ---------------------------------------------------------------------------- */

/* Says that this request, which is being applied, has set znode_call.may_pass_lock. */
void contenders_note_release(struct shard *s, struct bytes request);
/* Returns true if the first gathered proposal should wait for another write. Overwrites s->args. */
bool contenders_delay(struct shard *s, const struct proposal *p);

/* ---- import.c -------------------------------------------------------------------------------- */

shard_run_fn shard_znodes_import;

/* ---- loading.c ------------------------------------------------------------------------------- */

/* Works like shard_each_key for the commands that call shard_znodes_obstruct. */
bool shard_znodes_name_summary(struct shard *s,
                               struct bytes argument,
                               command_key_fn fn,
                               void *ctx);
/* Finds out whether the tree forbids the order's kind of load. False is NOT_CACHED. */
MUST_CHECK bool shard_znodes_obstruct(const struct shard *s,
                                      struct view *view,
                                      const struct loading_order *order,
                                      bool *out_obstructs);
/* Leaves their ephemerals to the sweeps (ZK-8). */
void shard_znodes_end_sessions(struct shard *s);
/* Drops the tree and all sessions for a restore. The group must have no other leases. */
void shard_znodes_clear(struct shard *s);

/* ---- sweeper.c ------------------------------------------------------------------------------- */

/* Starts the timer if this node leads, and something may become due. */
void sweeper_watch(struct shard *s);
void sweeper_inform(struct shard *s, const struct znode_summary *summary, uint64_t orphans);
/* Says that the tree may have changed by other means than orders. */
void sweeper_forget(struct shard *s);

#endif
