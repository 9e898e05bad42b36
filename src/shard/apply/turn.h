/* These bound what apply does in one turn (STEP-5). Only the files of src/shard include this. */
#ifndef SHARD_APPLY_TURN_H
#define SHARD_APPLY_TURN_H

#include "shard/shard_keys.h"

/* The shards of a node read no further ahead in a turn after this time. */
#define SHARD_AHEAD_US 3000u
/*
 * An entry collects commands up to this many names and arguments, because the rows of all its keys
 * are looked up in one step.
 */
#define SHARD_ENTRY_WORDS 4096u
/* Apply and reads each start nothing more in a turn after this much work (keyspace/view.h). */
#define SHARD_TURN_WORK (3u * WORK_STEP)
/* Work that was put off goes on after this time. */
#define SHARD_RESUME_MS 1u

struct turn_share {
    struct shard_turn own;           /* serves a shard that has the loop to itself */
    struct list link;                /* in turn->waiting, but never after shard_stop */
    struct shard_timer resume_timer; /* runs while apply waits for room or for a turn */
};

void shard_turn_join(struct shard *s);
void shard_turn_leave(struct shard *s);

/*
 * Returns true if apply may stop inside an entry. Only a group row can say that one is half done.
 * It cannot below LEVEL_PAGES, and none is written for a group's very first entries. Replay has no
 * turns.
 */
bool shard_may_pause(const struct shard *s);
/* Returns NOT_CACHED if apply must wait for the store or a reader. replica_resume then follows. */
MUST_CHECK enum status shard_await_room(struct shard *s);
/* Works like shard_await_room, and also waits if this turn has nothing left for the shard. */
MUST_CHECK enum status shard_await_turn(struct shard *s);

#endif
