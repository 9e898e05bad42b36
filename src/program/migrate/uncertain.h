/*
 * A master passes some commands on as they are, although their result depends on its encodings, on
 * its sorting algorithm or on its rounding. The key that such a command writes is *uncertain*, and
 * so is each key that a later command derives from an uncertain one. The copy has its own result
 * there until results.h has fetched that of the master (IMPORT-9).
 *
 * A time series is always uncertain, and no command of series is applied. series.h copies them.
 *
 * Invariant: the cluster's sets TARGET_UNCERTAIN_KEY have each uncertain key, from the commit of
 * its command on. The target's map has all of those, and may have more after a batch that has
 * failed.
 */
#ifndef MIGRATE_UNCERTAIN_H
#define MIGRATE_UNCERTAIN_H

#include "command/command.h"
#include "program/migrate/masters.h"

/* Offsets are those of its master's stream, or 0 if an earlier run has seen the command. */
struct uncertain_key {
    uint64_t since;   /* where the first command begins whose result it lacks */
    uint64_t written; /* where the last command ends that has written it */
    uint64_t fetched; /* The master's value from this offset or later is at hand; 0: none is. */
    struct bytes key;
    uint32_t master;
    uint8_t database;
    bool is_deleted; /* by that last command */
    bool is_series;  /* This is a guess, which only spares the master a DUMP. */
};

struct streamed_write {
    const struct command *command;
    const struct bytes *args;
    size_t count;
    uint64_t offset;
    uint64_t end;
    uint32_t master;
    uint8_t database;
};

/* Returns true if the write's result is uncertain, and then adds that to the batch. */
bool uncertain_note_write(struct target *t, const struct streamed_write *w);
/* Makes a key uncertain, and adds that to the batch. */
void uncertain_note_type(struct target *t,
                         uint32_t master,
                         uint8_t database,
                         struct bytes key,
                         bool is_series);
/* Reads what earlier runs have left. */
bool uncertain_load(struct target *t, const struct masters *masters);

/* These lend a key until it is removed, or return NULL. Series have a list of their own. */
struct uncertain_key *uncertain_find(struct target *t,
                                     uint32_t master,
                                     uint64_t database,
                                     struct bytes key);
struct uncertain_key *uncertain_first(struct target *t, uint32_t master);
struct uncertain_key *uncertain_first_series(struct target *t, uint32_t master);
struct uncertain_key *uncertain_next(struct target *t, const struct uncertain_key *u);

/* Adds the removal to the batch, whose failure must end the run. It commits a full batch. */
void uncertain_remove(struct target *t, struct uncertain_key *u);
/* Does that for a master's keys in the databases from `first` to before `end`, and commits. */
bool uncertain_remove_all(struct target *t, uint32_t master, uint64_t first, uint64_t end);

#endif
