/*
 * These calls take a replica beyond its commit index, after replay and instead of replica_start. It
 * must never start afterwards, and its state must be discarded (RESCUE-1).
 */
#ifndef CONSENSUS_REPLICA_RESCUE_H
#define CONSENSUS_REPLICA_RESCUE_H

#include "replication/consensus/replica.h"

/* Ends the replay. Returns CORRUPT if log and state do not match. */
MUST_CHECK enum status replica_rescue_begin(struct replica *r, struct error *error);
/* Gives a replica without a state the one in this generation. */
MUST_CHECK enum status replica_rescue_adopt(struct replica *r,
                                            uint32_t generation,
                                            struct error *error);
/* Adds a command entry, in memory only. All others must be applied. */
void replica_rescue_append(struct replica *r, struct bytes entry);
/* Applies the next entry, which must exist. */
MUST_CHECK enum status replica_rescue_step(struct replica *r, struct error *error);

#endif
