/* RECOVERED is the first command of a group that goes on without its lost majority. */
#ifndef SHARD_UPKEEP_RECOVERY_H
#define SHARD_UPKEEP_RECOVERY_H

#include "shard/shard.h"

struct command_call;

struct shard_recovery {
    uint64_t token_floor;
    uint32_t lock_delay_ms;
    /* A group without a survivor gets these from the map. For any other, range.end is 0. */
    struct slot_range range;
    uint8_t range_version;
    uint32_t split_epoch;
};

/* Returns the time of the last entry in this replica's log, or 0 if it has none. */
uint64_t shard_last_entry_ms(const struct shard *s);
/* Returns the operation counter that an entry would begin with now. */
uint64_t shard_counter_now(const struct shard *s);
/* Calls replica_force with an entry for this order. */
MUST_CHECK bool shard_recover(struct shard *s, uint64_t term, const struct shard_recovery *order);

MUST_CHECK enum status shard_recovery_validate(struct bytes argument);
MUST_CHECK enum status shard_recovery_apply(struct shard *s, const struct command_call *call);

#endif
