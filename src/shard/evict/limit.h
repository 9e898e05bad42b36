/* A group keeps a copy of maxmemory and its policy, and answers OOM by its log. */
#ifndef SHARD_EVICT_LIMIT_H
#define SHARD_EVICT_LIMIT_H

#include "evict/settings.h"
#include "shard/shard.h"

const struct evict_settings *shard_limit(const struct shard *s);
/* A leader proposes these settings if its group has older ones. Repeated calls are cheap. */
void shard_offer_limit(struct shard *s, const struct evict_settings *settings);

/* The rest is private to the room. */
MUST_CHECK enum status shard_limit_validate(struct bytes argument);
MUST_CHECK enum status shard_limit_apply(struct shard *s, const struct command_call *call);
MUST_CHECK enum status shard_deny_apply(struct shard *s, const struct command_call *call);

#endif
