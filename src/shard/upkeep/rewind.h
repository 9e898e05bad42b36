/* The leader sets a group time back that has run ahead of cluster time. */
#ifndef SHARD_UPKEEP_REWIND_H
#define SHARD_UPKEEP_REWIND_H

#include "shard/shard.h"

/* Gateways and the leaders before this one may put group time this far ahead. */
#define SHARD_REWIND_MS (2u * SHARD_CLOCK_AHEAD_MS)
/* While a rewind is wanted, clients' writes wait for it during the first part of each period. */
#define SHARD_REWIND_HOLD_US 2000000u
#define SHARD_REWIND_PERIOD_US 20000000u

/* This is all zero unless the node leads, and group time is ahead. */
struct rewind {
    bool is_wanted;
    bool holds_writes;
    uint64_t since_us;
};

enum rewind_step {
    REWIND_NOT_NOW,
    REWIND_DRAINING, /* Nothing may be proposed until the entries in flight are applied. */
    REWIND_NOW,      /* The next entry sets the time back. One has been gathered. */
};

enum rewind_step shard_rewind_step(struct shard *s);
/* Moves group time to the stamp of an entry that is being applied. */
void shard_take_stamp(struct shard *s, const struct entry_header *header);

#endif
