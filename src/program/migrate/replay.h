/* Applies the replication stream of a master to the cluster. It takes any bytes. */
#ifndef MIGRATE_REPLAY_H
#define MIGRATE_REPLAY_H

#include "program/migrate/masters.h"

/*
 * Stores at most one batch from the front of `stream`, which begins at the master's position, and
 * advances that. It sets needs_dump instead if only a full sync can go on from there. Returns
 * false if no whole command or block has arrived, or the target has failed.
 */
bool replay_some(struct target *t, struct master m, struct bytes stream);
/* Ends the import because keys move between masters, and lets the next run copy everything anew. */
bool replay_refuse_moves(struct target *t);

#endif
