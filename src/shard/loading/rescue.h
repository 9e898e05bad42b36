/* This is what a rescue needs of a shard that has been replayed and never starts. All calls block.
 */
#ifndef SHARD_LOADING_RESCUE_H
#define SHARD_LOADING_RESCUE_H

#include "shard/shard.h"
#include "shard/shard_state.h"
#include "shard/snapshot/records.h"

/* Applies the rest of the log, after replica_rescue_begin or replica_rescue_adopt. */
MUST_CHECK enum status shard_rescue_apply_tail(struct shard *s, struct error *error);
/* Gives a transaction and all its pieces an outcome, unless none of them is prepared. */
MUST_CHECK enum status shard_rescue_settle(struct shard *s,
                                           const struct txn_id *head,
                                           bool is_commit,
                                           struct error *error);
/* Applies the rest of a standby's decided delta. No transaction may be prepared. */
MUST_CHECK enum status shard_rescue_finish_delta(struct shard *s, struct error *error);
/* Returns true if the sequencer names a predecessor of the transaction that is still prepared. */
bool shard_rescue_must_wait(const struct shard *s,
                            const struct shard *sequencer,
                            const struct txn_id *id);

const struct group_state *shard_rescue_state(const struct shard *s);
struct frozen_group shard_rescue_freeze(struct shard *s);
/* Returns a view for reading database 0. What an earlier one has lent is invalid from now on. */
struct view *shard_rescue_view(struct shard *s);

/* A visitor is shown the transactions over several groups. Pieces come under their head's id. */
struct txn_visitor {
    /* Returns true if written() is to follow. The participants are as in struct txn_record. */
    bool (*prepare)(struct txn_visitor *v,
                    const struct txn_id *head,
                    struct bytes participants,
                    bool is_piece);
    void (*written)(struct txn_visitor *v, const struct txn_lock *lock);
    void (*outcome)(struct txn_visitor *v, const struct txn_id *head, bool is_commit);
};

void shard_rescue_visit_prepared(const struct shard *s, struct txn_visitor *v);
/* The entry may be any of the group's, applied or not. The visit ends at an invalid command. */
void shard_rescue_visit_entry(struct shard *s, struct bytes entry, struct txn_visitor *v);

#endif
