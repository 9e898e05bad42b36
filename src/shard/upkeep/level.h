/* The leader raises the group's level, and refuses commands above it. */
#ifndef SHARD_UPKEEP_LEVEL_H
#define SHARD_UPKEEP_LEVEL_H

#include "shard/shard.h"

struct level_raise {
    uint64_t proposal; /* the last LEVEL; it is not repeated while in flight */
    unsigned level;    /* its argument; at most options.level_newest */
};

/*
 * Returns true if the group's level allows the command and every command in its body. Otherwise the
 * request is finished: with an error reply, or as refused if the level is not yet certain.
 */
MUST_CHECK bool shard_level_permits(struct shard *s,
                                    struct shard_request *r,
                                    const struct command *command);
/* Returns true if a write must be tried again, because its version would be too low (LOCK-12). */
bool shard_awaits_level(const struct shard *s);
/* Raises the operation counter to the time of the entry that is being applied (LOCK-18). */
void shard_count_from_stamp(struct shard *s);
/* Returns what an entry with this time would raise it to. */
uint64_t shard_counter_at(const struct shard *s, uint64_t time_ms);
/* Validates the argument of LEVEL. Returns CORRUPT if invalid, UNSUPPORTED if too high. */
MUST_CHECK enum status shard_level_validate(const struct shard *s, struct bytes argument);
/* Gives the state and its views another deletions table. The caller has freed the old one. */
void shard_use_deletions(struct shard *s, struct deletions *deletions);
MUST_CHECK enum status shard_level_apply(struct shard *s, const struct command_call *call);
/* Returns the number of the proposal that has taken this LEVEL. */
uint64_t shard_gather_level(struct shard *s, unsigned level);

#endif
