/*
 * A chore is work on pages that a command has left for later: removing those of a deleted object,
 * moving those of a renamed one under its new slot, or sweeping a stream or a sorted set. Each
 * database has a queue of chores in numbered rows. Only log entries work it off, so that replicas
 * stay equal (PAGE-3).
 */
#ifndef KEYSPACE_CHORES_H
#define KEYSPACE_CHORES_H

#include "model/keyspace/view_local.h"

/* One round of a chore removes or moves at most this many pages, and moves about this many bytes.
 */
#define CHORE_PAGES 256u
#define CHORE_BYTES (1u * MIB)
/* An extent of at most this many pages is removed at once, which is cheaper than a chore. */
#define CHORE_PAGES_AT_ONCE 2u

/*
 * Does one round of the first chore of the selected database, if there is one. What is left of it
 * goes to the end of the queue. Returns OK, BUSY if the chore had to be put off, or NOT_CACHED as a
 * handler does.
 */
MUST_CHECK enum status chores_run(struct view_local *v, bool may_move);
/* Has the pages of an extent removed that no object owns any more. */
void chores_remove(struct view_local *v, const struct extent *extent);
/* Does one round of sweeping an object whose type says that it needs a chore. */
MUST_CHECK enum status chores_sweep_round(struct view *view,
                                          struct bytes key,
                                          const struct object *object);
/* Has an object swept if a change of the key, whose old object may be NULL, calls for that. */
void chores_sweep(struct view_local *v,
                  struct bytes key,
                  const struct object *old,
                  const struct object *new);

#endif
