/* The proposal quota keeps an overloaded group's backlog short while somebody needs that. */
#ifndef SHARD_WRITES_QUOTA_H
#define SHARD_WRITES_QUOTA_H

#include "shard/shard.h"

/* Returns true while writes may have to wait for it. */
bool quota_is_in_force(const struct shard *s);
/* Returns false if the write must wait for the next period. Otherwise it is counted. */
MUST_CHECK bool quota_admit(struct shard *s, const struct command *command);

#endif
