/*
 * Fetches a master's values of the uncertain keys, in rounds (IMPORT-9):
 *
 * 1. One pipeline asks for the master's offset, for some of the keys, and for the offset again.
 * 2. The stream is applied exactly up to the second offset.
 * 3. A value replaces that of the copy, unless the stream has written it between the two offsets.
 *
 * If the master withholds DUMP, or a value is too large for a reply, a second replication brings a
 * whole dump instead. That has all keys at a single offset.
 */
#ifndef MIGRATE_RESULTS_H
#define MIGRATE_RESULTS_H

#include "program/migrate/masters.h"

/* This begins as zeros, and is private. */
struct results {
    struct replication *replication; /* of a round that takes a whole dump */
    struct buf dump;                 /* of another round, made of the replies */
    uint64_t end;                    /* the second offset */
    uint64_t master_ms;              /* the master's time at that offset */
    uint64_t due_ms;
    uint64_t dump_due_ms;
    uint64_t certain_end; /* No uncertain result lies before this offset. */
    unsigned width_log;   /* A round asks for 2 to the power of this many keys. */
    bool is_fetched;
};

/*
 * Does what is due, or with `is_urgent` all that it can. Returns the offset up to which the stream
 * may be applied before the next call.
 */
uint64_t results_step(struct results *r, struct target *t, struct master m, bool is_urgent);
/* Returns the offset up to which the copy is known to equal the master. */
uint64_t results_certain_end(struct results *r, struct target *t, struct master m);
/* Gives up the round, because the stream has ended. */
void results_reset(struct results *r, struct target *t, struct master m);

#endif
