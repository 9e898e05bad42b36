/* This channel tells all other nodes about the groups that this node leads, as they change. */
#ifndef EVICT_CENSUS_CHANNEL_H
#define EVICT_CENSUS_CHANNEL_H

#include "base/env/env.h"
#include "model/evict/census.h"
#include "replication/peer/channel.h"

struct census_channel;

struct census_channel *census_channel_create(struct env *env,
                                             struct channels *channels,
                                             struct census *census);
/* Stops the timer for good. */
void census_channel_stop(struct census_channel *c);
void census_channel_destroy(struct census_channel *c);
/* Sends what has changed, if that matters or has waited long enough. Call it after census_update.
 */
void census_channel_flush(struct census_channel *c);

#endif
