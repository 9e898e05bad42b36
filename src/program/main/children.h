/*
 * `local` and the supervisor of `server` run nodes as child processes. Their signals stay blocked
 * and are fetched one at a time, so no handler runs at an awkward moment.
 */
#ifndef MAIN_CHILDREN_H
#define MAIN_CHILDREN_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/limits.h"

struct children {
    pid_t pids[LIMIT_SIBLINGS]; /* 0 unless the child has yet to be reaped */
    int signals;                /* readable while SIGINT, SIGTERM, SIGHUP or SIGCHLD waits */
    sigset_t mask;              /* with which a child begins */
};

/* Takes the signals over for the rest of the process, which must have a single thread. */
void children_init(struct children *c);
/* Returns the next signal, or 0 after the timeout. */
int children_next_signal(const struct children *c, unsigned timeout_ms);
/* Returns as fork does. The child dies with this process (MAIN-1). */
pid_t children_fork(struct children *c, uint32_t index);
/* Returns the index of a child that has ended, or -1. The status is that of waitpid. */
int children_reap(struct children *c, int *out_status);
/* Returns whether a node with that status has stopped as it was asked to. */
bool children_is_clean_end(int status);
void children_signal(const struct children *c, int signal_number);
uint32_t children_count(const struct children *c);

#endif
