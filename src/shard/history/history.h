/* A group keeps its history within the cluster's settings, and lets gateways read it. */
#ifndef SHARD_HISTORY_HISTORY_H
#define SHARD_HISTORY_HISTORY_H

#include "shard/shard_keys.h"
#include "shard/shard_state.h"

/* retention.c */
/* Lets the view of apply follow the state. */
shard_fn shard_history_connect;
/* Ends each entry: turns the history on or off, and trims it (HISTORY-4). */
shard_fn shard_history_settle;
/* Begins the history of a child, and notes that in the parent's (HISTORY-5). */
void shard_history_split(struct shard *s, uint16_t group, struct group_state *child);
MUST_CHECK enum status shard_history_validate_trim(struct bytes argument);
shard_run_fn shard_history_trim;
/* Has a leader trim so many of the oldest bytes, unless a trim is under way (HISTORY-8). */
void shard_history_make_room(struct shard *s, uint64_t bytes);
/* While the node keeps calling this, a leader halves the history every few seconds. */
shard_fn shard_history_note_short_disks;

/* read.c */
MUST_CHECK enum status shard_history_validate_read(struct bytes argument);
bool shard_history_awaits_votes(struct bytes argument);
shard_run_fn shard_history_read;

#endif
