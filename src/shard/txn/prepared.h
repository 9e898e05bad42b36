/* This replica knows since when each transaction is prepared here. */
#ifndef SHARD_TXN_PREPARED_H
#define SHARD_TXN_PREPARED_H

#include "shard/shard.h"

struct vote_ages {
    /* Maps an id to the time and number of its vote. It has only open votes, and none restored. */
    struct omap since;
    uint64_t last; /* local number of the last yes vote applied; starts at 1 */
};

void shard_prepared_init(struct shard *s);
/* Forgets all votes. More may be added afterwards. */
void shard_prepared_deinit(struct shard *s);
/* These note that a yes vote, or its outcome, has been applied just now. */
void shard_prepared_add(struct shard *s, const struct txn_id *id);
void shard_prepared_remove(struct shard *s, const struct txn_id *id);
/*
 * Returns the number of the oldest yes vote without an outcome: 0 if that vote was restored from
 * rows, UINT64_MAX if there is none.
 */
uint64_t shard_txn_oldest_vote(const struct shard *s);
/* Returns true if a head is committed, and some of its pieces are not yet. */
bool shard_txn_is_between_pieces(const struct shard *s);

#endif
