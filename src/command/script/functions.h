/*
 * From LEVEL_PIPELINES on, FCALL travels with only the name of its function, and the node that runs
 * it takes the text from its own copy of the libraries. This is how a leader or a coordinator sees
 * that copy. The gateway keeps it, and gateway/scripts/revocation.c says when it may be trusted.
 *
 * A *refresh* brings the copy to the newest version. Refreshes are numbered, and run one at a time.
 */
#ifndef COMMAND_SCRIPT_FUNCTIONS_H
#define COMMAND_SCRIPT_FUNCTIONS_H

#include "base/list.h"
#include "base/shared.h"
#include "command/sandbox/sandbox.h"

#define ERROR_NO_FUNCTION "ERR Function not found"
#define ERROR_SCRIPT_WRITES "ERR Can not execute a script with write flag using *_ro command."

/* Its owner may unlink a waiter at any time. */
struct refresh_waiter {
    struct list link;
    void (*wake)(struct refresh_waiter *waiter);
};

struct functions {
    /* Invariant: stable <= refreshed <= begun. */
    uint64_t begun;
    uint64_t refreshed;  /* the last refresh that has succeeded */
    uint64_t stable;     /* the last that has also found no change announced */
    struct list waiters; /* They are unlinked and woken when a refresh succeeds or fails. */
    /* Has a refresh with at least this number run. Only one for a leader can become `stable`. */
    void (*refresh)(void *owner, uint64_t number, bool is_for_leader);
    /* Returns a reference to the memory that the program borrows from, or NULL if there is none. */
    struct shared *(*find)(void *owner,
                           struct bytes name,
                           struct sandbox_program *out_program,
                           unsigned *out_flags);
    void *owner;
};

/* Returns the first refresh that is sure to see all that has been stored by now. */
static inline uint64_t functions_next_refresh(const struct functions *f)
{
    return f->begun + 1;
}

#endif
